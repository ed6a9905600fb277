package main

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"time"
)

// benchTopic is the topic of raftmq bench, which createTopic creates.
const benchTopic = "raftmq-bench"

// broker is a running cluster that speaks RocketMQ's protocol.
type broker struct {
	*machine
	nameServer string
	env        []string // of its clients
}

// send sends with the client that the load names.
func (b broker) send(ctx context.Context, l load) (result, error) {
	switch {
	case l.java:
		client, err := b.javaClient(ctx, "SendRocketMQ", rocketMQJars)
		if err != nil {
			return result{}, err
		}
		return client.send(b.nameServer, l)
	case l.stock:
		return sendStock(ctx, b.nameServer, l)
	}
	return b.bench(ctx, l)
}

// createTopic succeeds when the topic has taken a message.
func (b broker) createTopic(ctx context.Context) error {
	l := b.load
	l.connections, l.inFlight, l.duration = 1, 1, 100*time.Millisecond
	_, err := b.bench(ctx, l, "--create")
	return err
}

// bench sends with raftmq bench.
func (b broker) bench(ctx context.Context, l load, flags ...string) (result, error) {
	r, err := b.benchReport(ctx, l.duration, append([]string{
		"--warmup", "0s", "--connections", strconv.Itoa(l.connections), "--in-flight", strconv.Itoa(l.inFlight),
		"--size", strconv.Itoa(l.size), "--body", l.body, "--rate", strconv.Itoa(l.rate),
	}, flags...)...)
	return result{rate: r.Produce.MessagesPerSecond, p99Millis: r.Produce.LatencyMillis.P99}, err
}

// report is what raftmq bench prints.
type report struct {
	Produce struct {
		MessagesPerSecond float64
		LatencyMillis     struct{ P99 float64 }
	}
	Consume struct{ MessagesPerSecond float64 }
}

// benchReport runs raftmq bench.
func (b broker) benchReport(ctx context.Context, d time.Duration, flags ...string) (r report, err error) {
	out, err := b.command(ctx, append([]string{"bench", "--json", "--duration", d.String()}, flags...)...)
	if err == nil {
		err = json.Unmarshal(out, &r)
	}
	return r, err
}

// command runs the work tree's raftmq.
func (b broker) command(ctx context.Context, args ...string) ([]byte, error) {
	return output(ctx, "env", slices.Concat(b.env, []string{"RAFTMQ_NAME_SERVERS=" + b.nameServer, ownBinary}, args)...)
}
