package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"strings"
	"syscall"
)

// grpcSystem is a set of servers that scripts/bench grpc measures. They run from its first turn to its last turn.
type grpcSystem struct {
	system  // says what to fetch, and whether the servers are JVMs
	launch  func(context.Context, *cluster) (opener, error)
	loads   []grpcLoad // that it can run
	cluster *cluster
	open    opener
}

// grpcRow is a system, and the node to which its clients connect.
type grpcRow struct {
	*grpcSystem
	name     string
	follower bool
	results  map[grpcLoad][]grpcResult
}

// grpcRows returns all rows that can be measured. base is the path of another binary, or empty.
func grpcRows(base string) []*grpcRow {
	own := raftmq{}.overGRPC()
	rows := []*grpcRow{
		{name: "raftmq", grpcSystem: own},
		{name: "follower", grpcSystem: own, follower: true},
		{name: "baseline", grpcSystem: &grpcSystem{launch: startBaseline, loads: []grpcLoad{wholeWay}}},
		{name: "rocketmq", grpcSystem: rocketMQ{"SYNC_MASTER", "ASYNC_FLUSH"}.withProxy()},
		{name: "jetstream", grpcSystem: jetStream("2m").withAcknowledgements()},
	}
	if base != "" {
		other := raftmq{binary: base}.overGRPC()
		rows = append(rows, &grpcRow{name: "base", grpcSystem: other},
			&grpcRow{name: "base-follower", grpcSystem: other, follower: true})
	}
	return rows
}

// addTopic creates a topic on RaftMQ or RocketMQ.
func (c *cluster) addTopic(ctx context.Context, topic string) error {
	creator, err := c.connect(ctx, layout{topics: []string{topic}, queues: queuesOfOneTopic}, &ledger{})
	if err != nil {
		return err
	}
	return creator.close()
}

func (r raftmq) overGRPC() *grpcSystem {
	launch := func(ctx context.Context, c *cluster) (opener, error) {
		_, err := r.start(ctx, c)
		return func(ctx context.Context, topic string, follower bool) (application, error) {
			if err := c.addTopic(ctx, topic); err != nil {
				return nil, err
			}
			node, err := c.leader(ctx) // A suspension often leads to an election.
			if err != nil {
				return nil, err
			}
			if follower {
				node = (node + 1) % len(c.members)
			}
			return openSDK(c.members[node].clientAddress, topic)
		}, err
	}
	return &grpcSystem{launch: launch, loads: grpcLoads}
}

func (r rocketMQ) withProxy() *grpcSystem {
	launch := func(ctx context.Context, c *cluster) (opener, error) {
		if _, err := r.start(ctx, c); err != nil {
			return nil, err
		}
		port := c.ports(2)
		return func(ctx context.Context, topic string, _ bool) (application, error) {
			if err := errors.Join(awaitSlave(ctx, c), c.addTopic(ctx, topic)); err != nil {
				return nil, err
			}
			if _, err := leaderOf(ctx, c.addresses[0], topic); err != nil { // The proxy would cache a missing route.
				return nil, err
			}
			return openSDK(loopback(port), topic)
		}, launchProxy(c, port)
	}
	return &grpcSystem{system: r.as(""), launch: launch, loads: grpcLoads}
}

// launchProxy starts RocketMQ's proxy, which takes this port and the next port.
func launchProxy(c *cluster, port int) error {
	settings := must(json.Marshal(map[string]any{
		"proxyMode":                   "CLUSTER",
		"rocketMQClusterName":         "DefaultCluster",
		"namesrvAddr":                 c.addresses[0],
		"grpcServerPort":              port,
		"remotingListenPort":          port + 1,
		"localServeAddr":              "127.0.0.1",
		"remotingAccessAddr":          "127.0.0.1",
		"useEndpointPortFromRequest":  true,
		"enableTopicMessageTypeCheck": false,
		"enablePrintJstack":           false,
	}))
	home := c.path(port)
	if err := os.WriteFile(home+".json", settings, 0o644); err != nil {
		return err
	}
	const makesCertificate = "--add-exports=java.base/sun.security.x509=ALL-UNNAMED"
	return c.launch(rocketMQCommand(home, makesCertificate, "org.apache.rocketmq.proxy.ProxyStartup",
		"-pc", home+".json")...)
}

func (j jetStream) withAcknowledgements() *grpcSystem {
	launch := func(ctx context.Context, c *cluster) (opener, error) {
		_, err := j.start(ctx, c)
		return func(ctx context.Context, topic string, _ bool) (application, error) {
			leader, err := createStream(ctx, strings.Join(c.addresses, ","), topic)
			if err != nil {
				return nil, err
			}
			return openNATS(ctx, c.addresses[leader[1]-'0'], topic)
		}, err
	}
	return &grpcSystem{system: j.as(""), launch: launch, loads: []grpcLoad{wholeWay, goListener}}
}

// resume lets the servers run, and starts them the first time.
func (s *grpcSystem) resume(ctx context.Context, m *machine) (err error) {
	if s.cluster != nil {
		return s.signal(syscall.SIGCONT)
	}
	if s.cluster, err = m.newCluster(); err != nil {
		return err
	}
	s.open, err = s.launch(ctx, s.cluster)
	return err
}

// suspend keeps the servers, and what they have left in the page cache, from slowing down another system.
func (s *grpcSystem) suspend() error {
	defer syscall.Sync()
	return s.signal(syscall.SIGSTOP)
}

func (s *grpcSystem) signal(signal syscall.Signal) (err error) {
	for _, pid := range s.cluster.running() {
		err = errors.Join(err, syscall.Kill(pid, signal))
	}
	return err
}

func (s *grpcSystem) stop() error {
	c := s.cluster
	if c == nil {
		return nil
	}
	s.cluster = nil
	return c.stop()
}
