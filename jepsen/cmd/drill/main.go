// Command drill causes incidents on real nodes under a real Prometheus; see package drill. scripts/drill runs it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/drill"
	"raftmq/jepsen/workload"
)

const usage = `usage: scripts/drill [flags] [NAME...]

Causes the named incidents, or all, each on three nodes of its own under a Prometheus with the shipped alert rules.
A drill checks that its alerts fire, that they stay through a leader change and the death and restart of all nodes, and
that they resolve after the cure; that "raftmq cluster status" and the console's first page name the incident; and that
the panels of the Grafana dashboard have data. It needs prometheus and chromium on PATH, and root for the disks.

`

// maxFactor leaves a scrape half a second.
const maxFactor = 30

func main() {
	var cfg drill.Config
	flag.StringVar(&cfg.Binary, "binary", "bin/raftmq", "the server")
	flag.IntVar(&cfg.Factor, "factor", 15, "divide the durations of rules and scrapes by this; 1 is real time")
	parallel := flag.Int("parallel", 6, "number of drills that run at the same time")
	flag.Usage = func() {
		fmt.Fprint(os.Stderr, usage)
		flag.PrintDefaults()
		fmt.Fprintln(os.Stderr, "\ndrills:")
		for _, d := range drill.All() {
			fmt.Fprintf(os.Stderr, "  %-20s %s\n", d.Name, d.About)
		}
	}
	flag.Parse()
	drills, err := choose(flag.Args())
	if err == nil && (cfg.Factor < 1 || cfg.Factor > maxFactor || *parallel < 1) {
		err = fmt.Errorf("--factor must be 1 to %d, and --parallel at least 1", maxFactor)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "drill:", err)
		os.Exit(2)
	}
	if err := run(cfg, drills, *parallel); err != nil {
		fmt.Fprintln(os.Stderr, "drill:", err)
		os.Exit(1)
	}
}

// choose returns the named drills, or all of them without names.
func choose(names []string) ([]drill.Drill, error) {
	all := drill.All()
	var known []string
	for _, d := range all {
		known = append(known, d.Name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no drill %q; flags come before names, and the names are: %s", name,
				strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(all, func(d drill.Drill) bool {
		return len(names) > 0 && !slices.Contains(names, d.Name)
	}), nil
}

func run(cfg drill.Config, drills []drill.Drill, parallel int) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := prepare(ctx, &cfg); err != nil {
		return err
	}
	defer cfg.Browser.Close()
	began := time.Now()
	cfg.Log = func(name, text string) { fmt.Printf("%4.0f s  %-20s %s\n", time.Since(began).Seconds(), name, text) }
	results := make([]drill.Result, len(drills))
	slots := make(chan struct{}, parallel)
	var wg sync.WaitGroup
	for i, d := range drills {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if results[i].Err = ctx.Err(); ctx.Err() == nil {
				results[i] = drill.Run(ctx, cfg, d)
			}
			if err := results[i].Err; err != nil {
				cfg.Log(d.Name, "FAILED: "+err.Error())
			} else {
				cfg.Log(d.Name, "passed")
			}
		})
	}
	wg.Wait()
	fmt.Printf("\nThe durations of the rules were divided by %d.\n", cfg.Factor)
	if failed := report(os.Stdout, drills, results); failed > 0 {
		return fmt.Errorf("%d of %d drills failed; the logs of their nodes and of Prometheus are in %s", failed,
			len(drills), cfg.Dir)
	}
	return os.RemoveAll(cfg.Dir)
}

// prepare finds the programs and the shipped files, makes a folder, and starts the browser.
func prepare(ctx context.Context, cfg *drill.Config) error {
	source, err := cluster.Source(ctx)
	if err != nil {
		return err
	}
	if cfg.Shipped, err = drill.ReadShipped(source); err != nil {
		return err
	}
	chromium, noChromium := exec.LookPath("chromium")
	cfg.Prometheus, err = exec.LookPath("prometheus")
	if err := errors.Join(err, noChromium); err != nil {
		return fmt.Errorf("install the packages prometheus and chromium: %w", err)
	}
	if cfg.Dir, err = os.MkdirTemp("", "drill-"); err != nil {
		return err
	}
	if err := workload.StockLog(filepath.Join(cfg.Dir, "clients.log")); err != nil {
		return err
	}
	cfg.Browser, err = drill.NewBrowser(ctx, chromium)
	return err
}

func report(out io.Writer, drills []drill.Drill, results []drill.Result) (failed int) {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer w.Flush()
	fmt.Fprintln(w, "DRILL\tRESULT\tALERTS\tFIRED AFTER\tRESOLVED AFTER\tALSO FIRING")
	for i, d := range drills {
		r, verdict := results[i], "passed"
		if r.Err != nil {
			verdict = "FAILED"
			failed++
		}
		var alerts []string
		for _, sign := range d.Signs {
			alerts = append(alerts, sign.Alert)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", d.Name, verdict, strings.Join(alerts, ", "), seconds(r.Fired),
			seconds(r.Resolved), strings.Join(r.Also, ", "))
	}
	return failed
}

func seconds(d time.Duration) string {
	if d == 0 {
		return "-"
	}
	return fmt.Sprintf("%.0f s", d.Seconds())
}
