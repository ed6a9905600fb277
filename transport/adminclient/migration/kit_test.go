package migration_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/membership/clients"
	"raftmq/membership/route"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakerocketmq"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport"
	"raftmq/transport/adminclient"
	"raftmq/transport/adminclient/migration"
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/api"
	"raftmq/transport/broker"
	"raftmq/transport/client"
	"raftmq/transport/clientcall"
	"raftmq/transport/guest"
	"raftmq/transport/leader"
	"raftmq/transport/operator/resources"
	"raftmq/transport/remoting"
)

const (
	here  = "peer-a"
	there = "broker-a"
)

type hostState = fakerocketmq.State

// site is a leader in simulated time, which has registered with a fake RocketMQ of two name servers. RocketMQ has the
// topics "kept" and "clicks", and the offline consumer group "billing" reads clicks.
type site struct {
	*testing.T
	ctx    context.Context
	names  []*fakerocketmq.NameServer
	host   *fakerocketmq.Broker
	raft   *messagingtest.Raft
	guest  *guest.Guest
	admin  *adminclient.Client
	access rocketmq.Access
	// conn is an application's connection to the leader.
	conn *client.Client
}

func withSite(t *testing.T, version int32, test func(s *site)) {
	testkit.Bubble(t, func(t *testing.T) {
		s := &site{T: t, ctx: client.With(t.Context(), client.Options{Dial: testkit.DialContext})}
		for range 2 {
			n := fakerocketmq.NewNameServer(testkit.Listen(t), version)
			t.Cleanup(n.Close)
			s.names = append(s.names, n)
		}
		s.host = s.startHost(there)
		s.startLeader()
		time.Sleep(time.Second)
		test(s)
	})
}

func (s *site) startHost(name string) *fakerocketmq.Broker {
	b := fakerocketmq.NewBroker(testkit.Listen(s), name, s.names...)
	s.Cleanup(b.Close)
	b.Change(func(h *hostState) {
		h.AddTopic("kept")
		h.AddTopic("clicks")
		h.Commit("billing", "clicks", 0)
	})
	return b
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) startLeader() {
	listener := testkit.Listen(s)
	address := listener.Addr().String()
	s.raft = messagingtest.Open(s, messagingtest.Settings(), store.Config{})
	svc := s.raft.Service(func(c *messaging.Config) { c.IsGuest = true })
	s.raft.Lead(1)
	s.must(svc.Commit(s.ctx, command.Raise{Level: command.Newest}))
	tables, registry := s.raft.Tables, clients.NewRegistry(time.Now)
	s.guest = guest.New(guest.Config{
		NameServers: []string{s.names[0].Address(), s.names[1].Address()},
		Options:     client.OptionsOf(s.ctx),
		ClusterName: svc.ClusterName,
		BrokerName:  here,
		Address:     address,
		Tables:      tables,
		Role:        func() (guest.Role, bool) { return guest.Role{Term: 1, HasLeader: true}, true },
		NeverVotes:  func() bool { return false },
		Members:     func() []string { return []string{address} },
		Standby:     func() (route.Broker, bool) { return route.Broker{}, false },
		Logger:      svc.Logger,
	})
	self := func() (string, string) { return messagingtest.Self, address }
	router := leader.New(leader.Config{Raft: s.raft, Leader: self, Stopping: svc.Stopping})
	calls := clientcall.New(clientcall.Config{
		Clients: registry,
		Tables:  tables,
		Leader:  router,
		Nodes:   func() []string { return nil },
		Now:     svc.Now,
		Logger:  svc.Logger,
	})
	b := broker.New(broker.Config{
		Messaging:     svc,
		Tables:        tables,
		Clients:       registry,
		Leader:        router,
		Calls:         calls,
		StandbyInUse:  func() bool { return false },
		LeaderAddress: func() string { return "" },
		Guest:         s.guest,
	})
	server := transport.NewServer(transport.Config{})
	b.Register(server)
	s.serveOperators(server, address,
		resources.Config{Messaging: svc, Tables: tables, Clients: registry, Calls: calls, Guest: s.guest})
	server.Serve(listener)
	var registering sync.WaitGroup
	registering.Go(func() { s.guest.Run(s.ctx) })
	cluster := client.NewCluster([]string{address})
	s.admin = adminclient.New(cluster)
	var err error
	s.conn, err = cluster.Client(s.ctx, address)
	s.must(err)
	s.Cleanup(func() {
		registering.Wait()
		s.must(cluster.Close())
		svc.Close()
		router.Stop()
		b.Close()
		router.Wait()
		s.must(server.Shutdown(context.Background()))
	})
}

func (s *site) serveOperators(server *transport.Server, address string, cfg resources.Config) {
	constant := func(code int32, body string) api.Handler {
		serve := func(context.Context, []byte) ([]byte, error) { return []byte(body), nil }
		return api.Handler{Code: code, Serve: serve}
	}
	handlers := append(resources.New(cfg).Handlers(),
		constant(remoting.RequestGetRouteInfoByTopic,
			`{"brokerDatas":[{"brokerName":"peer-a","brokerAddrs":{"0":"`+address+`"}}]}`),
		constant(remoting.RequestGetBrokerConfig,
			"timerMaxDelaySec=0\nmaxMessageSize=4194304\nmessageDelayLevel="+record.DefaultDelayLevels),
		api.GetStatus.Handler(func(context.Context, api.Empty) (api.NodeStatus, error) {
			return api.NodeStatus{ClusterLevel: int(command.Newest), Registrations: s.guest.Registrations()}, nil
		}),
		api.GetGuest.Handler(func(context.Context, api.Empty) (api.Guest, error) {
			return api.Guest{DirectClients: s.guest.DirectClients()}, nil
		}))
	for _, h := range handlers {
		server.Handle(h.Code, func(r transport.Responder, cmd *remoting.Command) {
			body, err := h.Serve(s.ctx, cmd.Body)
			s.guest.TablesChanged()
			if err != nil {
				r.ReplyError(remoting.ResponseSystemError, err.Error())
				return
			}
			r.Reply(&remoting.Command{Body: body})
		})
	}
}

// ask sends an application's request to the leader.
func (s *site) ask(want, code int32, body []byte, fields ...string) string {
	s.Helper()
	resp, err := s.conn.Invoke(s.ctx, wire.Request(code, body, fields...))
	s.must(err)
	return string(wire.Want(s, resp, want).Body)
}

func (s *site) send(topic string, want int32) {
	s.Helper()
	s.ask(want, remoting.RequestSendMessage, []byte("x"), wire.SendFields(topic, 0, "")...)
}

func (s *site) commit(group, topic, offset string) {
	s.Helper()
	s.ask(0, remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic", topic, "queueId", "0",
		"commitOffset", offset)
}

func (s *site) createHere(topic string) {
	change := api.CatalogChange{Catalog: api.Catalog{Topics: make([]api.CatalogTopic, 1)}}
	change.Topics[0].TopicConfig = messaging.NewTopic(topic, 2)
	s.must(adminclient.Operate(s.ctx, s.admin, here, api.ChangeCatalog, change, nil))
	time.Sleep(time.Second)
}

// subscribe lets the consumer "c1" read clicks on RocketMQ.
func subscribe(h *hostState, group, model string) {
	h.Groups[group] = remoting.SubscriptionGroupConfig{GroupConfig: command.DefaultGroup(group)}
	h.Online[group] = remoting.ConsumerConnections{
		ConnectionSet:     []remoting.Connection{{ClientID: "c1"}},
		MessageModel:      model,
		SubscriptionTable: map[string]remoting.SubscriptionData{"clicks": {Topic: "clicks"}},
	}
}

func (s *site) routeIs(topic, want string) {
	s.Helper()
	for _, n := range s.names {
		if got := n.Route(topic); got != want {
			s.Fatalf("the route of %s is %q, want %q", topic, got, want)
		}
	}
}

func (s *site) says(what any, parts ...string) {
	s.Helper()
	for _, part := range parts {
		if text := fmt.Sprintf("%+v", what); !strings.Contains(text, part) {
			s.Fatalf("%q is missing in %s", part, text)
		}
	}
}

// run is one run of the command.
type run struct {
	*site
	migration *migration.Migration
	moves     []*migration.Topic
	// beat, unless it is nil, is a consumer's heartbeat that reaches the leader before each step.
	beat []byte
}

func (s *site) open() *migration.Migration {
	s.Helper()
	g, err := migration.Open(s.ctx, s.admin, s.access)
	s.must(err)
	s.Cleanup(func() { s.must(g.Close()) })
	return g
}

// plan takes topics and brokers with spaces between them, and the names of flags.
func (s *site) plan(topics, on string, flags ...string) *run {
	s.Helper()
	r := &run{site: s, migration: s.open()}
	var err error
	r.moves, err = r.migration.Plan(s.ctx, strings.Fields(topics), migration.Options{
		On:      strings.Fields(on),
		Pause:   slices.Contains(flags, "pause"),
		Now:     slices.Contains(flags, "now"),
		Abandon: slices.Contains(flags, "abandon"),
		Wait:    5 * time.Minute,
	})
	s.must(err)
	return r
}

// try advances the moves for at most four minutes, and reports whether all have reached a stage.
func (r *run) try(stage migration.Stage) bool {
	isBehind := func(t *migration.Topic) bool { return t.Stage < stage }
	for began := time.Now(); slices.ContainsFunc(r.moves, isBehind); {
		if time.Since(began) > 4*time.Minute {
			return false
		}
		if r.moves[0].WaitsFor != "" || r.moves[0].Err != nil {
			time.Sleep(15 * time.Second)
		}
		if r.beat != nil {
			r.ask(0, remoting.RequestHeartBeat, r.beat)
		}
		r.migration.Advance(r.ctx, r.moves)
	}
	return true
}

func (r *run) reach(stage migration.Stage) *run {
	r.Helper()
	if t := r.moves[0]; !r.try(stage) {
		r.Fatalf("the move stays in stage %d: it waits for %q, and its error is %v", t.Stage, t.WaitsFor, t.Err)
	}
	return r
}

func (r *run) finish() {
	r.Helper()
	r.reach(migration.StageDone)
}

// sticks wants a move that does not end, and says why.
func (r *run) sticks(reason string) *run {
	r.Helper()
	if r.try(migration.StageDone) {
		r.Fatalf("the move has not waited for %q", reason)
	}
	r.says(fmt.Sprint(r.moves[0].WaitsFor, r.moves[0].Err), reason)
	return r
}

func (s *site) list() *migration.List {
	s.Helper()
	list, err := s.open().List(s.ctx, nil)
	s.must(err)
	return list
}
