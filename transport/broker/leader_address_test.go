package broker

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/clientcall"
	"raftmq/transport/failover"
	"raftmq/transport/remoting"
)

// behindProxy returns a node with a leader address that has just taken over from another node.
func behindProxy(t *testing.T) (n *node, formerIsSilent *atomic.Bool) {
	formerIsSilent = new(atomic.Bool)
	formerIsSilent.Store(true)
	n = newNode(t, func(o *nodeOptions) {
		o.config = func(c *testConfig) {
			c.LeaderAddress = func() string { return "192.0.2.1:9876" }
			c.Ask = func(ctx context.Context, _ string, _ *remoting.Command) (*remoting.Command, error) {
				if formerIsSilent.Load() {
					<-ctx.Done()
				}
				return &remoting.Command{}, ctx.Err()
			}
		}
	})
	must(n.svc.Commit(t.Context(), command.NodePut{ID: testOther, ClientAddr: "192.0.2.2:9876"}))
	n.putTopic("T", 1)
	n.raft.Follow(2, testOther)
	n.raft.Lead(3)
	return n, formerIsSilent
}

func (c *conn) invokeAs(language uint8, version int32, cmd *remoting.Command) *remoting.Command {
	cmd.Language, cmd.Version = language, version
	resp, err := c.Invoke(c.t.Context(), cmd)
	must(err)
	return resp
}

// The consumer's connection through the proxy is new, and has had no heartbeat.
func TestConsumersBehindAProxyReleaseTheirQueuesOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := behindProxy(t)
		n.consumer("me@1", "g", "T", nil)
		for _, client := range []struct {
			language uint8
			version  int32
			after    time.Duration
			releases bool
		}{
			{remoting.LanguageGo, remoting.Version4_5_2, 0, true},
			{remoting.LanguageJava, remoting.Version4_9_4, 0, true},
			{remoting.LanguageJava, remoting.Version5_1_3, 0, false},
			{remoting.LanguageGo, remoting.Version4_5_2, failover.StableTime, false},
		} {
			time.Sleep(client.after)
			c := n.dial()
			var released []bool
			for range 3 {
				ask := request(remoting.RequestGetConsumerListByGroup, nil, "consumerGroup", "g")
				list := string(c.invokeAs(client.language, client.version, ask).Body)
				released = append(released, !strings.Contains(list, "me@1"))
				time.Sleep(failover.ReleaseTime * 2 / 3)
			}
			notified := c.pushed(remoting.RequestNotifyConsumerIDsChanged) > 0
			if !slices.Equal(released, []bool{client.releases, client.releases, false}) || notified != client.releases {
				t.Errorf("%+v: released %v, notified %v", client, released, notified)
			}
		}
		member := n.groups.Members("g")[0].Conn.(clientcall.Remoting).Conn
		if n.broker.Failover.RetryRouteWithoutBrokers("g", nil, member, remoting.LanguageGo) {
			t.Error("the route of the retry topic names no broker")
		}
	})
}

func TestSilentFormerLeader(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, formerIsSilent := behindProxy(t)
		for _, silent := range []bool{true, false} {
			formerIsSilent.Store(silent)
			time.Sleep(2 * time.Second)
			if n.broker.Failover.Silent(testOther) != silent {
				t.Errorf("Silent is not %v", silent)
			}
		}
	})
}

func TestUnknownConsumerBehindAProxyIsAskedForItsSubscriptions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, _ := behindProxy(t)
		c := n.dial()
		want(t, c.send("T", 0, "TAGS\x01a", []byte("unwanted")), 0)
		want(t, c.send("T", 0, "TAGS\x01b", []byte("wanted")), 0)
		n.waitReadable("T", 0, 2)
		c.OnRequest(func(*remoting.Command) *remoting.Command {
			const info = `{"subscriptionSet":[{"expressionType":"TAG","subString":"b","subVersion":9,"topic":"T"}]}`
			return &remoting.Command{Body: []byte(info)}
		})
		pull := request(remoting.RequestPullMessage, nil, pullFields("g", "T", 0, 0, 0, 0, "subVersion", "9")...)
		resp := want(t, c.invokeAs(remoting.LanguageJava, remoting.Version4_9_4, pull), 0)
		if m := records(t, resp.Body); len(m) != 1 || string(m[0].Body) != "wanted" {
			t.Errorf("%d messages", len(m))
		}
	})
}
