package e2e

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"

	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

// TestGatewaysOfBothReleasesOutlastAnUpgrade: a gateway of 0.5 and a new gateway each serve an application while the
// nodes are upgraded from 0.5, and leaders of both releases are killed. The producers never retry. No send fails, each
// message is stored once and reaches its listener, and the new gateway has the metrics of the old gateway.
func TestGatewaysOfBothReleasesOutlastAnUpgrade(t *testing.T) {
	nightly(t)
	t.Parallel()
	old, this := releasedBinary(t, fifthRelease), serverBin(t)
	s := startScript(t, old, steadyFlags()...)
	applications := []*gatewayApplication{s.startBehindGateway(old, "old"), s.startBehindGateway(this, "new")}
	killLeader := func() {
		t.Helper()
		leader := s.leader()
		s.cluster("kill", leader)
		for _, a := range applications {
			a.awaitMore(t)
		}
		s.cluster("start", leader)
		s.tool("cluster", "wait")
	}
	killLeader()
	s.roll(this, "2")
	if s.leader() != "2" {
		s.tool("cluster", "transfer", "--to", "n2")
	}
	killLeader()
	s.roll(this, "1", "3")
	s.tool("cluster", "upgrade")
	killLeader()

	surfaces := []surface{{}, {}}
	for i, a := range applications {
		a.load.check(t, s, a.topic, 1)
		a.wantEachMessageOnce(t, s)
		surfaces[i].addMetrics("the gateway", gatewayPage(t, a.gateway, "/metrics"))
		surfaces[i].addJSON("its readiness", []byte(gatewayPage(t, a.gateway, "/health/ready")))
	}
	surfaces[0].keptIn(t, surfaces[1], "the gateway's HTTP port")
}

// gatewayApplication has producers and a consumer, with a gateway and a topic of their own.
type gatewayApplication struct {
	gateway *cluster.Gateway // only for its addresses
	topic   string
	load    *rollingLoad
	box     inbox
}

func (s *scriptCluster) startBehindGateway(bin, name string) *gatewayApplication {
	t := s.t
	host := fmt.Sprintf("127.%d.%d.1", 128+rand.IntN(64), rand.IntN(256))
	a := &gatewayApplication{topic: "behind-" + name}
	a.gateway = &cluster.Gateway{NameServer: host + ":7876", HTTP: host + ":7879"}
	s.tool("topic", "create", a.topic, "--queues", "1")
	process := exec.CommandContext(t.Context(), bin, "gateway", "--listen", a.gateway.NameServer,
		"--name-servers", strings.Join(s.addrs(), ";"), "--client-timeout", attemptTime.String())
	process.Stderr = t.Output()
	if err := process.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = process.Wait() })
	eventually(t, time.Minute, "the gateway is ready", func() bool {
		conn, err := net.Dial("tcp", a.gateway.HTTP)
		if err != nil {
			return false
		}
		conn.Close()
		return strings.Contains(gatewayPage(t, a.gateway, "/health/ready"), `"ok":true`)
	})
	names := []string{a.gateway.NameServer}
	startPush(t, primitive.NewPassthroughResolver(names), a.topic, pushInstance(a.topic), a.topic,
		consumer.MessageSelector{}, a.box.add)
	a.load = startLoad(t, names, a.topic, 1, producer.WithRetry(0))
	a.awaitMore(t)
	return a
}

func (a *gatewayApplication) awaitMore(t *testing.T) {
	t.Helper()
	want := len(a.box.bodies()) + 50
	eventually(t, time.Minute, "further messages of "+a.topic, func() bool { return len(a.box.bodies()) >= want })
}

// wantEachMessageOnce follows the end of the load.
func (a *gatewayApplication) wantEachMessageOnce(t *testing.T, s *scriptCluster) {
	t.Helper()
	stored := map[string]bool{}
	for _, m := range pullAll(t, s.node(1), a.topic, 1)[0] {
		if stored[string(m.Body)] {
			t.Errorf("%s has %s twice", a.topic, m.Body)
		}
		stored[string(m.Body)] = true
	}
	a.box.await(t, slices.Sorted(maps.Keys(stored)))
}
