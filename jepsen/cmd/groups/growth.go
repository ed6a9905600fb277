package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/jepsen/cluster"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const (
	topic    = "speed"
	bodySize = 100
	// callsPerNode is how many gRPC sends are under way at each node.
	callsPerNode = 64
)

// load sends for a duration, and returns how many messages were acknowledged.
type load func(ctx context.Context, n *nodes, d time.Duration) (int64, error)

var loads = map[string]load{"remoting": overRemoting, "gRPC": overGRPC}

// series are the figures of one protocol and number of groups, one for each turn.
type series struct{ rates, micros []float64 }

// build is an executable and its figures.
type build struct {
	server string
	all    map[string]*series
}

var sizes = []int{1, 2, 4}

// growth measures 1, 2 and 4 groups by turns, each time on a new cluster with one spread topic.
func growth(ctx context.Context) error {
	builds := []build{{*binary, map[string]*series{}}}
	if *base != "" {
		builds = append(builds, build{*base, map[string]*series{}})
	}
	for turn := range *turns {
		for i := range sizes {
			for j := range builds {
				b := builds[(j+turn)%len(builds)]
				if err := measure(ctx, b.server, sizes[(i+turn)%len(sizes)], b.all); err != nil {
					return err
				}
			}
		}
	}
	for _, b := range builds {
		fmt.Println(b.server)
		printMedians(b.all)
	}
	if *base != "" {
		printRatios(builds[0].all, builds[1].all)
	}
	return nil
}

func printRatios(own, other map[string]*series) {
	fmt.Println("divided by the base, turn by turn: protocol, groups, messages/s, processor time per message")
	for _, protocol := range slices.Sorted(maps.Keys(loads)) {
		for _, groups := range sizes {
			a, b := own[fmt.Sprint(protocol, groups)], other[fmt.Sprint(protocol, groups)]
			var ratios series
			for turn := range a.rates {
				ratios.rates = append(ratios.rates, a.rates[turn]/b.rates[turn])
				ratios.micros = append(ratios.micros, a.micros[turn]/b.micros[turn])
			}
			fmt.Printf("%-8s %d %5.2f %5.2f\n", protocol, groups, median(ratios.rates), median(ratios.micros))
		}
	}
}

func printMedians(all map[string]*series) {
	fmt.Println("medians: protocol, groups, messages/s, ratio to one group, processor time of all nodes per message")
	for _, protocol := range slices.Sorted(maps.Keys(loads)) {
		for _, groups := range sizes {
			s, one := all[fmt.Sprint(protocol, groups)], all[fmt.Sprint(protocol, 1)]
			fmt.Printf("%-8s %d %7.0f %5.2f %6.1f µs\n", protocol, groups, median(s.rates),
				median(s.rates)/median(one.rates), median(s.micros))
		}
	}
}

func measure(ctx context.Context, server string, groups int, all map[string]*series) (err error) {
	n, err := start(ctx, server, groups)
	if err != nil {
		return err
	}
	defer n.close()
	if _, err := n.raftmq(ctx, "topic", "create", topic, "--on", "all", "--queues", "8"); err != nil {
		return err
	}
	for _, run := range loads { // The first messages make files and connections.
		if _, err := run(ctx, n, time.Second); err != nil {
			return err
		}
	}
	for g := range groups {
		lift, err := cluster.LimitCPU(*percent, n.pid(groupSize*g), n.pid(groupSize*g+1), n.pid(groupSize*g+2))
		if err != nil {
			return err
		}
		defer func() { _, _ = lift() }()
	}
	for protocol, run := range loads {
		before, began := n.processorTime(), time.Now()
		count, err := run(ctx, n, *duration)
		if err != nil || count == 0 {
			return errors.Join(err, fmt.Errorf("%d messages were sent over %s to %d groups", count, protocol, groups))
		}
		rate := float64(count) / time.Since(began).Seconds()
		micros := float64((n.processorTime() - before).Microseconds()) / float64(count)
		fmt.Printf("%-8s %d groups: %6.0f messages/s, %5.1f µs each (%s)\n", protocol, groups, rate, micros, server)
		key := fmt.Sprint(protocol, groups)
		if all[key] == nil {
			all[key] = &series{}
		}
		all[key].rates, all[key].micros = append(all[key].rates, rate), append(all[key].micros, micros)
	}
	return nil
}

func overRemoting(ctx context.Context, n *nodes, d time.Duration) (int64, error) {
	out, err := n.raftmq(ctx, "bench", "--topic", topic, "--json", "--warmup", "0s", "--duration", d.String(), "--size",
		fmt.Sprint(bodySize), "--connections", fmt.Sprint(4*n.groups))
	var result struct{ Produce struct{ Acknowledged int64 } }
	if err == nil {
		err = json.Unmarshal(out, &result)
	}
	return result.Produce.Acknowledged, err
}

// overGRPC calls all nodes alike, as clients behind a load balancer do.
func overGRPC(ctx context.Context, n *nodes, d time.Duration) (int64, error) {
	var wg sync.WaitGroup
	var ids, acknowledged atomic.Int64
	end := time.Now().Add(d)
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(ctx, "x-mq-client-id", "bench"), d+time.Minute)
	defer cancel()
	for i := range n.count() {
		conn, err := grpc.NewClient("passthrough:///"+n.addr(i), grpc.WithNoProxy(),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		for range callsPerNode {
			wg.Go(func() {
				for client := pb.NewMessagingServiceClient(conn); time.Now().Before(end); {
					answer, _ := client.SendMessage(ctx, &pb.SendMessageRequest{Messages: []*pb.Message{{
						Topic:            &pb.Resource{Name: topic},
						SystemProperties: &pb.SystemProperties{MessageId: fmt.Sprint("m", ids.Add(1))},
						Body:             randomBody(),
					}}})
					if answer.GetStatus().GetCode() == pb.Code_OK {
						acknowledged.Add(1)
					}
				}
			})
		}
	}
	wg.Wait()
	return acknowledged.Load(), nil
}

// randomBody is as those of raftmq bench, so that Raft entries shrink alike for both protocols.
func randomBody() []byte {
	body := make([]byte, bodySize)
	_, _ = rand.Read(body) // never fails
	return body
}
