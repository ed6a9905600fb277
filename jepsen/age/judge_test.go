package age

import (
	"encoding/xml"
	"strings"
	"testing"
	"time"
)

func reportOf(samples int, value func(i int) int) *Report {
	var r Report
	for i := range samples {
		r.add(time.Duration(i+1)*time.Second, []figure{{"a & b", 8, float64(value(i))}})
	}
	return &r
}

func TestTheJudgeTellsLeaksFromLevels(t *testing.T) {
	for _, c := range []struct {
		name    string
		samples int
		value   func(i int) int
		want    string
	}{
		{"filling up", 600, func(i int) int { return min(i, 200) }, levelsOff},
		{"rotation", 600, func(i int) int { return 100 + i%9*20 }, levelsOff},
		{"a peak at the end", 600, func(i int) int { return 100 + i/595*1000 }, levelsOff},
		{"a leak in every ninth round", 600, func(i int) int { return 100 + i/9 }, grows},
		{"a leak under a rotation", 600, func(i int) int { return 100 + i%9*20 + i/4 }, grows},
		{"a leak that begins late", 600, func(i int) int { return 100 + max(0, i-450) }, grows},
		{"a short run", 9, func(int) int { return 100 }, tooShort},
	} {
		r := reportOf(c.samples, c.value)
		v := r.series[0].judge(r.times)
		if v.outcome != c.want || (r.Err() == nil) != (c.want == levelsOff) {
			t.Errorf("%s: %+v with the error %v, want %q", c.name, v, r.Err(), c.want)
		}
	}
}

func TestFilesMustRotate(t *testing.T) {
	r := reportOf(20, func(int) int { return 1 })
	r.rotate("segments", []string{"a", "b"})
	r.rotate("segments", []string{"a", "b", "c"})
	if r.Err() == nil {
		t.Error("a run that has deleted no segment is valid")
	}
	r.rotate("segments", []string{"c", "d"})
	if r.Err() != nil || r.counts["rotated segments"] != 2 {
		t.Errorf("after two deletions: %v, %v", r.counts, r.Err())
	}
}

func TestThePlotHasEverySample(t *testing.T) {
	var svg struct {
		Line struct {
			Points string `xml:"points,attr"`
		} `xml:"g>polyline"`
	}
	err := xml.Unmarshal([]byte(reportOf(20, func(i int) int { return i }).SVG()), &svg)
	if err != nil || len(strings.Fields(svg.Line.Points)) != 20 {
		t.Errorf("the plot has the points %q: %v", svg.Line.Points, err)
	}
}
