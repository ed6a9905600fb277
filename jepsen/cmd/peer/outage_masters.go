package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
)

// masters is a system of two broker groups, or of two RocketMQ masters. The second one fails. The name servers that
// clients know survive in both systems.
type masters struct {
	name, nameServers, survivor string
	fail, restore               func() error
}

func (s *servers) startBrokerGroups(ctx context.Context, o outage) (*masters, error) {
	c, err := cluster.Start(ctx, cluster.Config{
		WithHome: true,
		Dir:      filepath.Join(s.work, "nodes"),
		Binary:   s.raftmq,
		Network:  cluster.NewLoopbackAt(nodesPort, 2*cluster.HomeNodes),
		Flags:    smallFiles,
	})
	if err != nil {
		return nil, err
	}
	s.ends = append(s.ends, func() { _ = c.Close() })
	onAll := func(do func(*cluster.Node) error) func() error {
		return func() (err error) {
			for _, n := range c.Nodes() {
				err = errors.Join(err, do(n))
			}
			return err
		}
	}
	m := &masters{name: "raftmq", nameServers: strings.Join(c.Home().ClientAddrs(), ";"), survivor: cluster.HomeGroup}
	m.fail, m.restore = onAll((*cluster.Node).Kill), onAll((*cluster.Node).Start)
	if o.silent {
		m.fail, m.restore = onAll((*cluster.Node).Pause), onAll((*cluster.Node).Resume)
	}
	if _, err := c.WaitServing(ctx); err != nil {
		return nil, err
	}
	return m, m.awaitBoth(ctx)
}

func (s *servers) startRocketMasters(ctx context.Context, o outage) (*masters, error) {
	var last *os.Process
	start := func(name, class, settings, address string) error {
		home := filepath.Join(s.work, name)
		if err := os.MkdirAll(home, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(home, "settings"), []byte(settings), 0o644); err != nil {
			return err
		}
		cmd := s.rocketCommand(home, class, "-c", "settings")
		err := s.spawn(ctx, name, cmd, address)
		last = cmd.Process
		return err
	}
	startMaster := func(name string, port int) error {
		settings := rocketSettings["broker.properties"] + "enablePropertyFilter=true\n" +
			fmt.Sprintf("brokerName=%s\nlistenPort=%d\nhaListenPort=%d\n", name, port, port+1)
		return start(name, "broker.BrokerStartup", settings, fmt.Sprint("127.0.0.1:", port))
	}
	m := &masters{name: "rocketmq", nameServers: rocketNames, survivor: "master-a"}
	startSecond := func() error { return startMaster("master-b", 10921) }
	m.fail, m.restore = func() error { return last.Kill() }, startSecond
	if o.silent {
		m.fail = func() error { return last.Signal(syscall.SIGSTOP) }
		m.restore = func() error { return last.Signal(syscall.SIGCONT) }
	}
	err := start("namesrv", "namesrv.NamesrvStartup", rocketSettings["namesrv.properties"], rocketNames)
	if err != nil {
		return nil, err
	}
	if err := startMaster(m.survivor, 10911); err != nil {
		return nil, err
	}
	if err := startSecond(); err != nil {
		return nil, err
	}
	return m, m.awaitBoth(ctx)
}

// awaitBoth waits until the name servers know both masters.
func (m *masters) awaitBoth(ctx context.Context) error {
	asked := client.NewCluster([]string{m.nameServers})
	defer asked.Close()
	for {
		names, err := asked.BrokerNames(ctx)
		if err != nil || len(names) == 2 {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}
