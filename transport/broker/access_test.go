package broker

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

func testClusterKey() *auth.ClusterKey {
	key, err := auth.NewClusterKey(bytes.Repeat([]byte{7}, auth.KeySize))
	must(err)
	return key
}

func secretOf(user string) string {
	if user == auth.NodeUser {
		return testClusterKey().NodeSecret()
	}
	return "secret of " + user
}

func (n *node) controlAccess() *auth.Access {
	a, err := auth.New(auth.Config{
		Mode:        auth.Enforcing,
		Key:         testClusterKey(),
		Tables:      n.tables,
		ClusterName: testCluster,
		CaughtUp:    func() bool { return !n.catchesUp.Load() },
	})
	must(err)
	return a
}

// putUser makes a user who may publish to some topics.
func (n *node) putUser(name string, topics ...string) {
	must(n.tables.PutUser(command.UserPut{
		User:   command.User{Name: name, Secret: testClusterKey().Seal(name, secretOf(name))},
		Create: true,
	}))
	n.permit(name, topics...)
}

func (n *node) permit(name string, topics ...string) {
	put := command.PermissionsPut{User: name}
	for _, topic := range topics {
		put.Permissions = append(put.Permissions, command.Permission{
			Resource: "Topic:" + topic,
			Actions:  []string{"Pub"},
			Decision: command.DecisionAllow,
		})
	}
	must(n.tables.PutPermissions(put))
}

// TestChecksStayWithPublishers: a half message goes only to producers whose user may publish to its topic, whatever
// group others claim, on whichever node.
func TestChecksStayWithPublishers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, nodes := newNetOf(t, true, "a", "b", "c")
		leader := nodes[0]
		for _, n := range nodes {
			n.putTopic("S", 1)
			n.putUser("shop", "T")
			n.putUser("spy", "S")
		}
		sends := leader.dialAs("shop")
		sends.half("T", 1, "", "secret")
		leader.stored(record.HalfTopic, 0, 0)
		check := func() bool {
			var res store.GetResult
			defer res.Release()
			leader.store.Get(&store.GetRequest{Topic: []byte(record.HalfTopic), MaxMsgs: 1}, &res)
			return leader.broker.calls.CheckTransaction(res.Buffers[0], 1)
		}
		beat := []byte(`{"clientID":"x","producerDataSet":[{"groupName":"pg"}]}`)
		var spies []*conn
		for _, n := range nodes[:2] {
			byHeartbeat, byMessage := n.dialAs("spy"), n.dialAs("spy")
			want(t, byHeartbeat.call(remoting.RequestHeartBeat, beat), 0)
			byMessage.half("S", 0, "", "x")
			spies = append(spies, byHeartbeat, byMessage)
		}
		asked := func(c *conn, times int) {
			t.Helper()
			eventually(t, "the producer is asked", func() bool {
				return c.pushed(remoting.RequestCheckTransactionState) == times
			})
		}
		for i := range 8 {
			if !check() {
				t.Fatal("no producer was asked")
			}
			asked(sends, i+1)
		}
		_ = sends.Close()
		eventually(t, "the sender is gone", func() bool { return len(leader.groups.Producers("pg")) == 2 })
		if check() {
			t.Error("a producer was asked that may not publish to the topic")
		}
		leader.clock.Store(int64(locatedTime))
		there := nodes[2].dialAs("shop")
		want(t, there.call(remoting.RequestHeartBeat, beat), 0)
		if !check() {
			t.Error("the producer on another node was not asked")
		}
		asked(there, 1)
		must(nodes[2].tables.DeletePermissions(command.PermissionsDelete{User: "shop", Resource: "Topic:T"}))
		if check() {
			t.Error("a producer was asked whose user may no longer publish to the topic")
		}
		for _, spy := range spies {
			want(t, spy.send("S", 0, "", []byte("x")), 0) // what was sent to it before has come
			if spy.pushed(remoting.RequestCheckTransactionState) != 0 {
				t.Error("another user got the half message")
			}
		}
	})
}

// TestRepliesStayWithTheirUser: a client id that a user has connected gives another user no replies, and no request is
// accepted whose reply another user would get.
func TestRepliesStayWithTheirUser(t *testing.T) {
	n := newNode(t, func(o *nodeOptions) { o.access = true })
	n.putTopic("T", 1)
	for _, name := range []string{"shop", "spy", "replier"} {
		n.putUser(name, "T", replyTopic)
	}
	beat := []byte(`{"clientID":"a@1","producerDataSet":[{"groupName":"pg"}]}`)
	ask := func(c *conn, code int32) {
		t.Helper()
		want(t, c.send("T", 0, "REPLY_TO_CLIENT\x01a@1\x02CORRELATION_ID\x01c-1", []byte("question")), code)
	}
	shop, spy, replier := n.dialAs("shop"), n.dialAs("spy"), n.dialAs("replier")
	shop.OnRequest(func(cmd *remoting.Command) *remoting.Command { return &remoting.Command{} })
	ask(shop, 0)
	want(t, spy.call(remoting.RequestHeartBeat, beat), 0)
	ask(spy, remoting.ResponseNoPermission)
	want(t, replier.reply("a@1"+userTagPrefix+userTag("shop"), "secret"), 0) // only shop answers
	if spy.pushed(remoting.RequestPushReplyMessageToClient) != 0 {
		t.Error("another user got the reply")
	}
	_ = shop.Close()
	eventually(t, "the client is gone", func() bool { _, ok := n.groups.Requester("a@1"); return !ok })
	want(t, spy.call(remoting.RequestHeartBeat, beat), 0)
	ask(n.dialAs("shop"), remoting.ResponseNoPermission)
}

// grant gives a user one permission.
func (n *node) grant(name, resource, decision string, actions ...string) {
	must(n.tables.PutPermissions(command.PermissionsPut{
		User:        name,
		Permissions: []command.Permission{{Resource: resource, Actions: actions, Decision: decision}},
	}))
}

func replaceSecret(t *metadata.Tables, name string) error {
	return t.PutUser(command.UserPut{User: command.User{Name: name, Secret: testClusterKey().Seal(name, "another")}})
}

// putConsumer makes a user who may consume topic T in group g.
func (n *node) putConsumer(name string) {
	n.putUser(name)
	n.grant(name, "Topic:T", command.DecisionAllow, "Sub")
	n.grant(name, "Group:g", command.DecisionAllow, "Sub")
}

func (c *conn) joinAs(id string) {
	c.t.Helper()
	want(c.t, c.call(remoting.RequestHeartBeat, (&remoting.HeartbeatData{
		ClientID: id,
		ConsumerDataSet: []remoting.ConsumerData{{
			GroupName:           "g",
			SubscriptionDataSet: []remoting.SubscriptionData{{Topic: "T", SubString: "*"}},
		}},
	}).Encode()), 0)
}

// TestSignaturesOfAnswers: the Go client signs its answers, and whoever asks about it must not get that signature.
func TestSignaturesOfAnswers(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		_, nodes := newNetOf(t, true, "a", "b")
		for _, n := range nodes {
			n.putConsumer("app")
			n.putUser("viewer")
			n.grant("viewer", "Group:g", command.DecisionAllow, "Get")
		}
		app := nodes[0].dialAs("app")
		app.OnRequest(func(*remoting.Command) *remoting.Command {
			return request(0, []byte("{}"), "AccessKey", "app", "Signature", "s", "SecurityToken", "t", "own", "kept")
		})
		app.joinAs("c1")
		for _, n := range nodes {
			resp := want(t, n.dialAs("viewer").call(remoting.RequestGetConsumerRunningInfo, nil, "consumerGroup", "g",
				"clientId", "c1"), 0)
			if len(resp.Ext) != 1 || resp.GetString("own") != "kept" {
				t.Errorf("the answer has the fields %q", resp.Ext)
			}
		}
	})
}

// TestRevoking: a parked pull delivers nothing and a consumer leaves its group, however its right was taken away.
func TestRevoking(t *testing.T) {
	for what, revoke := range map[string]func(*metadata.Tables) error{
		"user deleted": func(t *metadata.Tables) error { return t.DeleteUser(command.UserDelete{Name: "app"}) },
		"user disabled": func(t *metadata.Tables) error {
			return t.PutUser(command.UserPut{User: command.User{Name: "app", Status: command.UserDisabled}})
		},
		"new secret": func(t *metadata.Tables) error {
			return replaceSecret(t, "app")
		},
		"topic taken": func(t *metadata.Tables) error {
			return t.DeletePermissions(command.PermissionsDelete{User: "app", Resource: "Topic:T"})
		},
		"group taken": func(t *metadata.Tables) error {
			return t.DeletePermissions(command.PermissionsDelete{User: "app", Resource: "Group:g"})
		},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			testkit.Bubble(t, func(t *testing.T) {
				n := newNode(t, func(o *nodeOptions) { o.access = true })
				n.putTopic("T", 1)
				n.putUser("shop", "T")
				pulled := map[string]chan *remoting.Command{}
				for _, name := range []string{"app", "stays"} {
					n.putConsumer(name)
					c, answer := n.dialAs(name), make(chan *remoting.Command, 1)
					c.joinAs(name)
					pulled[name] = answer
					go func() {
						resp, _ := c.Invoke(t.Context(), request(remoting.RequestPullMessage, nil,
							pullFields("g", "T", 0, 0, flagPark, waitLong)...))
						answer <- resp // nil if the connection was closed
					}()
				}
				eventually(t, "both pulls are parked", func() bool { return n.broker.Stats().ParkedPulls == 2 })
				must(revoke(n.tables))
				want(t, n.dialAs("shop").send("T", 0, "", []byte("new")), 0)
				if resp := <-pulled["app"]; resp != nil {
					want(t, resp, remoting.ResponseNoPermission)
				}
				want(t, <-pulled["stays"], 0)
				eventually(t, "only the other consumer is a member", func() bool {
					return slices.Equal(n.groups.Consumers("g"), []string{"stays"})
				})
			})
		})
	}
}

// TestOldSecretGetsNothing: a producer whose secret was replaced gets no transaction check and no reply.
func TestOldSecretGetsNothing(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(o *nodeOptions) { o.access = true })
		n.putTopic("T", 1)
		n.putUser("shop", "T")
		n.putUser("replier", replyTopic)
		shop, replier := n.dialAs("shop"), n.dialAs("replier")
		shop.half("T", 0, "", "secret")
		want(t, shop.send("T", 0, "REPLY_TO_CLIENT\x01a@1", []byte("question")), 0)
		want(t, replier.reply("a@1", "without the tag of a request"), remoting.ResponseSystemError)
		n.stored(record.HalfTopic, 0, 0)
		must(replaceSecret(n.tables, "shop"))
		var res store.GetResult
		defer res.Release()
		n.store.Get(&store.GetRequest{Topic: []byte(record.HalfTopic), MaxMsgs: 1}, &res)
		if n.broker.calls.CheckTransaction(res.Buffers[0], 1) {
			t.Error("a connection with the old secret was asked")
		}
		want(t, replier.reply("a@1"+userTagPrefix+userTag("shop"), "late"), remoting.ResponseSystemError)
		eventually(t, "the connection is closed", func() bool { return shop.Err() != nil })
		if shop.pushed(remoting.RequestPushReplyMessageToClient) != 0 {
			t.Error("a reply was delivered")
		}
	})
}

// TestCopiesAreWithheld: a pull of a retry topic stops before a message of a denied topic and skips nothing, and a
// search leaves it out.
func TestCopiesAreWithheld(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(o *nodeOptions) {
			o.access = true
			o.store.MessageIndexEnable, o.store.MaxHashSlotNum, o.store.MaxIndexNum = true, 64, 256
		})
		n.putConsumer("app")
		n.grant("app", "Topic:hr-*", command.DecisionAllow, "Sub")
		app := n.dialAs("app")
		for _, first := range []string{"T", "T", "hr-pay", "T"} {
			want(t, app.send("%RETRY%g", 0, "KEYS\x01k\x02RETRY_TOPIC\x01"+first, []byte(first)), 0)
		}
		n.grant("app", "Topic:hr-*", command.DecisionDeny, "All")
		n.waitReadable("%RETRY%g", 0, 4)
		pull := func(offset int64) *remoting.Command {
			return app.call(remoting.RequestPullMessage, nil, pullFields("g", "%RETRY%g", 0, offset, flagCarried, 0)...)
		}
		if resp := want(t, pull(0), 0); len(records(t, resp.Body)) != 2 || resp.GetString("nextBeginOffset") != "2" {
			t.Errorf("%d messages, fields %q", len(records(t, resp.Body)), resp.Ext)
		}
		if resp := want(t, pull(2), remoting.ResponseNoPermission); strings.Contains(resp.Remark, "hr-pay") {
			t.Errorf("the refusal names the topic: %s", resp.Remark)
		}
		want(t, pull(3), 0)
		found := want(t, app.call(remoting.RequestQueryMessage, nil, "topic", "%RETRY%g", "key", "k", "maxNum", "32",
			"beginTimestamp", "0", "endTimestamp", "9000000000000"), 0)
		if len(records(t, found.Body)) != 3 || bytes.Contains(found.Body, []byte("hr-pay")) {
			t.Errorf("the search found %q", found.Body)
		}
	})
}

// TestCollidingNames: group shop_eu in topic orders and group shop_eu_orders have the same retry topic.
func TestCollidingNames(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(o *nodeOptions) {
			o.access = true
			o.store.MessageIndexEnable, o.store.MaxHashSlotNum, o.store.MaxIndexNum = true, 64, 256
		})
		must(n.tables.RaiseLevel(command.Raise{Level: command.LevelAccounted}))
		const shared = "%RETRY%shop_eu_orders"
		for user, resources := range map[string][]string{
			"alice": {"Topic:orders", "Group:shop_eu"},
			"bob":   {"Topic:eu_*", "Group:shop", "Group:shop_eu_orders"},
		} {
			n.putConsumer(user)
			for _, resource := range resources {
				n.grant(user, resource, command.DecisionAllow, "All")
			}
		}
		alice, bob := n.dialAs("alice"), n.dialAs("bob")
		want(t, alice.send("orders", 0, "KEYS\x01k", []byte("of alice")), 0)
		n.waitReadable("orders", 0, 1)
		want(t, alice.call(remoting.RequestPopMessage, nil, "consumerGroup", "shop_eu", "topic", "orders", "queueId",
			"-1",
			"maxMsgNums", "1", "invisibleTime", "1", "pollTime", "0", "bornTime", "0", "initMode", "0"), 0)
		n.waitReadable(shared, 0, 1)
		want(t, bob.send(shared, 0, "KEYS\x01k\x02RETRY_TOPIC\x01eu_orders\x021ST_POP_TIME\x011", []byte("of bob")), 0)
		n.waitReadable(shared, 0, 2)

		for _, topic := range []string{shared, "%DLQ%shop"} {
			for _, props := range []string{"RETRY_TOPIC\x01orders", "DLQ_ORIGIN_TOPIC\x01orders",
				"RETRY_TOPIC\x01%DLQ%shop\x02" + record.PropertyFirstTopic + "\x01orders"} {
				want(t, bob.send(topic, 0, props, []byte("forged")), remoting.ResponseNoPermission)
			}
		}
		search := []string{"topic", shared, "key", "k", "maxNum", "32", "beginTimestamp", "0", "endTimestamp",
			"9000000000000"}
		pull := pullFields("TOOLS_CONSUMER", shared, 0, 0, flagCarried, 0)
		for name, other := range map[string]string{"alice": "bob", "bob": "alice"} {
			for code, fields := range map[int32][]string{
				remoting.RequestQueryMessage: search, remoting.RequestPullMessage: pull,
			} {
				got := want(t, n.dialAs(name).call(code, nil, fields...), 0).Body
				if len(records(t, got)) != 1 || !bytes.Contains(got, []byte("of "+name)) {
					t.Fatalf("%s gets %q for request %d", name, got, code)
				}
				at := strconv.FormatInt(record.View(got).PhyOffset(), 10)
				want(t, n.dialAs(other).call(remoting.RequestViewMessageByID, nil, "offset", at),
					remoting.ResponseNoPermission)
				n.catchesUp.Store(true) // The permission may be in an entry that the node has not applied.
				want(t, n.dialAs(other).call(remoting.RequestViewMessageByID, nil, "offset", at),
					remoting.ResponseServiceNotAvailable)
				n.catchesUp.Store(false)
				want(t, n.dialAs(other).call(remoting.RequestConsumerSendMsgBack, nil, "offset", at, "group", "g",
					"delayLevel", "0"), remoting.ResponseNoPermission)
			}
		}
		want(t, bob.call(remoting.RequestDeleteTopicInBroker, nil, "topic", shared, remoting.WholeTopicField, "true"),
			remoting.ResponseNoPermission)
	})
}
