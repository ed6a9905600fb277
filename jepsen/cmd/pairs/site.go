package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"raftmq/jepsen/cluster"
)

const (
	gatewayAddress = "127.0.0.1:7876"
	gatewayReady   = "http://127.0.0.1:7879/health/ready"
	// Each side has a topic in the home group, and a topic in both broker groups.
	homeTopic, spreadTopic = "home", "spread"
)

// site is a cluster of two broker groups whose routes have host names, a gateway, and the clients of both sides.
type site struct {
	options
	dir     string
	cluster *cluster.Cluster
	process *exec.Cmd // of the gateway

	home, further link
	// silentDNS is how many of the DNS servers are silent.
	silentDNS atomic.Int32

	direct, gateway *side
}

func (s *site) sides() []*side { return []*side{s.direct, s.gateway} }

func (s *site) start(ctx context.Context) error {
	s.direct, s.gateway = newSide("direct"), newSide("gateway", gatewayAddress)
	if err := s.setUpNetwork(); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{
		s.startCluster, s.createTopics, s.startGateway, s.startJava, s.startGo, s.warmUp,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (s *site) startCluster(ctx context.Context) (err error) {
	s.cluster, err = cluster.New(cluster.Config{Dir: s.dir, Binary: s.binary, WithHome: true})
	if err != nil {
		return err
	}
	for i, n := range s.cluster.AllNodes() {
		port := 5000 + 10*i
		published, listening := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+5)
		n.Flags = []string{"--external-address", listening, "--external-advertise", fmt.Sprint(n.ID, ".test:", port)}
		way := &s.further
		if i < cluster.HomeNodes {
			way = &s.home
			s.direct.nameServers = append(s.direct.nameServers, published)
		}
		if err := way.publish(published, listening); err != nil {
			return err
		}
	}
	if err := s.cluster.StartAll(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err = s.cluster.WaitServing(ctx)
	return err
}

func (s *site) createTopics(ctx context.Context) error {
	for topic, on := range map[string]string{
		homeTopic:   cluster.HomeGroup,
		spreadTopic: cluster.HomeGroup + "," + cluster.BrokerGroup,
	} {
		for _, side := range s.sides() {
			create := s.cluster.Command(ctx, "topic", "create", side.own(topic), "--queues", "2", "--on", on)
			if _, err := cluster.Output(create); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *site) startGateway(ctx context.Context) error {
	log, err := os.OpenFile(filepath.Join(s.dir, "gateway.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	s.process = exec.Command(s.gatewayBinary, "gateway", "--listen", gatewayAddress,
		"--name-servers", strings.Join(s.direct.nameServers, ";"))
	s.process.Env, s.process.Stderr = []string{"RAFTMQ_DRAIN_TIME=1s"}, log
	if err := s.process.Start(); err != nil {
		return err
	}
	if !await(ctx, patience, gatewayIsReady) {
		return errors.New("the gateway is not ready")
	}
	return nil
}

func gatewayIsReady() bool {
	resp, err := http.Get(gatewayReady)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// warmUp returns when every send of every producer reaches every consumer.
func (s *site) warmUp(ctx context.Context) error {
	var sends []send
	for round, began := 0, time.Now(); time.Since(began) < 2*patience && ctx.Err() == nil; round++ {
		sends = nil
		for _, topic := range []string{homeTopic, spreadTopic} {
			calm := trouble{name: fmt.Sprint("warm-up-", topic, round), topic: topic, bytes: small, rounds: 4}
			sends = append(sends, s.offer(ctx, calm)...)
		}
		if await(ctx, 5*time.Second, func() bool { return s.direct.hasAll(sends) && s.gateway.hasAll(sends) }) {
			return nil
		}
	}
	return errors.Join(errors.New("the clients do not work even without trouble"), s.report("warm-up", sends))
}
