package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
)

const (
	nodes = 3
	// patience is how long a fault lasts at most while some client has not continued.
	patience = 100 * time.Second
)

// failover changes the leader again and again while stock clients of every kind work. All settings are the defaults.
func (o *options) failover(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := o.startCluster(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	seen := newEvents()
	if err := o.startClients(ctx, c, seen); err != nil {
		return err
	}
	sleep(ctx, o.warmUp)

	var changes []change
	for i := 0; i < o.changes && ctx.Err() == nil; i++ {
		next := change{fault: o.faults[i%len(o.faults)], began: time.Now()}
		if err := strike(ctx, c, next.fault, seen); err != nil {
			return fmt.Errorf("%s: %w", next.fault, err)
		}
		sleep(ctx, o.calm)
		seen.awaitAll(ctx)
		next.ended = time.Now()
		changes = append(changes, next)
		seen.printChange(i+1, next)
	}
	seen.printPauses(changes)
	return seen.checkStored(ctx, c)
}

func (o *options) startCluster(ctx context.Context) (c *cluster.Cluster, err error) {
	cfg := cluster.Config{Dir: o.dir, Binary: o.binary}
	cfg.Network, err = cluster.NewNamespaces(nodes)
	if errors.Is(err, cluster.ErrNoPartitions) { // The fault cut then says why it cannot be made.
		cfg.Network, err = cluster.NewLoopback(nodes)
	}
	if err != nil {
		return nil, err
	}
	switch o.way {
	case "direct":
	case "gateway":
		cfg.Gateways = 1 + len(o.java)
	case "standby":
		cfg.Flags = []string{"--standby-names"}
	case "haproxy":
		address := fmt.Sprintf("127.63.%d.%d:7876", os.Getpid()/250%250, 1+os.Getpid()%250)
		cfg.Flags = []string{"--leader-address", address}
		err = o.startHAProxy(ctx, cfg.Network, address)
	default:
		err = fmt.Errorf("--way %s: allowed are gateway, direct, standby and haproxy", o.way)
	}
	if err != nil {
		return nil, errors.Join(err, cfg.Network.Close())
	}
	c, err = cluster.Start(ctx, cfg)
	if err != nil {
		return nil, err
	}
	for _, topic := range []string{feedTopic, sentTopic} {
		if err := workload.CreateTopic(ctx, c.ClientAddrs(), topic, queues); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// startHAProxy runs HAProxy with the settings of the example until ctx ends.
func (o *options) startHAProxy(ctx context.Context, network cluster.Network, address string) error {
	example, err := os.ReadFile(filepath.Join(o.root, "scripts/haproxy/haproxy.cfg"))
	if err != nil {
		return err
	}
	settings := regexp.MustCompile(`(?m)^  (server n\d|bind) .*\n`).ReplaceAll(example, nil)
	settings = fmt.Appendf(settings, "  bind %s\n", address)
	for n := 1; n <= nodes; n++ {
		_, port, _ := strings.Cut(network.Addresses(n).HTTP, ":")
		settings = fmt.Appendf(settings, "  server n%d %s port %s\n", n, network.Addresses(n).Client, port)
	}
	file := filepath.Join(o.dir, "haproxy.cfg")
	if err := os.WriteFile(file, settings, 0o600); err != nil {
		return err
	}
	return exec.CommandContext(ctx, "haproxy", "-db", "-f", file).Start()
}

// strike takes the leader away, waits until all clients have continued, and heals the fault.
func strike(ctx context.Context, c *cluster.Cluster, fault string, seen *events) error {
	leader, err := c.Leader(ctx)
	if err != nil {
		return err
	}
	heal := func() error { return nil }
	switch fault {
	case "kill":
		err, heal = leader.Kill(), leader.Start
	case "freeze":
		err, heal = leader.Pause(), leader.Resume
	case "cut":
		err = cluster.Isolate(c.Network(), leader.Index, nodes, true)
		heal = func() error { return cluster.Heal(c.Network(), nodes) }
	case "transfer", "forward":
		err = leader.Admin(ctx, api.TransferLeadership.Code, api.TransferRequest{Forward: fault == "forward"}, nil)
	default:
		err = errors.New("allowed are kill, cut, freeze, transfer and forward")
	}
	if err != nil {
		return err
	}
	sleep(ctx, 500*time.Millisecond) // What was on its way before the fault is no sign that a client has continued.
	seen.awaitAll(ctx)
	if err := heal(); err != nil {
		return err
	}
	next, err := c.WaitServing(ctx)
	if err != nil {
		return err
	}
	now, err := next.Status(ctx)
	if err != nil {
		return err
	}
	_, err = leader.WaitStatus(ctx, "catching up", func(s api.NodeStatus) bool {
		return s.AppliedIndex >= now.AppliedIndex
	})
	return err
}
