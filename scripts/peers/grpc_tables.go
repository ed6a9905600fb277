package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// grpcResult is what one load has measured in one turn.
type grpcResult struct {
	messages, failed float64
	sends, receives  float64      // per second; only for wholeWay
	latency          distribution // only for listeners
	cpu              processorTimes
	took             time.Duration
}

// throughput is the messages per second that are sent and then received.
func (r grpcResult) throughput() float64 { return 1 / (1/r.sends + 1/r.receives) }

func (r grpcResult) serverMicros() float64 { return float64(r.cpu.Servers.Microseconds()) / r.messages }

func (r grpcResult) loadMicros() float64 { return float64(r.cpu.Load.Microseconds()) / r.messages }

func (r grpcResult) compilers() float64 { return float64(r.cpu.Compilers) / float64(r.took) }

type grpcColumn struct {
	title, format string
	of            func(grpcResult) float64
}

func grpcColumns(load grpcLoad) []grpcColumn {
	own := []grpcColumn{
		{"p50 ms", "%.1f", func(r grpcResult) float64 { return r.latency.millis(50) }},
		{"p99 ms", "%.1f", func(r grpcResult) float64 { return r.latency.millis(99) }},
		{"p99.9 ms", "%.1f", func(r grpcResult) float64 { return r.latency.millis(99.9) }},
	}
	if load == wholeWay {
		own = []grpcColumn{
			{"whole way/s", "%.0f", grpcResult.throughput},
			{"sends/s", "%.0f", func(r grpcResult) float64 { return r.sends }},
			{"receives/s", "%.0f", func(r grpcResult) float64 { return r.receives }},
		}
	}
	return append(own,
		grpcColumn{"servers' µs", "%.0f", grpcResult.serverMicros},
		grpcColumn{"Go client's µs", "%.0f", grpcResult.loadMicros},
		grpcColumn{"compilers' cores", "%.2f", grpcResult.compilers})
}

// describe lists the figures that are not 0.
func (r grpcResult) describe(load grpcLoad) string {
	var parts []string
	for _, c := range grpcColumns(load) {
		if figure := c.of(r); figure != 0 {
			parts = append(parts, fmt.Sprintf("%s "+c.format, c.title, figure))
		}
	}
	return strings.Join(parts, ", ")
}

func (r *grpcRow) figures(load grpcLoad, of func(grpcResult) float64) (all []float64) {
	for _, result := range r.results[load] {
		all = append(all, of(result))
	}
	return all
}

func printGRPCTables(out io.Writer, rows []*grpcRow, loads []grpcLoad) error {
	fmt.Fprintln(out, tableLegend)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', tabwriter.AlignRight)
	for _, load := range loads {
		fmt.Fprint(w, "\n", load)
		for _, c := range grpcColumns(load) {
			fmt.Fprint(w, "\t", c.title)
		}
		for _, r := range rows {
			fmt.Fprint(w, "\t\n", r.name)
			for _, c := range grpcColumns(load) {
				fmt.Fprint(w, "\t", cell(c.format, rows[0].figures(load, c.of), r.figures(load, c.of)))
			}
		}
		fmt.Fprintln(w, "\t")
	}
	for _, r := range rows {
		for _, load := range loads {
			failed := r.figures(load, func(r grpcResult) float64 { return r.failed })
			if len(failed) > 0 && slices.Max(failed) > 0 {
				fmt.Fprintf(w, "\nfailed or omitted calls of %s in each turn of %s: %v\n", r.name, load, failed)
			}
		}
	}
	for _, pair := range [][2]string{{"raftmq", "base"}, {"follower", "base-follower"}} {
		if all := ratios(aboveBaseline(rows, pair[0]), aboveBaseline(rows, pair[1])); len(all) > 0 {
			fmt.Fprintf(w, "\nprocessor time above the baseline's, %s ÷ %s: %.2f (%.2f to %.2f)\n", pair[0], pair[1],
				median(all), slices.Min(all), slices.Max(all))
		}
	}
	return w.Flush()
}

// aboveBaseline returns for each turn how many more microseconds a row's servers need for a message than the baseline.
func aboveBaseline(rows []*grpcRow, name string) (differences []float64) {
	micros := map[string][]float64{}
	for _, r := range rows {
		micros[r.name] = r.figures(wholeWay, grpcResult.serverMicros)
	}
	for i := range min(len(micros[name]), len(micros["baseline"])) {
		differences = append(differences, micros[name][i]-micros["baseline"][i])
	}
	return differences
}
