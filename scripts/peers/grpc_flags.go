package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"

	"github.com/spf13/pflag"
)

// grpcCommand is the first argument with which this program runs scripts/bench grpc.
const grpcCommand = "grpc"

const grpcHelp = `usage: scripts/bench grpc [FLAGS]

It measures the whole way of JSON messages of 1 KiB: the send, the receive and the acknowledgement.

Loads:
  whole-way       Threads of the Go SDK send synchronously. Then they receive by 32, and acknowledge each message.
  go-listener     The Go SDK sends on a fixed schedule, and its push consumer receives.
  java-listener   The Go SDK sends on a fixed schedule, and the Java SDK's push consumer receives.

Rows:
  raftmq, follower      three nodes, with the clients at the leader or at a follower
  base, base-follower   the same for the binary that --base names
  baseline              a grpc-go server with TLS and prepared responses; only whole-way
  rocketmq              RocketMQ ` + rocketMQVersion + ` with a synchronous slave and a proxy, without fsync; needs root
  jetstream             three replicas without fsync or TLS, with NATS's client for Go; not java-listener

A system is suspended while another system has its turn. Each JVM first works until its compilers are nearly idle.
JetStream's listener does not ask for a confirmation of its acknowledgements. All other consumers do.

Flags:
`

// grpcLoad names a load of scripts/bench grpc.
type grpcLoad = string

const (
	wholeWay     grpcLoad = "whole-way"
	goListener   grpcLoad = "go-listener"
	javaListener grpcLoad = "java-listener"
)

var grpcLoads = []grpcLoad{wholeWay, goListener, javaListener}

// grpcOptions are the flags of scripts/bench grpc.
type grpcOptions struct {
	options
	rows  []*grpcRow
	loads []grpcLoad
}

func parseGRPCFlags(args []string) (o grpcOptions, err error) {
	o.size, o.body = 1024, payload.JSON
	flags := pflag.NewFlagSet(grpcCommand, pflag.ContinueOnError)
	flags.Usage = func() { fmt.Fprint(os.Stderr, grpcHelp, flags.FlagUsagesWrapped(120)) }
	only := flags.StringSlice("only", nil, "`rows` to measure (default all)")
	base := flags.String("base", "", "absolute `path` of another raftmq binary")
	flags.StringSliceVar(&o.loads, "loads", grpcLoads, "`names` of the loads")
	flags.IntVar(&o.turns, "turns", 5, "how often each row is measured")
	flags.DurationVar(&o.duration, "duration", 10*time.Second, "how long each turn sends")
	flags.IntVar(&o.connections, "threads", 64, "number of threads of whole-way")
	flags.IntVar(&o.rate, "rate", 1000, "messages per second for the listeners")
	flags.DurationVar(&o.jvmWarmup, "jvm-warmup", longestWarmup, "the longest warm-up of JVMs for each load")
	flags.StringVar(&o.out, "profiles", "", "`folder` for processor profiles of RaftMQ's nodes")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("argument %q: want only flags", flags.Arg(0))
	}
	if min(o.turns, o.connections, o.rate, len(o.loads)) < 1 || o.duration < time.Second {
		return o, errors.New("want at least one turn, thread, load and message per second, and a --duration of 1s")
	}
	for _, name := range o.loads {
		if !slices.Contains(grpcLoads, name) {
			return o, fmt.Errorf("no load %q: want some of %v", name, grpcLoads)
		}
	}
	o.rows, err = chooseRows(grpcRows(*base), *only)
	return o, err
}

func chooseRows(rows []*grpcRow, only []string) ([]*grpcRow, error) {
	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	for _, name := range only {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("no row %q: want some of %v", name, names)
		}
	}
	return slices.DeleteFunc(rows, func(r *grpcRow) bool { return only != nil && !slices.Contains(only, r.name) }), nil
}
