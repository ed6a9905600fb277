package broker

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/client"
	"raftmq/transport/clientcall"
	"raftmq/transport/failover"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// standbyNode is a follower with a standby port that passes writes to whichever node link names.
type standbyNode struct {
	*node
	link atomic.Pointer[client.Client]
	addr string
}

func newStandby(t *testing.T, of *node, changes ...func(*testConfig)) *standbyNode {
	t.Helper()
	s := &standbyNode{}
	s.link.Store(of.dial().Client)
	s.node = newNode(t, func(o *nodeOptions) {
		o.follower = true
		o.config = func(c *testConfig) {
			for _, change := range changes {
				change(c)
			}
			c.ForwardStandby = func(cmd *remoting.Command, done func(*remoting.Command, error)) bool {
				to := s.link.Load()
				if to.Err() != nil {
					return false
				}
				to.Go(cmd, done)
				return true
			}
			c.Forward = func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
				return s.link.Load().Invoke(ctx, cmd)
			}
		}
	})
	s.raft.Follow(2, testOther)
	server := transport.NewServer(transport.Config{Logger: testLogger(t)})
	s.broker.RegisterStandby(server)
	s.admin.RegisterStandby(server)
	l := testkit.Listen(t)
	server.Serve(l)
	t.Cleanup(func() { _ = server.Shutdown(context.Background()) })
	s.addr = l.Addr().String()
	return s
}

func (s *standbyNode) dialStandby() *conn {
	s.t.Helper()
	c, err := wire.Dial(context.Background(), s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _ = c.Close() })
	return &conn{Client: c, t: s.t}
}

// TestStandbyAnswers: the standby port answers as the client port does, but has nothing to add where tools ask each
// broker of a route and add up the answers.
func TestStandbyAnswers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		first := newNode(t)
		first.putTopic("T", 4)
		s := newStandby(t, first)
		s.putTopic("T", 4)
		member := s.dial()
		member.beat("c@1", "g", "T")
		want(t, first.dial().send("T", 0, "KEYS\x01k", []byte("x")), 0)
		first.waitReadable("T", 0, 1)

		c := s.dialStandby()
		c.beat("c@2", "g", "T")
		for _, tt := range []struct {
			code   int32
			fields []string
			want   int32
			body   string
		}{
			{remoting.RequestGetTopicStatsInfo, []string{"topic", "T"}, 0,
				string(first.dial().call(remoting.RequestGetTopicStatsInfo, nil, "topic", "T").Body)},
			{remoting.RequestGetConsumeStats, []string{"consumerGroup", "g"}, 0, `{"consumeTps":0.0,"offsetTable":{}}`},
			{remoting.RequestInvokeBrokerToResetOffset,
				[]string{"topic", "T", "group", "g", "timestamp", "0", "isForce", "true"},
				0, `{"offsetTable":{}}`},
			{remoting.RequestQueryConsumeTimeSpan, []string{"topic", "T", "group", "g"}, 0,
				`{"consumeTimeSpanSet":[]}`},
			{remoting.RequestQueryMessage, []string{"topic", "T", "key", "k", "maxNum", "9", "beginTimestamp", "0",
				"endTimestamp", "9999999999999"}, remoting.ResponseQueryNotFound, ""},
			{remoting.RequestGetConsumerListByGroup, []string{"consumerGroup", "g"}, 0, `{"consumerIdList":["c@1"]}`},
			{remoting.RequestPullMessage, pullFields("g", "T", 1, 0, flagCarried, 0), remoting.ResponsePullNotFound,
				""},
			{remoting.RequestGetMaxOffset, []string{"topic", "T", "queueId", "0"}, 0, ""},
			{remoting.RequestSearchOffsetByTimestamp, []string{"topic", "T", "queueId", "0", "timestamp", "1"}, 0, ""},
			{remoting.RequestInvokeBrokerToResetOffset,
				[]string{"topic", "absent", "group", "g", "timestamp", "0", "isForce", "true", "queueId", "1"},
				remoting.ResponseSystemError, ""},
			{remoting.RequestDeleteTopicInBroker, []string{"topic", "T"}, 0, ""},
		} {
			resp := c.call(tt.code, nil, tt.fields...)
			if resp.Code != tt.want || tt.body != "" && string(resp.Body) != tt.body {
				t.Errorf("%s: %d %q %s, want %d %s", remoting.RequestCodeName(tt.code), resp.Code, resp.Remark,
					resp.Body,
					tt.want, tt.body)
			}
		}
	})
}

// TestStandbyTakesWrites: a write reaches whichever node leads, this one too; one that was under way when the leader
// died is sent to the next one, and one that comes while there is none waits.
func TestStandbyTakesWrites(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		first, second := newNode(t), newNode(t)
		first.putTopic("T", 4)
		second.putTopic("T", 4)
		s := newStandby(t, first)
		s.putTopic("T", 4)
		c := s.dialStandby()
		if at := sendResponse(t, want(t, c.send("T", 3, "", []byte("a")), 0)); at.QueueID != 3 || at.QueueOffset != 0 {
			t.Errorf("stored at %+v", at)
		}
		first.raft.Paused.Store(true)
		answers := make(chan *remoting.Command, 2)
		send := func() { answers <- c.send("T", 1, "", []byte("b")) }
		go send()
		eventually(t, "a write is under way", func() bool { return s.broker.standby.Stats().Forwarding > 0 })
		s.raft.Follow(3, "")
		_ = s.link.Load().Close()
		eventually(t, "it waits for the next leader", func() bool { return s.broker.standby.Stats().Waiting == 1 })
		go send()
		eventually(t, "a later one too", func() bool { return s.broker.standby.Stats().Waiting == 2 })
		s.link.Store(second.dial().Client)
		s.raft.Follow(4, testOther)
		for range 2 {
			want(t, <-answers, 0)
		}
		second.waitReadable("T", 1, 2)
		s.raft.Lead(5)
		want(t, c.send("T", 2, "", []byte("c")), 0)
		s.waitReadable("T", 2, 1)
		if n := s.broker.Stats().ForwardedWrites; n != 0 {
			t.Errorf("%d writes of the standby port count as the client port's", n)
		}
	})
}

// TestStandbyWriteOfAnEarlierTermIsStoredOnce: equal sends of one term are two messages. The second also stands for a
// repeat that another leader has stored. The third is its first try, which comes late to a node that leads again.
func TestStandbyWriteOfAnEarlierTermIsStoredOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		n.putTopic("T", 1)
		s := newStandby(t, n)
		s.putTopic("T", 1)
		c := s.dialStandby()
		sendsAt := func(offset int64) {
			t.Helper()
			at := sendResponse(t, want(t, c.send("T", 0, "UNIQ_KEY\x01u", []byte("a")), 0))
			if at.QueueOffset != offset {
				t.Errorf("stored at offset %d, want %d", at.QueueOffset, offset)
			}
		}
		n.raft.Lead(2)
		sendsAt(0)
		sendsAt(1)
		n.raft.Follow(3, testOther)
		n.raft.Lead(4)
		sendsAt(1)
	})
}

// TestStandbyForgetsConnections: nothing of a closed connection stays, neither what its writes have shown nor what a
// heartbeat says that is handled after the end. Otherwise replies would be sent to it, and to no other node.
func TestStandbyForgetsConnections(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		first := newNode(t)
		first.putTopic("T", 1)
		s := newStandby(t, first)
		s.putTopic("T", 1)
		c := s.dialStandby()
		want(t, c.send("T", 0, "REPLY_TO_CLIENT\x01me@1", []byte("a")), 0)
		want(t, c.send("T", 0, "TRAN_MSG\x01true\x02PGROUP\x01pg", []byte("b")), 0)
		c.beat("me@1", "g", "T")
		requester, ok := s.groups.Requester("me@1")
		if !ok || len(s.groups.Producers("pg")) != 1 {
			t.Fatal("the connection was not learned from its writes")
		}
		kept := func() bool {
			_, requests := s.groups.Requester("me@1")
			_, beats := s.broker.standbyClients.Load(requester.Conn.ID())
			return requests || beats || len(s.groups.Producers("pg")) > 0
		}
		_ = c.Close()
		eventually(t, "the connection is forgotten", func() bool { return !kept() })
		late := transport.Responder{Conn: requester.Conn.(clientcall.Remoting).Conn, OneWay: true}
		<-late.Conn.Done()
		s.broker.standbyHeartbeat(late, request(remoting.RequestHeartBeat, heartbeatBody("me@1", "g", "T")))
		if kept() {
			t.Error("a late heartbeat stays")
		}
	})
}

// TestNewLeaderIsAnnounced: after a leader has died consumers are notified, and Go's give up their queues and take them
// back, whichever port they ask; after one that is silent all do; after a planned change they keep them.
func TestNewLeaderIsAnnounced(t *testing.T) {
	for _, tt := range []struct {
		name   string
		answer func(ctx context.Context) error // of the former leader
		gives  []uint8                         // languages whose consumers give up their queues
		keeps  []uint8
	}{
		{"died", func(context.Context) error { return errors.New("connection refused") },
			[]uint8{remoting.LanguageGo}, []uint8{remoting.LanguageJava}},
		{"silent", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() },
			[]uint8{remoting.LanguageGo, remoting.LanguageJava}, nil},
		{"handed over", func(context.Context) error { return nil },
			nil, []uint8{remoting.LanguageGo, remoting.LanguageJava}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				s := newStandby(t, newNode(t), func(c *testConfig) {
					c.Ask = func(ctx context.Context, _ string, _ *remoting.Command) (*remoting.Command, error) {
						return &remoting.Command{}, tt.answer(ctx)
					}
				})
				must2(s.tables.PutNode(command.NodePut{ID: testOther, ClientAddr: "10.0.0.2:10911"}))
				c, standby := s.dial(), s.dialStandby()
				c.beat("me@1", "g", "T")
				standby.beat("me@1", "g", "T")
				s.dial().beat("other@2", "g", "T")
				eventually(t, "the join is announced", func() bool {
					return c.pushed(remoting.RequestNotifyConsumerIDsChanged) > 0
				})
				members := func(c *conn, language uint8) []string {
					ask := request(remoting.RequestGetConsumerListByGroup, nil, "consumerGroup", "g")
					ask.Language = language
					resp, err := c.Invoke(t.Context(), ask)
					if err != nil {
						t.Fatal(err)
					}
					var list remoting.ConsumerList
					if err := list.Decode(want(t, resp, 0).Body); err != nil {
						t.Fatal(err)
					}
					return list.ConsumerIDList
				}
				all := []string{"me@1", "other@2"}
				before := c.pushed(remoting.RequestNotifyConsumerIDsChanged)
				s.raft.Follow(3, "")
				s.raft.Follow(4, "n3")
				if len(tt.gives) > 0 {
					eventually(t, "queues are given up", func() bool {
						return !slices.ContainsFunc(tt.gives, func(language uint8) bool {
							return !slices.Equal(members(c, language), []string{"other@2"}) ||
								!slices.Equal(members(standby, language), []string{"other@2"})
						})
					})
				}
				eventually(t, "the change is announced twice, and the list is whole", func() bool {
					for _, language := range tt.keeps {
						if got := members(c, language); !slices.Equal(got, all) {
							t.Fatalf("the members are %q for language %d", got, language)
						}
					}
					return c.pushed(remoting.RequestNotifyConsumerIDsChanged) > before+1 &&
						slices.Equal(members(c, remoting.LanguageGo), all)
				})
			})
		})
	}
}

// TestAnnouncementEndsWithBroker: a node that stops while it announces a new leader sends no more notifications, and
// does not wait for the rest of the time.
func TestAnnouncementEndsWithBroker(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(o *nodeOptions) {
			o.config = func(c *testConfig) {
				c.Ask = func(ctx context.Context, _ string, _ *remoting.Command) (*remoting.Command, error) {
					<-ctx.Done()
					return nil, ctx.Err()
				}
			}
		})
		c := n.dial()
		n.server.Handle(9999, func(r transport.Responder, _ *remoting.Command) { answer.Success(r) })
		c.beat("me@1", "g", "T")
		must2(n.tables.PutNode(command.NodePut{ID: n.broker.leader.State().LeaderID, ClientAddr: "10.0.0.2:10911"}))
		n.broker.Failover.StateChanged(raftnode.State{LeaderID: testOther})
		synctest.Wait() // The node waits for the former leader's response.
		n.broker.leader.Stop()
		synctest.Wait()
		want(t, c.call(9999, nil), 0) // what was sent before has arrived
		if sent := c.pushed(remoting.RequestNotifyConsumerIDsChanged); sent > 2 {
			t.Errorf("%d notifications, expected one of the join and one of the new leader", sent)
		}
	})
}

// serverSides returns a function that finds the node's end of a connection.
func serverSides(t *testing.T, n *node) func(*conn) *transport.Conn {
	conns := make(chan *transport.Conn, 4)
	n.server.Handle(9999, func(r transport.Responder, _ *remoting.Command) {
		conns <- r.Conn
		answer.Success(r)
	})
	return func(c *conn) *transport.Conn {
		want(t, c.call(9999, nil), 0)
		return <-conns
	}
}

// TestRetryRouteNamesBrokers: a consumer's retry topic has a route without brokers only while its group and the leader
// have been the same for a while, and never for others than its members.
func TestRetryRouteNamesBrokers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		c := n.dial()
		connOf := serverSides(t, n)
		member, tool := connOf(c), connOf(n.dial())
		short := func(c *transport.Conn, language uint8) bool {
			return n.broker.Failover.RetryRouteWithoutBrokers("g", nil, c, language)
		}
		c.beat("me@1", "g", "T")
		if short(member, remoting.LanguageGo) {
			t.Error("without brokers just after a member came")
		}
		n.clock.Add(int64(failover.StableTime + time.Second))
		if short(member, remoting.LanguageJava) {
			t.Error("without brokers although the consumer knows them from no other topic")
		}
		n.putTopic("T", 1)
		if !short(member, remoting.LanguageJava) || !short(tool, remoting.LanguageGo) {
			t.Error("with brokers for a member of a stable group")
		}
		if short(tool, remoting.LanguageJava) || n.broker.Failover.RetryRouteWithoutBrokers("h", nil, member,
			remoting.LanguageGo) {
			t.Error("without brokers for a tool, or another group")
		}
		if with := n.broker.Failover.RouteWithReplicas; !with("T", tool, remoting.LanguageGo) ||
			with("U", tool, remoting.LanguageGo) || with("T", member, remoting.LanguageJava) {
			t.Error("replicas are listed for others than Go's consumers of the topic, or not for those")
		}
		n.raft.Follow(2, testOther)
		if short(member, remoting.LanguageJava) {
			t.Error("without brokers just after a change of leader")
		}
		n.clock.Add(int64(failover.StableTime + time.Second))
		if !short(member, remoting.LanguageJava) {
			t.Error("with brokers long after a change of leader")
		}
	})
}

// A consumer that has released its retry queue can take that queue again only from a route with brokers.
func TestRetryRouteNamesBrokersWhileRetriesWait(t *testing.T) {
	n := newNode(t)
	c := n.dial()
	member := serverSides(t, n)(c)
	c.beat("me@1", "g", "T")
	n.putTopic("T", 1)
	n.putTopic("%RETRY%g", 2)
	n.clock.Add(int64(failover.StableTime + time.Second))
	withoutBrokers := func() bool {
		return n.broker.Failover.RetryRouteWithoutBrokers("g", nil, member, remoting.LanguageGo)
	}

	n.fill(c, "%RETRY%g", 1, "")
	if !withoutBrokers() {
		t.Error("with brokers although the retry has just become due")
	}
	n.clock.Add(int64(failover.RebalanceTime + time.Second))
	if withoutBrokers() {
		t.Error("without brokers although no member consumes the retry")
	}
	c.commitOffset(t, "g", "%RETRY%g", 1, 1)
	eventually(t, "a route without brokers after the retry is consumed", withoutBrokers)
}

// TestStandbyWithoutLeader: without a leader a write ends in time for the client's next attempt.
func TestStandbyWithoutLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		if standbyHold >= 3*time.Second || standbyHold < leader.Patience {
			t.Errorf("a write waits %v; clients wait 3 s, and elections take up to 2", standbyHold)
		}
		s := newStandby(t, newNode(t))
		s.raft.Follow(3, "")
		want(t, s.dialStandby().send("T", 0, "", []byte("x")), remoting.ResponseServiceNotAvailable)
	})
}

// TestRetryRouteOfSeveralShares: a consumer first gets the time to take the queues of each new share.
func TestRetryRouteOfSeveralShares(t *testing.T) {
	n := newNode(t)
	c := n.dial()
	connOf := serverSides(t, n)
	member := connOf(c)
	c.beat("me@1", "g", "T")
	n.putTopic("T", 1)
	n.clock.Add(int64(failover.StableTime + time.Second))
	own := n.svc.BrokerName
	n.addBrokerGroups("T")
	for _, shares := range [][]string{{own}, {own, "z"}, {own, "y"}} {
		first := n.broker.Failover.RetryRouteWithoutBrokers("g", shares, member, remoting.LanguageJava)
		n.clock.Add(int64(failover.RebalanceTime + time.Second))
		later := n.broker.Failover.RetryRouteWithoutBrokers("g", shares, member, remoting.LanguageJava)
		if knowsAll := !slices.Contains(shares, "y"); first || later != knowsAll {
			t.Errorf("a retry topic in %v is without brokers at first: %v, and later: %v", shares, first, later)
		}
	}

	shares := []string{own, "z"}
	withoutBrokers := func() bool {
		return n.broker.Failover.RetryRouteWithoutBrokers("g", shares, member, remoting.LanguageJava)
	}
	withoutBrokers()
	n.broker.Failover.OtherLeaderChanged()
	n.clock.Add(int64(failover.RebalanceTime + time.Second))
	if withoutBrokers() {
		t.Error("without brokers at the first query after a leader change in another broker group")
	}
}

func must2[T any](_ T, err error) { must(err) }

// TestReplicaLost: consumers that are sent to replicas are notified when one has died, others need not care.
func TestReplicaLost(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, slaveRead := range []bool{true, false} {
			n := newNode(t, func(o *nodeOptions) { o.config = func(c *testConfig) { c.SlaveReadEnable = slaveRead } })
			c := n.dial()
			c.beat("me@1", "g", "T")
			eventually(t, "the join is announced", func() bool {
				return c.pushed(remoting.RequestNotifyConsumerIDsChanged) == 1
			})
			n.clock.Add(int64(failover.StableTime + time.Second))
			stable := n.broker.Failover.IsStable("g")
			n.broker.Failover.ReplicaLost()
			if still := n.broker.Failover.IsStable("g"); !stable || still == slaveRead {
				t.Errorf("slaveReadEnable %v: the group is stable: before %v, after %v", slaveRead, stable, still)
			}
			if slaveRead {
				eventually(t, "it is notified", func() bool {
					return c.pushed(remoting.RequestNotifyConsumerIDsChanged) > 1
				})
			}
		}
	})
}
