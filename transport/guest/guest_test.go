package guest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/catalog"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/membership/route"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/hashicorp/go-hclog"
)

// site is a RocketMQ with the topics "kept" and "clicks", and the tables that all nodes of a guest share.
type site struct {
	*testing.T
	names   *fakerocketmq.NameServer
	broker  *fakerocketmq.Broker
	catalog catalog.Catalog
}

func withVersions(t *testing.T, test func(s *site), more ...int32) {
	for _, version := range append(more, remoting.Version4_9_4, remoting.Version5_3_3) {
		t.Run(remoting.VersionName(version), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) { test(newSite(t, version)) })
		})
	}
}

func newSite(t *testing.T, version int32) *site {
	s := &site{T: t, names: fakerocketmq.NewNameServer(testkit.Listen(t), version)}
	s.broker = fakerocketmq.NewBroker(testkit.Listen(t), "broker-a", s.names)
	t.Cleanup(s.names.Close)
	t.Cleanup(s.broker.Close)
	s.addHostTopics("kept", "clicks")
	raft := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
	s.catalog = catalog.Catalog{Tables: raft.Tables, Commit: raft.Service().Commit, Now: time.Now}
	raft.Lead(1)
	s.must(s.catalog.Commit(t.Context(), command.Raise{Level: command.Newest}))
	return s
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) addHostTopics(names ...string) {
	s.broker.Change(func(b *fakerocketmq.State) {
		for _, name := range names {
			b.AddTopic(name)
		}
	})
}

func (s *site) setHostPerm(topic string, perm int32) {
	s.broker.Change(func(b *fakerocketmq.State) {
		t := b.Topics[topic]
		t.Perm = perm
		b.Topics[topic] = t
	})
}

func (s *site) create(topics ...string) {
	for _, name := range topics {
		s.must(s.catalog.PutTopics(s.Context(), catalog.TopicChange{TopicConfig: messaging.NewTopic(name, 4)}))
	}
}

// moveClicks gives the guest a share that the consumer group "moved" reads.
func (s *site) moveClicks(state command.ShareState) {
	change := catalog.ShareChange{State: state, Moved: true, Consumers: make([]catalog.ShareConsumer, 1)}
	change.Topic.TopicConfig = messaging.NewTopic("clicks", 4)
	change.Consumers[0].GroupConfig = command.DefaultGroup("moved")
	s.must(s.catalog.ChangeShare(s.Context(), change, func(int32) int64 { return 0 }))
}

type node struct {
	*Guest
	role atomic.Pointer[Role] // nil while it is not known
	stop func()
}

// start starts a node in term 1. Node 0 leads.
func (s *site) start(number int64, change ...func(*Config)) *node {
	n := &node{}
	n.role.Store(&Role{BrokerID: number, Term: 1, HasLeader: true})
	cfg := Config{
		NameServers: []string{s.names.Address()},
		Options:     client.Options{Dial: testkit.DialContext},
		ClusterName: "PeerCluster",
		BrokerName:  "peer-a",
		Address:     fmt.Sprint("n", number),
		Tables:      s.catalog.Tables,
		Role: func() (Role, bool) {
			role := n.role.Load()
			return *cmp.Or(role, &Role{}), role != nil
		},
		NeverVotes: func() bool { return false },
		Members:    func() []string { return []string{"n0", "n1"} },
		Standby:    func() (route.Broker, bool) { return route.Broker{}, false },
		HasStandby: func(topic string) bool { return topic == "clicks" },
		Logger:     hclog.NewNullLogger(),
	}
	for _, f := range change {
		f(&cfg)
	}
	n.Guest = New(cfg)
	ctx, cancel := context.WithCancel(s.Context())
	var running sync.WaitGroup
	running.Go(func() { n.Run(ctx) })
	n.stop = func() {
		cancel()
		running.Wait()
	}
	s.Cleanup(n.stop)
	return n
}

// routesAre lets the nodes make a check, and compares routes. It takes topics and their routes in turn.
func (s *site) routesAre(pairs ...string) {
	s.Helper()
	time.Sleep(2 * checkEvery)
	for i := 0; i < len(pairs); i += 2 {
		if got := s.names.Route(pairs[i]); got != pairs[i+1] {
			s.Errorf("the route of %s is %q, want %q", pairs[i], got, pairs[i+1])
		}
	}
}

func (s *site) addressesAre(broker, want string) {
	s.Helper()
	time.Sleep(2 * checkEvery)
	if got := fmt.Sprint(s.names.Addresses(broker)); got != want {
		s.Errorf("the addresses of %s are %s, want %s", broker, got, want)
	}
}

// warns wants no warning at all for "".
func (s *site) warns(n *node, text string) {
	s.Helper()
	if got := strings.Join(n.Warnings(), "\n"); !strings.Contains(got, text) || text == "" && got != "" {
		s.Errorf("the warnings are %q, want %q", got, text)
	}
}

func TestJoiningAndLeavingChangeOnlyOwnTopics(t *testing.T) {
	withVersions(t, func(s *site) {
		s.addHostTopics("%RETRY%moved", "%RETRY%other", "%DLQ%other")
		s.create("own", "kept", "%RETRY%moved", "%RETRY%other", "%DLQ%other")
		s.moveClicks(command.ShareClosed)
		n := s.start(0)
		s.routesAre("own", "peer-a=6", "clicks", "broker-a=6 peer-a=4", "%RETRY%moved", "broker-a=6 peer-a=6",
			"PeerCluster_REPLY_TOPIC", "peer-a=6", "kept", "broker-a=6", "%RETRY%other", "broker-a=6",
			"%DLQ%other", "broker-a=6", "TBW102", "broker-a=6", "SELF_TEST_TOPIC", "broker-a=6")
		s.warns(n, "topics of the same names: kept;")
		s.moveClicks(command.ShareOpen)
		s.routesAre("clicks", "broker-a=6 peer-a=6")
		n.stop()
		s.routesAre("own", "", "clicks", "broker-a=6", "kept", "broker-a=6")
	})
}

func TestDeletionLeavesTheHostsShare(t *testing.T) {
	withVersions(t, func(s *site) {
		s.moveClicks(command.ShareOpen)
		s.start(0)
		s.routesAre("clicks", "broker-a=6 peer-a=6")
		s.must(s.catalog.DeleteTopic(s.Context(), "clicks", true))
		want := "broker-a=6"
		if strings.HasSuffix(s.Name(), "4.9.3") {
			want += " peer-a=0"
		}
		s.routesAre("clicks", want)
		s.create("clicks")
		s.routesAre("clicks", want)
	}, remoting.Version4_9_3)
}

func TestTakenNamesAreNeverRegistered(t *testing.T) {
	withVersions(t, func(s *site) {
		for _, names := range [][2]string{
			{"DefaultCluster", "peer-a"}, {"PeerCluster", "broker-a"}, {"DefaultCluster", "broker-a"}, {"kept", "peer-a"},
		} {
			n := s.start(0, func(c *Config) { c.ClusterName, c.BrokerName = names[0], names[1] })
			if err := n.CheckNewNames(s.Context()); !errors.Is(err, ErrNameTaken) {
				s.Errorf("%v before the cluster is formed: %v", names, err)
			}
			time.Sleep(expiryTime + refreshEvery)
			s.warns(n, "is already in use")
			s.names.Restart() // The owner stays away for a while.
			time.Sleep(2 * returnTime)
			n.stop()
			s.broker.Register()
			if count := s.names.Count(remoting.RequestRegisterBroker); count > 0 {
				s.Fatalf("%v has registered %d times", names, count)
			}
		}
	})
}

func TestCopiesAndDistantMembersDoNotRegister(t *testing.T) {
	withVersions(t, func(s *site) {
		s.start(0)
		distant := s.start(1, func(c *Config) { c.NeverVotes = func() bool { return true } })
		s.addressesAre("peer-a", "map[0:n0]")
		clone := s.start(0, func(c *Config) {
			c.Address = "clone"
			c.Members = func() []string { return []string{"clone"} }
		})
		s.addressesAre("peer-a", "map[0:n0]")
		s.warns(clone, "the broker name peer-a is already in use")
		s.warns(distant, "")
	})
}

func TestRestoredCopyDoesNotRegister(t *testing.T) {
	withVersions(t, func(s *site) {
		s.must(s.catalog.Commit(s.Context(), command.NodePut{ID: "original", ClientAddr: "original:9876"}))
		s.must(s.catalog.Tables.Detach("another"))
		n := s.start(0)
		s.addressesAre("peer-a", "map[]")
		s.warns(n, "restored as a copy")
	})
}

func TestRoutesFollowTheLeader(t *testing.T) {
	withVersions(t, func(s *site) {
		s.create("own")
		former, next := s.start(0), s.start(1)
		s.addressesAre("peer-a", "map[0:n0 1:n1]")
		former.role.Store(nil) // It is cut off from its followers.
		next.role.Store(&Role{Term: 2, HasLeader: true})
		for range 10 {
			s.addressesAre("peer-a", "map[0:n1]")
		}
		late := newLink(former.Guest, "").ownEntry(Role{Term: 1}, offer{})
		s.names.Take(late.Request(0, 0))
		s.addressesAre("peer-a", "map[0:n1]")
		former.role.Store(&Role{BrokerID: 2, Term: 2, HasLeader: true})
		s.addressesAre("peer-a", "map[0:n1 2:n0]")
		s.warns(former, "")
		next.stop()
		time.Sleep(refreshEvery)
		s.routesAre("own", "peer-a=6")
		s.warns(former, "lists no leader")
	})
}

func TestRestartedNameServerGetsNoHalfRoute(t *testing.T) {
	withVersions(t, func(s *site) {
		s.create("own", "kept")
		s.moveClicks(command.ShareClosed)
		n := s.start(0)
		s.routesAre("clicks", "broker-a=6 peer-a=4")
		s.names.SetDown(true)
		time.Sleep(2 * checkEvery)
		s.warns(n, s.names.Address()+" fails: "+errClosed.Error())
		if page := string(n.AppendMetrics(nil)); !strings.HasSuffix(page, s.names.Address()+"\"} 1\n") {
			s.Errorf("the metrics are\n%s", page)
		}
		s.names.Restart()
		s.routesAre("clicks", "", "own", "")
		defer fakerocketmq.NewBroker(testkit.Listen(s), "broker-b", s.names).Close()
		s.routesAre("clicks", "", "own", "peer-a=6", "kept", "")
		s.broker.Register()
		s.routesAre("clicks", "broker-a=6 peer-a=4", "kept", "broker-a=6")

		s.names.Restart() // RocketMQ's brokers are gone.
		time.Sleep(returnTime)
		s.routesAre("clicks", "peer-a=4", "own", "peer-a=6", "kept", "")
	})
}

func TestStandbyNameOnlyWithoutAnotherOpenShare(t *testing.T) {
	withVersions(t, func(s *site) {
		s.moveClicks(command.ShareOpen)
		s.start(0)
		name := route.Broker{Name: "peer-a-standby", Cluster: "PeerCluster-standby", Addrs: map[int64]string{0: "s1"}}
		n := s.start(1, func(c *Config) { c.Standby = func() (route.Broker, bool) { return name, true } })
		s.routesAre("clicks", "broker-a=6 peer-a=6")
		s.setHostPerm("clicks", metadata.PermRead)
		time.Sleep(refreshEvery + checkEvery)
		s.routesAre("clicks", "broker-a=4 peer-a-standby=2 peer-a=6")
		s.setHostPerm("clicks", metadata.PermRead|metadata.PermWrite)
		time.Sleep(refreshEvery + checkEvery)
		s.routesAre("clicks", "broker-a=6 peer-a=6")
		n.stop()
		s.addressesAre(name.Name, "map[]")
	})
}

func TestDirectClientsAreNoticed(t *testing.T) {
	withVersions(t, func(s *site) {
		s.create("own")
		s.moveClicks(command.ShareOpen)
		n, host := s.start(0), netip.MustParseAddr("127.0.0.9")
		time.Sleep(checkEvery)
		if n.AdmitDirect("clicks", host) == nil {
			s.Error("a client gets half of a topic")
		}
		s.must(errors.Join(n.AdmitDirect("own", host), n.AdmitDirect("kept", host), n.AdmitDirect("TBW102", host)))
		time.Sleep(2 * checkEvery)
		s.warns(n, "there: clicks from 127.0.0.9, kept from 127.0.0.9;")
		s.setHostPerm("clicks", 0)
		time.Sleep(directLifetime)
		s.must(n.AdmitDirect("clicks", host))
		s.warns(n, "")
	})
}
