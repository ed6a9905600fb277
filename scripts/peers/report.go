package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"text/tabwriter"
	"time"
)

// series is the turns of one system at one workload.
type series struct {
	system string
	index  int // among all systems of the report, which gives it the same colour in all plots
	turns  []*measurement
}

func (s series) completeTurns() []*measurement {
	return slices.DeleteFunc(slices.Clone(s.turns), func(m *measurement) bool { return !m.complete() })
}

// comparison is the results of one workload.
type comparison struct {
	workload
	rows []series
}

func comparisonsOf(all []*measurement) (comparisons []comparison) {
	var names []string
	for _, m := range all {
		if !slices.Contains(names, m.System) {
			names = append(names, m.System)
		}
	}
	for _, w := range workloads {
		var c comparison
		for i, name := range names {
			turns := slices.DeleteFunc(slices.Clone(all), func(m *measurement) bool {
				return m.System != name || m.Workload.Name != w.Name
			})
			if len(turns) > 0 {
				c.workload = turns[0].Workload
				c.rows = append(c.rows, series{name, i, turns})
			}
		}
		if len(c.rows) > 0 {
			comparisons = append(comparisons, c)
		}
	}
	return comparisons
}

// figure is a column of a table.
type figure struct {
	title, format string
	of            func(*measurement) float64
}

func toConsumer(m *measurement) distribution        { return m.Received }
func toAcknowledgement(m *measurement) distribution { return m.Acknowledged }

func percentiles(of func(*measurement) distribution) []figure {
	at := func(title string, percent float64) figure {
		return figure{title, "%.2f", func(m *measurement) float64 { return of(m).millis(percent) }}
	}
	return []figure{at("p50", 50), at("p99", 99), at("p99.9", 99.9), at("maximum", 100)}
}

func perMessage(title, format string, total func(*measurement) int64) figure {
	return figure{title, format, func(m *measurement) float64 { return float64(total(m)) / float64(m.Messages) }}
}

var costs = []figure{
	perMessage("servers' CPU µs", "%.1f", func(m *measurement) int64 { return m.CPU.Servers.Microseconds() }),
	perMessage("bytes to disk", "%.0f", func(m *measurement) int64 { return m.DiskBytes }),
	perMessage("bytes between nodes", "%.0f", func(m *measurement) int64 { return m.NetworkBytes }),
	perMessage("load's CPU µs", "%.1f", func(m *measurement) int64 { return m.CPU.Load.Microseconds() }),
}

var conditions = []figure{
	{"servers' cores", "%.2f", func(m *measurement) float64 { return float64(m.CPU.Servers) / float64(m.Took) }},
	{"stolen cores", "%.3f", func(m *measurement) float64 { return float64(m.CPU.Stolen) / float64(m.Took) }},
	{"sent late, p50 ms", "%.2f", func(m *measurement) float64 { return m.Sent.millis(50) }},
	{"sent late, p99 ms", "%.2f", func(m *measurement) float64 { return m.Sent.millis(99) }},
	{"event's seconds", "%.2f", func(m *measurement) float64 { return m.EventTook.Seconds() }},
}

// writeReport prints the tables of a folder of results, and writes them and the plots into that folder. It fails if a
// turn has failed.
func writeReport(out io.Writer, dir string) error {
	all, err := loadMeasurements(dir)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return fmt.Errorf("%s has no results: name the folder of a run with --workload", dir)
	}
	text := bytes.NewBufferString("Figures are medians of the turns. In parentheses is the first row's figure " +
		"divided by this row's, turn by turn.\n")
	comparisons := comparisonsOf(all)
	for _, c := range comparisons {
		c.print(text)
		for _, control := range comparisons {
			if control.isControlOf(c.workload) {
				c.printAgainst(text, control)
			}
		}
		err = errors.Join(err, c.draw(dir))
	}
	err = errors.Join(err, os.WriteFile(filepath.Join(dir, "report.txt"), text.Bytes(), 0o644))
	fmt.Fprintf(out, "%s\nThe plots, logs and raw results are in %s\n", text, dir)
	if slices.ContainsFunc(all, func(m *measurement) bool { return m.Failure != "" }) {
		err = errors.Join(err, errors.New("some turns have failed; their folders have the logs of the nodes"))
	}
	return err
}

func (c comparison) print(out *bytes.Buffer) {
	fmt.Fprintf(out, "\n== %s: %v, in turns of %v\n", c.Name, c.workload, c.Duration)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	c.printTable(w, "ms to the consumer", percentiles(toConsumer))
	c.printTable(w, "ms to the acknowledgement", percentiles(toAcknowledgement))
	c.printTable(w, "per message", costs)
	c.printTable(w, "conditions", conditions)
	_ = w.Flush() // A buffer does not fail.
	for _, s := range c.rows {
		fmt.Fprintf(out, "%s: %d of %d turns are complete", s.system, len(s.completeTurns()), len(s.turns))
		separator := "; all their messages arrived, with a p99 in ms of"
		for _, m := range s.completeTurns() {
			fmt.Fprintf(out, "%s %.2f", separator, m.Received.millis(99))
			separator = ","
		}
		fmt.Fprintln(out)
		for _, m := range s.turns {
			for _, note := range m.notes() {
				fmt.Fprintf(out, "  turn %d: %s\n", m.Turn, note)
			}
		}
	}
}

func (c comparison) printTable(w io.Writer, title string, figures []figure) {
	fmt.Fprint(w, title)
	for _, f := range figures {
		fmt.Fprint(w, "\t", f.title)
	}
	for i, s := range c.rows {
		fmt.Fprint(w, "\n  ", s.system)
		for _, f := range figures {
			var values []float64
			for _, m := range s.completeTurns() {
				values = append(values, f.of(m))
			}
			fmt.Fprint(w, "\t", cell(f.format, nil, values))
			if ratio := f.ratio(c.rows[0], s); i > 0 && ratio > 0 {
				fmt.Fprintf(w, " (%.2f)", ratio)
			}
		}
	}
	fmt.Fprintln(w)
}

// ratio is the median of the quotients in the turns that both series have completed, or 0 without such turns.
func (f figure) ratio(dividends, divisors series) float64 {
	var quotients []float64
	for _, a := range dividends.completeTurns() {
		for _, b := range divisors.completeTurns() {
			if a.Turn == b.Turn && f.of(b) > 0 {
				quotients = append(quotients, f.of(a)/f.of(b))
			}
		}
	}
	return median(quotients)
}

// printAgainst compares each system with itself in the workload without the event.
func (c comparison) printAgainst(out io.Writer, control comparison) {
	p99 := figure{of: func(m *measurement) float64 { return m.Received.millis(99) }}
	for _, with := range c.rows {
		for _, without := range control.rows {
			if ratio := p99.ratio(with, without); with.system == without.system && ratio > 0 {
				fmt.Fprintf(out, "%s: the p99 to the consumer is %.2f times its p99 in workload %s\n", with.system,
					ratio, control.Name)
			}
		}
	}
}

// notes are what a reader must know before using the figures of a turn.
func (m *measurement) notes() (notes []string) {
	if !m.complete() {
		return []string{m.outcome()}
	}
	if m.Unsent > 0 {
		notes = append(notes, fmt.Sprintf("OVERLOADED: %d messages could not be sent, so the true latency is higher",
			m.Unsent))
	}
	if m.Retries+m.Duplicates > 0 {
		notes = append(notes, fmt.Sprintf("%d sends were refused and retried, and %d messages arrived twice",
			m.Retries, m.Duplicates))
	}
	if share := float64(m.CPU.Compilers) / float64(m.Took); share > warmCompilers {
		notes = append(notes, fmt.Sprintf("the JVMs were not warm: their compilers used %.2f of a core", share))
	}
	if late := m.EventBegan.Add(m.EventTook).Sub(m.Began.Add(m.Workload.Duration)); m.EventTook > 0 && late > 0 {
		notes = append(notes, fmt.Sprintf("the %s ended %v after the load", m.Workload.Event,
			late.Round(time.Millisecond)))
	}
	return notes
}
