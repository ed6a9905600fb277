// Command gateway measures what "raftmq gateway" achieves and costs. scripts/bench gateway runs it. It fails if a
// send that went through a gateway is missing, stored twice or out of order, but never because of a time.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"raftmq/jepsen/workload"
)

// options are the flags.
type options struct {
	binary, root, dir string

	way          string
	faults, java []string
	changes      int
	warmUp, calm time.Duration

	gateways, connections int
	duration              time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.binary, "binary", "", "raftmq `executable`")
	flag.StringVar(&o.root, "root", "..", "`folder` of the repository")
	flag.StringVar(&o.way, "way", "gateway", "failover: `how` clients connect: gateway, direct, standby or haproxy")
	faults := flag.String("faults", "kill,cut,freeze,transfer",
		"failover: `faults`, taken in turn; forward is a transfer with --forward")
	java := flag.String("java", "4.9.4,5.3.3", "failover: `versions` of the Java client")
	flag.IntVar(&o.changes, "changes", 100, "failover: `number` of leader changes")
	flag.DurationVar(&o.warmUp, "warm-up", 40*time.Second, "failover: how long clients run before the first fault")
	flag.DurationVar(&o.calm, "calm", time.Second, "failover: the time between a recovery and the next fault")
	flag.IntVar(&o.gateways, "gateways", 1000, "idle: `number` of gateways")
	flag.IntVar(&o.connections, "connections", 100, "memory: `number` of connections")
	flag.DurationVar(&o.duration, "duration", 75*time.Second, "idle and memory: how long to measure")
	flag.Parse()
	name := flag.Arg(0)
	if name != "" {
		_ = flag.CommandLine.Parse(flag.Args()[1:]) // After an error it ends the program.
	}
	o.faults, o.java = strings.Split(*faults, ","), strings.Fields(strings.ReplaceAll(*java, ",", " "))
	if err := o.run(name); err != nil {
		fmt.Fprintln(os.Stderr, "gateway:", err)
		os.Exit(1)
	}
}

func (o *options) run(name string) (err error) {
	measure := map[string]func(context.Context) error{"failover": o.failover, "idle": o.idle, "memory": o.memory}[name]
	if measure == nil {
		return errors.New("name what to measure: failover, idle or memory")
	}
	o.dir, err = os.MkdirTemp("", "raftmq-gateway-")
	if err != nil {
		return err
	}
	if err := workload.StockLog(filepath.Join(o.dir, "go-client.log")); err != nil {
		return err
	}
	ctx, cancel := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer cancel()
	err = measure(ctx)
	if load, _ := os.ReadFile("/proc/loadavg"); len(load) > 0 {
		fmt.Println("load average:", strings.Join(strings.Fields(string(load))[:3], " "))
	}
	if err != nil {
		return fmt.Errorf("%w; the logs are in %s", err, o.dir)
	}
	return os.RemoveAll(o.dir)
}

// sleep waits for a time, and returns false if ctx has ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
