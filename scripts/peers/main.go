// Command peers measures RaftMQ and systems that do the same work, by turns on this machine: the floor of a durable
// quorum write, hashicorp/raft alone, and NATS JetStream with three replicas, with an fsync for each write and as it is
// configured by default. Each runs three nodes on loopback and sends messages to them. It also compares RaftMQ with
// another build of it, with other settings, and with a RocketMQ cluster that is running.
package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/pflag"
)

type load struct {
	connections, inFlight, size int
	rate                        int         // messages a second, 0: as fast as answers come
	stock                       bool        // Apache's Go client sends, not raftmq bench
	java                        *javaClient // if not nil, it sends
	duration                    time.Duration
}

// result is what one turn has measured; 0 where a figure is not measured.
type result struct {
	rate      float64 // messages a second
	cpuMicros float64 // of all three nodes, for a message
	p99Millis float64
}

// system starts with its data in dir, and is measured under a load.
type system func(ctx context.Context, dir string, l load) (result, error)

var systems = map[string]system{
	"raftmq":           raftmq{}.run,
	"raftmq-backlog":   raftmq{backlog: true}.run,
	"raftmq-unpaced":   raftmq{backlog: true, flags: []string{"--pace-backlog-reads=false"}}.run,
	"raftmq-at-once":   raftmq{flags: []string{"--gather-senders=false"}}.run,
	"raftmq-groups":    raftmq{groups: 2}.run,
	"raftmq-signed":    raftmq{tls: true, signed: true, checked: true}.run,
	"raftmq-unchecked": raftmq{tls: true, signed: true}.run,
	"raftmq-tls":       raftmq{tls: true}.run,
	"floor":            runFloor,
	"raft":             runRaft,
	"jetstream-fsync":  jetStream("always").run,
	"jetstream":        jetStream("2m").run,
}

func main() {
	if len(os.Args) == 5 && os.Args[1] == floorCommand {
		floorNode(must(strconv.Atoi(os.Args[2])), os.Args[3], must(strconv.Atoi(os.Args[4])))
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := measure(ctx); err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func measure(ctx context.Context) error {
	names := strings.Join(slices.Sorted(maps.Keys(systems)), ", ")
	flags := pflag.NewFlagSet("peers", pflag.ContinueOnError)
	turns := flags.Int("turns", 10, "how often each system is measured")
	only := flags.StringSlice("only", []string{"raftmq", "raft", "jetstream-fsync", "jetstream"},
		"systems to measure, of "+names)
	base := flags.String("base", "", "absolute path of another raftmq binary to measure too")
	rocketmq := flags.String("rocketmq", "", "name server of a running RocketMQ cluster to measure too")
	var l load
	flags.IntVar(&l.connections, "connections", 4, "number of connections that send")
	flags.IntVar(&l.inFlight, "in-flight", 256, "messages without an answer on each connection; in an entry of raft")
	flags.IntVar(&l.size, "size", 1024, "bytes of a message; raft always has 1024")
	flags.IntVar(&l.rate, "rate", 0, "messages per second, on schedule; for RaftMQ and RocketMQ only")
	flags.BoolVar(&l.stock, "stock", false, "send with Apache's Go client; not with --rate or TLS")
	java := flags.Bool("java", false, "send with Apache's Java client "+javaVersion+"; not with --rate or TLS")
	flags.DurationVar(&l.duration, "duration", 8*time.Second, "how long each turn sends")
	if err := flags.Parse(os.Args[1:]); err != nil {
		return err
	}
	for _, name := range *only {
		if systems[name] == nil {
			return fmt.Errorf("no system %q: want some of %s", name, names)
		}
	}
	if *base != "" {
		systems["base"], *only = raftmq{binary: *base}.run, append(*only, "base")
	}
	if *rocketmq != "" {
		systems["rocketmq"], *only = rocketMQ(*rocketmq).run, append(*only, "rocketmq")
	}
	if *java {
		var err error
		if l.java, err = startJava(ctx); err != nil {
			return err
		}
		defer l.java.close()
	}
	return compare(ctx, *only, *turns, l)
}

// compare measures the systems by turns and prints the table.
func compare(ctx context.Context, names []string, turns int, l load) error {
	rates, cpu, p99 := map[string][]float64{}, map[string][]float64{}, map[string][]float64{}
	order := slices.Clone(names)
	for turn := range turns {
		slices.Reverse(order) // so that no system always follows the same one
		for _, name := range order {
			r, err := inFolder(ctx, systems[name], l)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			rates[name] = append(rates[name], r.rate)
			cpu[name] = append(cpu[name], r.cpuMicros)
			p99[name] = append(p99[name], r.p99Millis)
			fmt.Fprintf(os.Stderr, "turn %d: %s %.0f messages/s\n", turn+1, name, r.rate)
		}
	}
	const row = "%-16s %18s %18s %18s\n"
	fmt.Println("medians; in parentheses the first row's figure divided by this one, turn by turn")
	fmt.Printf(row, "", "messages/s", "CPU µs/message", "p99 ms")
	for _, name := range names {
		first := names[0]
		fmt.Printf(row, name, cell(rates[first], rates[name]), cell(cpu[first], cpu[name]), cell(p99[first], p99[name]))
	}
	return nil
}

// cell is the median of a system's figures, and how the first system compares.
func cell(first, own []float64) string {
	if median(own) == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f (%.2f)", median(own), median(ratios(first, own)))
}

func inFolder(ctx context.Context, run system, l load) (r result, err error) {
	dir, err := os.MkdirTemp("", "peers-")
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	syscall.Sync() // what the system before has left in the page cache must not slow this one
	return run(ctx, dir, l)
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

// root is the work tree; go run starts the command in its own module.
var root = filepath.Join("..", "..")

func output(ctx context.Context, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = root
	out, err := cmd.Output()
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		err = fmt.Errorf("%s %s: %w: %s%s", name, strings.Join(args, " "), err, out, failed.Stderr)
	}
	return out, err
}

var benchRate = regexp.MustCompile(`([0-9.e+]+) msg/s`)

// runRaft is the benchmark of hashicorp/raft with raft-wal and without a broker, which has its data in Go's own folder.
func runRaft(ctx context.Context, _ string, l load) (result, error) {
	out, err := output(ctx, "go", "test", "./fsm/raftnode", "-run", "^$", "-benchtime", l.duration.String(),
		"-bench", fmt.Sprintf("BareRaft/size=1KiB/batch=%d$", l.inFlight))
	if err != nil {
		return result{}, err
	}
	found := benchRate.FindSubmatch(out)
	if found == nil {
		return result{}, fmt.Errorf("no benchmark with %d messages in an entry: %s", l.inFlight, out)
	}
	rate, err := strconv.ParseFloat(string(found[1]), 64)
	return result{rate: rate}, err
}
