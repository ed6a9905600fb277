package broker

import (
	"slices"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/membership/clients"
	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// subscriber connects a push consumer of the consumer group g.
func (n *node) subscriber(id, topic, tags string, version int64) *conn {
	return n.member(id, remoting.SubscriptionData{Topic: topic, SubString: tags, SubVersion: version})
}

func (n *node) member(id string, subscription remoting.SubscriptionData) *conn {
	c := n.dial()
	heartbeat := remoting.HeartbeatData{ClientID: id, ConsumerDataSet: []remoting.ConsumerData{{
		GroupName:           "g",
		ConsumeType:         remoting.ConsumePassively,
		MessageModel:        remoting.Clustering,
		SubscriptionDataSet: []remoting.SubscriptionData{subscription},
	}}}
	want(c.t, c.call(remoting.RequestHeartBeat, heartbeat.Encode()), 0)
	return c
}

func TestEachMemberPullsWithItsOwnFilter(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t)
		must(n.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
		n.putTopic("T", 1)
		n.fill(n.dial(), "T", 0, "A", "B", "C")
		gets := func(who string, c *conn, messages int) {
			t.Helper()
			if got := records(t, want(t, c.pull("g", "T", 0, 0, 0, 0), 0).Body); len(got) != messages {
				t.Errorf("%s gets %d messages, want %d", who, len(got), messages)
			}
		}
		wide, narrow := n.subscriber("wide", "T", "A||B", 10), n.subscriber("narrow", "T", "A", 20)
		gets("the older member", wide, 2)
		gets("the newer member", narrow, 1)

		want(t, narrow.call(remoting.RequestUnregisterClient, nil, "clientID", "narrow", "consumerGroup", "g"), 0)
		gets("the member that has stayed", wide, 2)
		want(t, n.dial().pull("g", "T", 0, 0, 0, 0), remoting.ResponseSubscriptionNotExist)

		n.subscriber("elsewhere", "U", "*", 30)
		gets("a member beside a consumer of another topic", wide, 2)
	})
}

func TestNoConsumerGetsTheFilterOfAnotherMember(t *testing.T) {
	for _, other := range []remoting.SubscriptionData{
		{Topic: "T", SubVersion: 20, ExpressionType: "SQL92", SubString: "TAGS = 'A'"},
		{Topic: "T", SubVersion: 20, ExpressionType: "TAG", SubString: "A"},
		{Topic: "T", SubVersion: 20, ExpressionType: "TAG", SubString: "*"},
	} {
		testkit.Bubble(t, func(t *testing.T) {
			n := newNode(t)
			must(n.tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
			n.putTopic("T", 1)
			n.fill(n.dial(), "T", 0, "A", "B", "C")
			n.member("other", other)
			for _, c := range []*conn{n.dial(), n.subscriber("elsewhere", "U", "*", 1)} {
				want(t, c.pull("g", "T", 0, 0, 0, 0), remoting.ResponseSubscriptionNotExist) // of Go's client
				c.OnRequest(func(*remoting.Command) *remoting.Command {
					return &remoting.Command{Body: []byte(`{"subscriptionSet":[` +
						`{"expressionType":"SQL92","subString":"TAGS <> 'A'","subVersion":9,"topic":"T"}]}`)}
				})
				javaGets := func(kind string, messages int) {
					cmd := request(remoting.RequestPullMessage, nil,
						pullFields("g", "T", 0, 0, 0, 0, "subVersion", "9", "expressionType", kind)...)
					cmd.Language = remoting.LanguageJava
					resp, err := c.Invoke(t.Context(), cmd)
					must(err)
					if got := len(records(t, want(t, resp, 0).Body)); got != messages {
						t.Errorf("%s beside %q: %d messages, want %d", kind, other.SubString, got, messages)
					}
				}
				javaGets("TAG", 3) // The client checks tags itself.
				javaGets("SQL92", 2)
			}
		})
	}
}

func TestRequestsKeepAConsumerWhoseHeartbeatsAreStuck(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := popNode(t, 1)
		member := func(id string) *conn { return n.subscriber(id, "T", "*", 1) }
		assigned, idle, pops, pulls := member("assigned"), member("idle"), member("pops"), member("pulls")
		member("silent")
		for range 5 {
			assigned.assignment(remoting.Clustering)
			idle.consumers("g")
			pops.call(remoting.RequestPopMessage, nil, popFields()...)
			pulls.pull("g", "T", 0, 0, 0, 0)
			n.clock.Add(int64(clients.Expiry / 2))
			n.groups.Expire()
		}
		if got := n.groups.Consumers("g"); !slices.Equal(got, []string{"assigned", "idle", "pops", "pulls"}) {
			t.Errorf("the members are %v, want all but the silent member", got)
		}
		n.clock.Add(int64(clients.Expiry + time.Second))
		n.groups.Expire()
		if got := n.groups.Consumers("g"); len(got) > 0 {
			t.Errorf("%v are members although their requests have ended", got)
		}
	})
}
