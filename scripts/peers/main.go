// Command peers measures RaftMQ and systems that do the same work, by turns on this machine: the floor of a durable
// quorum write, hashicorp/raft alone, NATS JetStream, RocketMQ and Kafka. It starts their nodes on loopback and sends
// the same kind of messages to each. It also compares RaftMQ with another build of it, and with other settings.
//
// It measures either throughput (turns.go), or latency under workloads with a fixed schedule (workload_turns.go).
// With the first argument grpc, it measures sends, receives and acknowledgements of the gRPC SDKs (grpc_turns.go).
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
	"slices"
	"strings"
	"syscall"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"

	"github.com/spf13/pflag"
)

type load struct {
	connections, inFlight, size int
	body                        string // a kind of payload
	rate                        int    // messages a second, 0: as fast as answers come
	stock, java                 bool   // Apache's Go or Java client sends to RaftMQ and RocketMQ, not raftmq bench
	duration                    time.Duration
}

// options are the flags.
type options struct {
	load
	workloadOptions
	alone     bool
	systems   []system
	turns     int
	diskLimit int // MB/s
	delay     time.Duration
	jvmWarmup time.Duration
}

// system is one row of the table.
type system struct {
	name  string
	fetch func(context.Context) error // if not nil, it downloads what start needs
	// start runs the nodes, and returns when they take messages.
	start func(context.Context, *cluster) (sender, error)
	jvm   bool // it needs a long warm-up, so it is started as seldom as possible
	fresh bool // it is started again for each turn

	scheduled bool // it can run workloads: start sets the cluster's connect
	raftmq    bool // start sets the cluster's members
}

// sender sends for one turn. It fills in the figures that a client sees.
type sender func(context.Context, load) (result, error)

var systems = []system{
	raftmq{}.as("raftmq"),
	raftmq{backlog: pullBacklog}.as("raftmq-backlog"),
	raftmq{backlog: pullBacklog, flags: unpaced}.as("raftmq-unpaced"),
	raftmq{backlog: popBacklog}.as("raftmq-backlog-pop"),
	raftmq{backlog: popBacklog, flags: unpaced}.as("raftmq-unpaced-pop"),
	raftmq{flags: []string{"--gather-senders=false"}}.as("raftmq-at-once"),
	raftmq{bucket: true}.as("raftmq-bucket"),
	raftmq{groups: 2}.as("raftmq-groups"),
	raftmq{tls: true, signed: true, checked: true}.as("raftmq-signed"),
	raftmq{tls: true, signed: true}.as("raftmq-unchecked"),
	raftmq{tls: true}.as("raftmq-tls"),
	{name: "floor", start: startFloor},
	{name: "raft", start: startRaft, fetch: fetchRaft},
	jetStream("2m").as("jetstream"),
	jetStream("always").as("jetstream-fsync"),
	rocketMQ{"ASYNC_MASTER", "ASYNC_FLUSH"}.as("rocketmq-async"),
	rocketMQ{"SYNC_MASTER", "ASYNC_FLUSH"}.as("rocketmq"),
	rocketMQ{"SYNC_MASTER", "SYNC_FLUSH"}.as("rocketmq-fsync"),
	kafka{compression: "none"}.as("kafka"),
	kafka{compression: "none", fsync: true}.as("kafka-fsync"),
	kafka{compression: "lz4"}.as("kafka-lz4"),
	kafka{compression: "zstd"}.as("kafka-zstd"),
}

func main() {
	run := measure
	if len(os.Args) > 1 {
		switch os.Args[1] {
		case floorCommand:
			floorNode(os.Args[2:])
		case baselineCommand:
			serveBaseline(os.Args[2], os.Args[3])
		case grpcCommand:
			run = measureGRPC
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "peers:", err)
		os.Exit(1)
	}
}

func measure(ctx context.Context) error {
	o, err := parseFlags(os.Args[1:])
	if err != nil {
		return err
	}
	if o.report != "" {
		return writeReport(os.Stdout, inWorkTree(o.report))
	}
	if len(o.workloads) > 0 {
		return withMachine(ctx, o, compareWorkloads)
	}
	return withMachine(ctx, o, compare)
}

// withMachine fetches what a run needs, and gives the run its folder, and as root its own network.
func withMachine(ctx context.Context, o options, run func(context.Context, *machine) error) (err error) {
	if !isolated() {
		if err := fetch(ctx, o); err != nil {
			return err
		}
		if os.Geteuid() == 0 {
			return isolate()
		}
	}
	m, err := newMachine(o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	return run(ctx, m)
}

func parseFlags(args []string) (o options, err error) {
	known := map[string]system{}
	for _, s := range systems {
		known[s.name] = s
	}
	names := strings.Join(slices.Sorted(maps.Keys(known)), ", ")
	flags := pflag.NewFlagSet("peers", pflag.ContinueOnError)
	flags.Usage = func() { fmt.Fprint(os.Stderr, help, flags.FlagUsagesWrapped(120)) }
	o.register(flags)
	flags.BoolVar(&o.alone, "alone", false, "stop each system after its turn, as --workload always does")
	flags.IntVar(&o.turns, "turns", 10, "how often each system is measured")
	only := flags.StringSlice("only", []string{"raftmq", "raft", "jetstream-fsync", "jetstream"},
		"systems to measure, of "+names)
	base := flags.String("base", "", "absolute path of another raftmq binary to measure too")
	variants := flags.StringArray("variant", nil, "`NAME=FLAGS`: also measure this build with these server flags; "+
		memoryFolder+" in them is a folder in /dev/shm for each node")
	flags.IntVar(&o.connections, "connections", 4, "number of connections that send")
	flags.IntVar(&o.inFlight, "in-flight", 256, "messages without an answer on each connection; in an entry of raft")
	flags.IntVar(&o.size, "size", 1024, "bytes of a message; raft always has 1024")
	flags.StringVar(&o.body, "body", payload.JSON, "json or random; all bodies differ. floor and raft ignore it")
	flags.IntVar(&o.rate, "rate", 0, "messages per second, on schedule; without --workload, for RaftMQ and "+
		"RocketMQ only")
	flags.BoolVar(&o.stock, "stock", false, "send with Apache's Go client; not with --rate or TLS")
	flags.BoolVar(&o.java, "java", false, "send with Apache's Java client "+rocketMQVersion+"; not with --rate or TLS")
	flags.DurationVar(&o.duration, "duration", 3*time.Second, "how long each turn sends")
	flags.DurationVar(&o.jvmWarmup, "jvm-warmup", 30*time.Second, "how long a JVM works before it is measured; with "+
		"--workload, it works until its compilers are nearly idle unless this flag is given")
	flags.IntVar(&o.diskLimit, "disk-limit", 0, "`MB/s` that all nodes of a system may write together; needs root")
	flags.DurationVar(&o.delay, "delay", 0, "time that bytes take from one node to another, each way")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if err := o.setDefaults(flags); err != nil {
		return o, err
	}
	for _, name := range *only {
		s, ok := known[name]
		if !ok {
			return o, fmt.Errorf("no system %q: want some of %s", name, names)
		}
		o.systems = append(o.systems, s)
	}
	if *base != "" {
		o.systems = append(o.systems, raftmq{binary: *base}.as("base"))
	}
	for _, variant := range *variants {
		name, serverFlags, _ := strings.Cut(variant, "=")
		if name == "" || strings.HasPrefix(name, "-") {
			return o, fmt.Errorf("--variant %q: want NAME=FLAGS", variant)
		}
		o.systems = append(o.systems, raftmq{flags: strings.Fields(serverFlags)}.as(name))
	}
	switch {
	case o.body != payload.JSON && o.body != payload.Random:
		return o, fmt.Errorf("--body %q: want json or random", o.body)
	case o.body == payload.JSON && o.size < payload.MinJSON:
		return o, fmt.Errorf("--size %d: JSON needs at least %d bytes", o.size, payload.MinJSON)
	case len(o.workloadNames) > 0:
		err = o.chooseWorkloads()
	}
	return o, err
}

// fetch downloads and builds all that the run needs.
func fetch(ctx context.Context, o options) error {
	for _, s := range o.systems {
		if s.fetch != nil {
			if err := s.fetch(ctx); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	if o.java {
		return rocketMQJars.fetch(ctx)
	}
	return nil
}

// root is the work tree; scripts/bench starts the command in its own module.
var root = filepath.Join("..", "..")

// output runs a command in the work tree.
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
