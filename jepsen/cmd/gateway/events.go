package main

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/gateway"
)

// theCluster is the client whose pauses are the cluster's own.
const theCluster = "cluster"

// stream is a producer, or a consumer in one queue.
type stream struct {
	client string
	queue  int
}

// message is what a producer has sent.
type message struct {
	client string
	number int
}

type failure struct {
	client string
	at     time.Time
	err    error
}

// change is one fault with the recovery from it.
type change struct {
	fault        string
	began, ended time.Time
}

// events is what the clients have seen.
type events struct {
	mu           sync.Mutex
	successes    map[stream][]time.Time
	acknowledged []message
	failures     []failure
}

func newEvents() *events { return &events{successes: map[stream][]time.Time{}} }

func (e *events) success(s stream, at time.Time) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.successes[s] = append(e.successes[s], at)
}

func (e *events) sent(client string, number int, at time.Time, err error) {
	if err == nil {
		e.success(stream{client: client}, at)
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil {
		e.failures = append(e.failures, failure{client, at, err})
		return
	}
	e.acknowledged = append(e.acknowledged, message{client, number})
}

// awaitAll waits until every stream has had another success, but not for longer than patience.
func (e *events) awaitAll(ctx context.Context) {
	began := time.Now()
	for behind := true; behind && time.Since(began) < patience && sleep(ctx, feedEvery); {
		behind = false
		e.mu.Lock()
		for _, times := range e.successes {
			behind = behind || times[len(times)-1].Before(began)
		}
		e.mu.Unlock()
	}
}

// during returns each client's longest time without a success, and the failed sends.
func (e *events) during(c change) (pauses map[string]time.Duration, failures []failure) {
	e.mu.Lock()
	defer e.mu.Unlock()
	pauses = map[string]time.Duration{}
	for s, times := range e.successes {
		last := times[0]
		for _, at := range times {
			if at.After(c.ended) {
				break
			}
			if at.After(c.began) {
				pauses[s.client] = max(pauses[s.client], at.Sub(last))
			}
			last = at
		}
		pauses[s.client] = max(pauses[s.client], c.ended.Sub(last))
	}
	for _, f := range e.failures {
		if f.at.After(c.began) && !f.at.After(c.ended) {
			failures = append(failures, f)
		}
	}
	return pauses, failures
}

func (e *events) printChange(number int, c change) {
	pauses, failures := e.during(c)
	slowest := theCluster
	for client, pause := range pauses {
		if pause > pauses[slowest] {
			slowest = client
		}
	}
	fmt.Printf("%3d %-8s the cluster paused for %.2f s, %s for %.2f s; %d sends failed\n", number, c.fault,
		pauses[theCluster].Seconds(), slowest, pauses[slowest].Seconds(), len(failures))
	if len(failures) > 0 {
		fmt.Printf("    %s: %.300v\n", failures[0].client, failures[0].err)
	}
}

// printPauses prints a row for each client and a column for each fault.
func (e *events) printPauses(changes []change) {
	type cell struct{ client, fault string }
	longest, beyond, failed := map[cell]time.Duration{}, map[cell]time.Duration{}, map[cell]int{}
	clients, faults := map[string]bool{}, map[string]bool{}
	short, failedInShort := 0, 0
	for _, c := range changes {
		pauses, failures := e.during(c)
		for client, pause := range pauses {
			at := cell{client, c.fault}
			clients[client], faults[c.fault] = true, true
			longest[at], beyond[at] = max(longest[at], pause), max(beyond[at], pause-pauses[theCluster])
		}
		for _, f := range failures {
			failed[cell{f.client, c.fault}]++
		}
		if pauses[theCluster] < gateway.DefaultClientTimeout {
			short++
			failedInShort += len(failures)
		}
	}
	fmt.Println("\nthe longest pause in seconds (the most beyond the cluster's own pause), and the failed sends")
	columns := slices.Sorted(maps.Keys(faults))
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 3, ' ', 0)
	fmt.Fprintln(table, "\t"+strings.Join(columns, "\t"))
	for _, client := range slices.Sorted(maps.Keys(clients)) {
		fmt.Fprint(table, client)
		for _, fault := range columns {
			at := cell{client, fault}
			fmt.Fprintf(table, "\t%.2f (+%.2f) %d", longest[at].Seconds(), beyond[at].Seconds(), failed[at])
		}
		fmt.Fprintln(table)
	}
	_ = table.Flush()
	fmt.Printf("\n%d sends failed in the %d of %d changes that were shorter than the clients' timeout\n",
		failedInShort, short, len(changes))
}

// checkStored reads what the producers have sent. Asynchronous sends leave the client on several threads, and a
// transaction takes its place when it is committed, so neither has an order. A copy with another born time is the
// client's own retry, which follows an election that has outlasted its timeout.
func (e *events) checkStored(ctx context.Context, c *cluster.Cluster) error {
	e.mu.Lock()
	acknowledged := slices.Clone(e.acknowledged)
	e.mu.Unlock()
	sleep(ctx, 2*time.Second) // The last transactions are committed.
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	conn, err := leader.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	bornTimes, retried := map[message][]int64{}, 0
	var missing, twice, reordered []message
	for queue := range int32(queues) {
		newest := map[string]int{}
		_, err := workload.ReadQueue(ctx, conn, "check", sentTopic, queue, func(d workload.Delivery) {
			var m message
			_, _ = fmt.Sscan(d.Value, &m.client, &m.number) // A damaged message then counts as missing.
			ordered := !strings.HasSuffix(m.client, "async") && !strings.HasSuffix(m.client, "transaction")
			switch {
			case slices.Contains(bornTimes[m], d.Born):
				twice = append(twice, m)
			case len(bornTimes[m]) > 0:
				retried++
			case ordered && m.number < newest[m.client]:
				reordered = append(reordered, m)
			}
			bornTimes[m], newest[m.client] = append(bornTimes[m], d.Born), m.number
		})
		if err != nil {
			return err
		}
	}
	missingOf := map[string]int{}
	for _, m := range acknowledged {
		if len(bornTimes[m]) == 0 {
			missing = append(missing, m)
			missingOf[m.client]++
		}
	}
	fmt.Printf("%d sends succeeded: %d are missing, %d are stored twice, %d are out of order\n",
		len(acknowledged), len(missing), len(twice), len(reordered))
	for _, client := range slices.Sorted(maps.Keys(missingOf)) {
		fmt.Printf("  %d of the missing messages are from %s\n", missingOf[client], client)
	}
	fmt.Printf("%d messages are stored again because their client has retried the send\n", retried)
	// Without a gateway, one-way sends get lost, and commits wait for a check.
	wrong := slices.Concat(missing, twice, reordered)
	if len(wrong) > 0 && len(c.Gateways()) > 0 {
		return fmt.Errorf("the first of these messages: %v", wrong[:min(len(wrong), 20)])
	}
	return nil
}
