package e2e

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"github.com/apache/rocketmq-client-go/v2/primitive"
)

func (u *grpcUser) quota() api.QuotaUse {
	u.t.Helper()
	var list []api.QuotaUse
	if out := u.raftmq("quota", "list", "--json"); json.Unmarshal([]byte(out), &list) != nil || len(list) != 1 {
		u.t.Fatalf("the quotas are %s", out)
	}
	return list[0]
}

// One quota refuses Apache's clients of both protocols, at each port, and at each node that comes to lead.
func TestQuotas(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags(catchUpFlags("--forward-writes", "--standby-names")...)})
	serving(t, c)
	createTopic(t, c, "filler", 2)
	u := newGRPCUser(t, c.Nodes()...).withTopic("--queues", "2")
	viaFollower := newGRPCUser(t, followerOf(t, c))
	overGRPC, overRemoting := viaFollower.producer(), newProducer(t, c)
	body := strings.Repeat("x", 4000) // too small to be compressed
	senders := map[string]func() error{
		"gRPC": func() error {
			_, err := overGRPC.Send(t.Context(), u.message(body))
			return err
		},
		"remoting": func() error {
			_, err := overRemoting.SendSync(t.Context(), primitive.NewMessage(u.name, []byte(body)))
			return err
		},
	}
	name := u.name[:4] + "*"
	u.raftmq("quota", "set", name, "--max-send-rate", "20KiB")
	aboveTheRate(t, u, senders)

	u.raftmq("quota", "set", name, "--max-send-rate", "0", "--max-stored", fmt.Sprint(u.quota().Stored+50<<10))
	invoke(t, dial(t, serving(t, c).Addrs.Client), sendRequest(u.name, 0, body, "TIMER_DELAY_SEC\x013600"))
	refused := "quota " + name + " is used up"
	fillQuota(t, u, senders["remoting"], len(body), refused)
	for protocol, send := range senders {
		if err := send(); err == nil || !strings.Contains(err.Error(), refused) {
			t.Errorf("%s at the limit: %v", protocol, err)
		}
	}
	u.receive(u.simpleConsumer())
	eventually(t, time.Minute, "the status names the quota", func() bool {
		return strings.Contains(u.raftmq("cluster", "status"), "quota "+name+" is refusing: max-stored")
	})
	stored := u.quota().Stored
	if out := u.raftmq("topic", "list"); !strings.Contains(out, api.FormatBytes(stored)) {
		t.Errorf("the quota has %d bytes, but:\n%s", stored, out)
	}
	holds := func(n *cluster.Node) {
		t.Helper()
		if got := u.quota().Stored; got != stored {
			t.Errorf("%s counts %d bytes, not %d", n.ID, got, stored)
		}
		for _, addr := range append(portsOf(t, n), portsOf(t, followerOf(t, c))...) {
			resp, err := dial(t, addr).Invoke(withTimeout(t, time.Minute), sendRequest(u.name, 0, body, ""))
			if err != nil || resp.Code != remoting.ResponseNoPermission || !strings.Contains(resp.Remark, refused) {
				t.Errorf("%s answers %+v: %v", addr, resp, err)
			}
		}
	}
	old := serving(t, c)
	holds(old)
	if err := old.Kill(); err != nil {
		t.Fatal(err)
	}
	holds(serving(t, c))
	refillAndLead(t, c, old)
	holds(old)
	if u.raftmq("topic", "delete", u.name); u.quota().Stored != stored {
		t.Errorf("a deleted topic hides its bytes: %+v", u.quota())
	}
}

func TestANewLeaderCountsTheLastSendsOfItsPredecessor(t *testing.T) {
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags()})
	serving(t, c)
	u := newGRPCUser(t, c.Nodes()...).withTopic("--queues", "1")
	body := strings.Repeat("x", 4000)
	sendToLeader := func() int32 {
		conn := dial(t, serving(t, c).Addrs.Client)
		resp, err := conn.Invoke(withTimeout(t, time.Minute), sendRequest(u.name, 0, body, ""))
		if err != nil {
			t.Fatal(err)
		}
		return resp.Code
	}
	for messages := 1; messages <= 3; messages++ { // A follower's periodic measurement can hide the bug in one round.
		u.raftmq("quota", "set", u.name, "--max-stored", fmt.Sprint(messages*5000))
		if code := sendToLeader(); code != remoting.ResponseSuccess {
			t.Fatalf("message %d fits, but gets the code %d", messages, code)
		}
		u.raftmq("cluster", "transfer")
		if code := sendToLeader(); code != remoting.ResponseNoPermission {
			t.Fatalf("the quota is full with %d messages, but the new leader responds with the code %d", messages, code)
		}
	}
}

// fillQuota sends until the first refusal, and checks that the quota then has no room for another message.
func fillQuota(t *testing.T, u *grpcUser, send func() error, bodySize int, refused string) {
	t.Helper()
	const headerAndProperties = 500 // at most
	var err error
	for most := u.quota().MaxStored / int64(bodySize); err == nil && most >= 0; most-- {
		err = send()
	}
	if err == nil || !strings.Contains(err.Error(), refused) {
		t.Fatalf("the last send that fills the quota: %v", err)
	}
	q := u.quota()
	if room := q.MaxStored - q.Stored; room < 0 || room >= int64(bodySize+headerAndProperties) {
		t.Fatalf("the quota refuses sends with %d bytes of room: %+v", room, q)
	}
}

// portsOf returns a node's client port, its standby port, and the VIP channel that is opened together with the latter.
func portsOf(t *testing.T, n *cluster.Node) []string {
	var standby netip.AddrPort
	eventually(t, time.Minute, "the standby port is open", func() bool {
		st, err := n.Status(t.Context())
		if err == nil {
			standby, _ = netip.ParseAddrPort(st.Standby.Address)
		}
		return standby.IsValid()
	})
	return []string{n.Addrs.Client, standby.String(), netip.AddrPortFrom(standby.Addr(), standby.Port()-2).String()}
}

// aboveTheRate sends from many threads until each protocol was refused.
func aboveTheRate(t *testing.T, u *grpcUser, senders map[string]func() error) {
	began, ctx := time.Now(), withTimeout(t, time.Minute)
	var wg sync.WaitGroup
	for protocol, send := range senders {
		refusals := make(chan error, 16)
		for range cap(refusals) {
			wg.Go(func() {
				for len(refusals) == 0 && ctx.Err() == nil {
					if err := send(); err != nil {
						refusals <- err
					}
				}
			})
		}
		wg.Wait()
		code := map[string]string{"gRPC": "TOO_MANY_REQUESTS", "remoting": "CODE: 2,"}[protocol]
		close(refusals)
		if err := fmt.Sprint(<-refusals); !strings.Contains(err, code) || !strings.Contains(err, "--max-send-rate") {
			t.Errorf("%s above the rate: %s", protocol, err)
		}
	}
	if q := u.quota(); q.Slowed == 0 || float64(q.Stored) > (time.Since(began).Seconds()+1.2)*float64(q.MaxSendRate) {
		t.Errorf("after %v: %+v", time.Since(began), q)
	}
}

// refillAndLead starts a stopped node without its data, so that it is filled from a snapshot, and makes it the leader.
func refillAndLead(t *testing.T, c *cluster.Cluster, n *cluster.Node) {
	fill(t, c, "filler", 4<<20)
	compact(t, c)
	if err := n.Wipe(); err != nil {
		t.Fatal(err)
	}
	if err := n.Start(); err != nil {
		t.Fatal(err)
	}
	waitCaughtUp(t, c, n, 2*time.Minute)
	eventually(t, 2*time.Minute, "the new node leads", func() bool {
		_ = serving(t, c).Admin(withTimeout(t, time.Minute), api.TransferLeadership.Code,
			api.TransferRequest{To: n.ID}, nil)
		return serving(t, c) == n
	})
}
