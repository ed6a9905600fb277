package processtest

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// A consumer that could not reach a broker group in time has not taken its retry queue there. It can take that queue
// only from a route with brokers, and it may ask any broker group for the route.
func TestRetriesThatWaitInAnotherBrokerGroup(t *testing.T) {
	t.Parallel()
	dir, hosts := filepath.Join(t.TempDir(), "security"), []string{"127.0.0.1"}
	if err := keys.Create(dir, []keys.Node{{ID: "a1", Hosts: hosts}, {ID: "b1", Hosts: hosts}}); err != nil {
		t.Fatal(err)
	}
	c := &sharesCluster{groupsCluster: &groupsCluster{t: t}, clock: filepath.Join(t.TempDir(), "clock")}
	c.pass(0)
	c.flags = []string{"--tls-mode=permissive", "--access-control=enforcing", "--test-clock-offset-file", c.clock}
	a := c.launch("a", 1, "--security-dir", filepath.Join(dir, "a1"))[0]
	b := c.launch("b", 1, "--security-dir", filepath.Join(dir, "b1"))[0]
	credentials := filepath.Join(dir, "tools.yml")
	c.does("cluster wait --credentials " + credentials + " " + c.at("b"))
	c.does("topic create work --on all --credentials " + credentials)

	admin, err := keys.ReadCredentials(credentials)
	if err != nil {
		t.Fatal(err)
	}
	c.access.Credentials = client.Credentials(admin)
	signed := client.With(t.Context(), c.access)
	conns := map[*groupNode]*client.Client{}
	for _, n := range c.nodes {
		if conns[n], err = client.Dial(signed, n.addr()); err != nil {
			t.Fatal(err)
		}
		defer conns[n].Close()
	}
	ask := func(n *groupNode, cmd *remoting.Command) (body []byte) {
		t.Helper()
		c.await(func() string {
			resp, err := conns[n].Invoke(signed, cmd.Clone())
			if err != nil || resp.Code != remoting.ResponseSuccess {
				return fmt.Sprint(cmd.Name(), " has failed: ", resp, err)
			}
			body = resp.Body
			return ""
		})
		return body
	}
	beat := remoting.HeartbeatData{
		ClientID:        "consumer",
		ConsumerDataSet: []remoting.ConsumerData{consumerOf("g", "CLUSTERING", "work")},
	}
	awaitBrokers := func(want int, when string) {
		t.Helper()
		c.await(func() string {
			ask(a, remoting.NewRequest(remoting.RequestHeartBeat, beat.Encode()))
			ask(b, remoting.NewRequest(remoting.RequestHeartBeat, beat.Encode()))
			var route remoting.TopicRouteData
			query := remoting.NewRequest(remoting.RequestGetRouteInfoByTopic, nil, "topic", "%RETRY%g")
			err := route.Decode(ask(a, query))
			if err != nil || len(route.BrokerDatas) != want || len(route.QueueDatas) != 2 {
				time.Sleep(200 * time.Millisecond)
				return fmt.Sprintf("%s, the route is %+v (%v), want %d brokers", when, route, err, want)
			}
			return ""
		})
	}

	awaitBrokers(0, "without retries")
	ask(b, sendRequest("%RETRY%g", "b", 0, "again", ""))
	c.pass(30 * time.Second)
	awaitBrokers(2, "while a retry waits in b")
	ask(b, remoting.NewRequest(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", "g", "topic", "%RETRY%g",
		"queueId", "0", "commitOffset", "1"))
	awaitBrokers(0, "after the retry was consumed")
}
