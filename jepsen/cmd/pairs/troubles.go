package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	small = 100
	// largest leaves room for the growth of random bytes under compression.
	largest = 4<<20 - 8<<10
	// roundTime is the time between two sends of a producer.
	roundTime = 500 * time.Millisecond
	// newEvery is in which rounds a new producer is started for one send.
	newEvery = 10
	// patience outlasts a pull that a stock client has lost, and its next heartbeat.
	patience = 70 * time.Second
)

// trouble is a situation, with the sends that both sides make in it.
type trouble struct {
	name string
	// begin brings the situation about. ctx ends with the trouble.
	begin         func(s *site, ctx context.Context) error
	topic         string
	bytes, rounds int
	// only names the producers that take part (all producers).
	only []string
}

// troubles come in this order, because the dead broker group does not return.
var troubles = []trouble{
	{name: "large", topic: homeTopic, bytes: largest, rounds: 1, only: []string{"java4-sync", "java5-async", "grpc"}},
	{name: "slow-link", begin: (*site).slowLink, topic: homeTopic, bytes: 3 << 20, rounds: 1, only: []string{"grpc"}},
	// Together these two outlast the renewal of the gateway's watches.
	{name: "slow-dns", begin: silenceDNS(1), topic: homeTopic, bytes: small, rounds: 70},
	{name: "silent-dns", begin: silenceDNS(2), topic: homeTopic, bytes: small, rounds: 70},
	{name: "restart", begin: (*site).restartGateway, topic: homeTopic, bytes: small, rounds: 4},
	{name: "noisy-neighbour", begin: (*site).flood, topic: homeTopic, bytes: 40_000, rounds: 20},
	{name: "dead-group", begin: (*site).killGroup, topic: spreadTopic, bytes: small, rounds: 20},
}

func (s *site) slowLink(context.Context) error {
	s.home.downloadRate.Store(250_000)
	return nil
}

// silenceDNS makes the first DNS servers silent. A resolver waits 5 s for each of them.
func silenceDNS(servers int32) func(*site, context.Context) error {
	return func(s *site, _ context.Context) error {
		s.silentDNS.Store(servers)
		return nil
	}
}

// restartGateway shows how long consumers pause. Sends begin when the gRPC SDK has had the time to connect again.
func (s *site) restartGateway(ctx context.Context) error {
	if err := s.process.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	if err := s.process.Wait(); err != nil {
		return err
	}
	err := s.startGateway(ctx)
	sleep(ctx, 3*time.Second)
	return err
}

// flood gives the gateway more one-way sends for a silent broker group than it can hold. It repeats one frame, because
// stock producers would take the processor from the clients that are compared.
func (s *site) flood(ctx context.Context) error {
	names := client.NewCluster(s.gateway.nameServers)
	defer names.Close()
	route, err := names.Route(ctx, s.gateway.own(spreadTopic))
	if err != nil {
		return err
	}
	address, _ := route.Leader(cluster.BrokerGroup)
	s.further.silent.Store(true)
	frame := remoting.AppendFrame(nil,
		&remoting.Command{Code: remoting.RequestSendMessage, Flag: remoting.FlagOneWay, Body: make([]byte, 1<<20)})
	for range 6 {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		frames := slices.Repeat(net.Buffers{frame}, 7)
		go frames.WriteTo(conn)
	}
	sleep(ctx, 2*time.Second)
	return nil
}

// killGroup kills the further broker group while the producers' routes still name it. The sends begin a moment later,
// because chance decides on both sides about a one-way send at the very moment of a crash.
func (s *site) killGroup(ctx context.Context) error {
	err := s.warmUp(ctx)
	for _, listener := range s.further.listeners {
		err = errors.Join(err, listener.Close())
	}
	for _, n := range s.cluster.Nodes() {
		err = errors.Join(err, n.Kill())
	}
	sleep(ctx, roundTime)
	return err
}

func (s *site) heal() {
	s.home.downloadRate.Store(0)
	s.further.silent.Store(false)
	s.silentDNS.Store(0)
}

// compare runs both sides through a trouble, which lasts until the messages are delivered.
func (s *site) compare(ctx context.Context, t trouble) error {
	defer s.heal()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if t.begin != nil {
		if err := t.begin(s, ctx); err != nil {
			return fmt.Errorf("%s: %w", t.name, err)
		}
	}
	sends := s.offer(ctx, t)
	// A gateway that has delivered everything cannot be worse, so the direct side gets only a moment more.
	await(ctx, patience, func() bool { return s.gateway.isSettled(sends) })
	wait := patience
	if s.gateway.hasAll(sends) {
		wait = 3 * time.Second
	}
	await(ctx, wait, func() bool { return s.direct.isSettled(sends) })
	return s.report(t.name, sends)
}

// offer begins the same sends on both sides. No send waits for an earlier send.
func (s *site) offer(ctx context.Context, t trouble) (sends []send) {
	for round := range t.rounds {
		for _, producer := range slices.Sorted(maps.Keys(s.direct.producers)) {
			resting := strings.HasSuffix(producer, "-new") && round%newEvery != 0
			if resting || t.only != nil && !slices.Contains(t.only, producer) {
				continue
			}
			next := send{producer: producer, key: fmt.Sprint(t.name, "-", producer, "-", round), began: time.Now()}
			sends = append(sends, next)
			for _, side := range s.sides() {
				go side.producers[producer](side.own(t.topic), next.key, t.bytes)
			}
			if t.bytes == largest {
				sleep(ctx, 2*time.Second) // Compressing all of them at once would take their time from each other.
			}
		}
		sleep(ctx, roundTime)
	}
	return sends
}
