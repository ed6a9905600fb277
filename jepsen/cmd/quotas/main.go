// Command quotas measures on three nodes of this machine what quotas cost and what they protect. Each turn has a new
// cluster. It compares the throughput without quotas and with 1,000 that are not reached, and one team's latency alone
// and beside a team that sends as fast as it can against a tenth of that throughput.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// The topics of the team that floods and of the one that sends steadily.
const flood, steady = "team7_logs", "orders"

func main() {
	binary := flag.String("binary", "bin/raftmq", "the raftmq executable")
	turns := flag.Int("turns", 7, "how often each figure is measured")
	duration := flag.Duration("duration", 10*time.Second, "how long each measurement takes")
	flag.Parse()
	var throughputs, latencies []float64
	for i := range max(*turns, 1) {
		t := &turn{ctx: context.Background(), binary: *binary, duration: *duration, reversed: i%2 == 1}
		if err := t.run(); err != nil {
			fmt.Fprintln(os.Stderr, "quotas:", err)
			os.Exit(1)
		}
		throughputs, latencies = append(throughputs, t.throughput), append(latencies, t.latency)
	}
	slices.Sort(throughputs)
	slices.Sort(latencies)
	fmt.Printf("medians: throughput with 1,000 quotas ÷ none %.3f, p99 beside a throttled team ÷ alone %.2f\n",
		throughputs[len(throughputs)/2], latencies[len(latencies)/2])
}

type turn struct {
	ctx      context.Context
	binary   string
	duration time.Duration
	reversed bool // the second figure of each pair is measured first
	addrs    string
	leader   *cluster.Node

	throughput, latency float64 // the ratios
}

// sent is a part of the result of raftmq bench.
type sent struct {
	MessagesPerSecond float64
	LatencyMillis     struct{ P99 float64 }
	Errors            []struct{ Count int64 }
}

// quotasChange is the body of the request that changes quotas.
type quotasChange struct {
	Set    []quota  `json:"set"`
	Delete []string `json:"delete"`
}

type quota struct {
	Name        string `json:"name"`
	MaxStored   int64  `json:"maxStored"`
	MaxSendRate int64  `json:"maxSendRate"`
	MaxQueues   int64  `json:"maxQueues"`
}

func (t *turn) run() error {
	dir, err := os.MkdirTemp("", "raftmq-quotabench-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := cluster.Start(t.ctx, cluster.Config{Dir: dir, Binary: t.binary})
	if err != nil {
		return err
	}
	defer c.Close()
	if t.leader, err = c.WaitServing(t.ctx); err != nil {
		return err
	}
	t.addrs = strings.Join(c.ClientAddrs(), ";")
	none, err := t.compareThroughput()
	if err != nil {
		return err
	}
	return t.compareLatency(none.MessagesPerSecond / 10)
}

func (t *turn) bench(topic string, flags ...string) (sent, error) {
	var result struct{ Produce sent }
	cmd := exec.CommandContext(t.ctx, t.binary, append([]string{"bench", "-n", t.addrs, "--json", "--create", "--topic",
		topic, "--warmup", "1s", "--duration", t.duration.String()}, flags...)...)
	out, err := cmd.Output()
	if json.Unmarshal(out, &result) != nil {
		return sent{}, fmt.Errorf("raftmq bench: %v: %s", err, out)
	}
	return result.Produce, nil
}

func (t *turn) change(c quotasChange) error {
	return t.leader.Admin(t.ctx, api.ChangeQuotas.Code, c, nil)
}

// pair runs two measurements in the order of this turn.
func (t *turn) pair(first, second func() error) error {
	if t.reversed {
		first, second = second, first
	}
	return errors.Join(first(), second())
}

func (t *turn) compareThroughput() (none sent, err error) {
	var set, unset quotasChange
	for i := range 1000 {
		q := quota{Name: fmt.Sprint("team", i, "_*"), MaxStored: 1 << 50, MaxSendRate: 1 << 40, MaxQueues: 64}
		set.Set, unset.Delete = append(set.Set, q), append(unset.Delete, q.Name)
	}
	var many sent
	err = t.pair(func() (err error) {
		none, err = t.bench(flood)
		return err
	}, func() (err error) {
		if err = t.change(set); err == nil {
			many, err = t.bench(flood)
		}
		return errors.Join(err, t.change(unset))
	})
	t.throughput = many.MessagesPerSecond / none.MessagesPerSecond
	fmt.Printf("no quota %.0f/s, 1,000 quotas %.0f/s: %.3f\n", none.MessagesPerSecond, many.MessagesPerSecond,
		t.throughput)
	return none, err
}

// topic returns the figures of a topic.
func (t *turn) topic(name string) (api.TopicSummary, error) {
	var page api.TopicPage
	err := t.leader.Admin(t.ctx, api.ListTopics.Code, api.ListRequest{Topic: name}, &page)
	if err != nil || len(page.Topics) != 1 {
		return api.TopicSummary{}, fmt.Errorf("topic %s is not listed: %v", name, err)
	}
	return page.Topics[0], nil
}

func (t *turn) compareLatency(allowed float64) error {
	stored, err := t.topic(flood)
	if err != nil {
		return err
	}
	rate := int64(allowed * float64(stored.Bytes) / float64(stored.Messages))
	if err := t.change(quotasChange{Set: []quota{{Name: flood, MaxSendRate: rate}}}); err != nil {
		return err
	}
	var alone, beside, flooded sent
	team := func() (sent, error) { return t.bench(steady, "--rate", "1000", "--connections", "1") }
	err = t.pair(func() (err error) {
		alone, err = team()
		return err
	}, func() (err error) {
		var wg sync.WaitGroup
		var floodErr error
		wg.Go(func() { flooded, floodErr = t.bench(flood) })
		beside, err = team()
		wg.Wait()
		return errors.Join(err, floodErr)
	})
	if err == nil && len(beside.Errors) > 0 {
		err = fmt.Errorf("sends of the steady team have failed: %v", beside.Errors)
	}
	t.latency = beside.LatencyMillis.P99 / alone.LatencyMillis.P99
	fmt.Printf("p99 alone %.2f ms, beside the flood %.2f ms: %.2f; the flood stored %.0f/s of %.0f/s allowed\n",
		alone.LatencyMillis.P99, beside.LatencyMillis.P99, t.latency, flooded.MessagesPerSecond, allowed)
	return err
}
