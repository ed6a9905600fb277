package age

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Report has the samples and the counts of a run.
type Report struct {
	times  []time.Duration // of the samples
	series []series
	counts map[string]int
	files  map[string][]string // of each kind that rotates, at the last sample
}

// figure is one value of a sample, with the name and the noise of its series.
type figure struct {
	name         string
	noise, value float64
}

// add appends a sample. All samples have the same figures in the same order.
func (r *Report) add(at time.Duration, figures []figure) {
	r.times = append(r.times, at)
	for i, f := range figures {
		if i == len(r.series) {
			r.series = append(r.series, series{name: f.name, noise: f.noise})
		}
		r.series[i].values = append(r.series[i].values, f.value)
	}
}

// length is the time of the last sample.
func (r *Report) length() time.Duration { return r.times[len(r.times)-1] }

func (r *Report) count(what string, more int) {
	if r.counts == nil {
		r.counts = map[string]int{}
	}
	r.counts[what] += more
}

// total sets a count that a node keeps itself.
func (r *Report) total(what string, value float64) { r.count(what, int(value)-r.counts[what]) }

// rotate counts the files of a kind that have been deleted since the last sample.
func (r *Report) rotate(kind string, files []string) {
	if r.files == nil {
		r.files = map[string][]string{}
	}
	deleted := slices.DeleteFunc(r.files[kind], func(file string) bool { return slices.Contains(files, file) })
	r.count("rotated "+kind, len(deleted))
	r.files[kind] = files
}

// Err names each series that is not known to level off, and each kind of file that has never rotated.
func (r *Report) Err() (err error) {
	if len(r.times) == 0 {
		return errors.New("the run has no samples")
	}
	for _, s := range r.series {
		if v := s.judge(r.times); v.outcome != levelsOff {
			err = errors.Join(err, fmt.Errorf("the series %q %s", s.name, strings.ToLower(v.outcome)))
		}
	}
	for _, what := range slices.Sorted(maps.Keys(r.counts)) {
		if r.counts[what] == 0 {
			err = errors.Join(err, fmt.Errorf("the run has no %s", what))
		}
	}
	return err
}

// Markdown returns the counts and the verdicts as tables, which are aligned for a terminal too.
func (r *Report) Markdown() string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %-45s | %8s |\n|---|---:|\n", "event", "count")
	for _, what := range slices.Sorted(maps.Keys(r.counts)) {
		fmt.Fprintf(&b, "| %-45s | %8d |\n", what, r.counts[what])
	}
	fmt.Fprintf(&b, "\n| %-25s |  earlier |    later |    limit | verdict |\n|---|---:|---:|---:|---|\n", "series")
	for _, s := range r.series {
		v := s.judge(r.times)
		fmt.Fprintf(&b, "| %-25s | %8.0f | %8.0f | %8.0f | %s |\n", s.name, v.earlier, v.later, v.limit, v.outcome)
	}
	return b.String()
}
