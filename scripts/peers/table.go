package main

import (
	"fmt"
	"io"
	"slices"
	"text/tabwriter"
)

var columns = []struct {
	title, format string
	of            func(result) float64
}{
	{"messages/s", "%.0f", func(r result) float64 { return r.rate }},
	{"CPU µs/message", "%.1f", func(r result) float64 { return r.cpuMicros }},
	{"p99 ms", "%.1f", func(r result) float64 { return r.p99Millis }},
	{"disk B/message", "%.0f", func(r result) float64 { return r.diskBytes }},
	{"between nodes B/message", "%.0f", func(r result) float64 { return r.networkBytes }},
	{"backlog read/s", "%.0f", func(r result) float64 { return r.readRate }},
}

const tableLegend = "medians; in parentheses the first row's figure divided by this row's figure, turn by turn"

func printTable(out io.Writer, rows []*row) error {
	fmt.Fprintln(out, tableLegend)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, c := range columns {
		fmt.Fprint(w, "\t", c.title)
	}
	for _, r := range rows {
		fmt.Fprint(w, "\t\n", r.name)
		for _, c := range columns {
			fmt.Fprint(w, "\t", cell(c.format, figures(rows[0], c.of), figures(r, c.of)))
		}
	}
	fmt.Fprintln(w, "\t")
	return w.Flush()
}

func figures(r *row, of func(result) float64) (out []float64) {
	for _, res := range r.results {
		out = append(out, of(res))
	}
	return out
}

// cell is the median of a system's figures, and how the first system compares.
func cell(format string, first, own []float64) string {
	switch {
	case median(own) == 0:
		return "-"
	case median(first) == 0:
		return fmt.Sprintf(format, median(own))
	}
	return fmt.Sprintf(format+" (%.2f)", median(own), median(ratios(first, own)))
}

// ratios compares turn by turn, as a machine's speed changes.
func ratios(a, b []float64) (out []float64) {
	for i := range min(len(a), len(b)) {
		out = append(out, a[i]/b[i])
	}
	return out
}

func median(v []float64) float64 {
	if len(v) == 0 {
		return 0
	}
	v = slices.Sorted(slices.Values(v))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}
