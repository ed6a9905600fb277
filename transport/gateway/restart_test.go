package gateway

import (
	"fmt"
	"testing"
	"time"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

func TestGoConsumerContinuesAfterARestart(t *testing.T) {
	for name, c := range map[string]struct {
		// filters has the clients of the consumer's process, by their ids.
		filters map[string]string
		want    int32
	}{
		"one client":        {map[string]string{"one": "size > 10"}, remoting.ResponseSuccess},
		"equal filters":     {map[string]string{"one": "size > 10", "two": "size > 10"}, remoting.ResponseSuccess},
		"different filters": {map[string]string{"one": "a > 1", "two": "a < 1"}, remoting.ResponseSubscriptionNotExist},
		"another process":   {map[string]string{"three": "size > 10"}, remoting.ResponseSubscriptionNotExist},
	} {
		t.Run(name, func(t *testing.T) {
			onSite(t, withIndex, func(t *testing.T, s *site) {
				s.client().want(heartbeat("one"), remoting.ResponseSuccess)
				s.client().want(heartbeat("two"), remoting.ResponseSuccess)
				s.client().want(sendTo(testTopic, "size\x013", "small"), remoting.ResponseSuccess)
				s.client().want(sendTo(testTopic, "size\x0140", "large"), remoting.ResponseSuccess)
				<-s.stop()
				s.gateway = startGateway(t, Config{NameServers: []string{s.a.address}})
				time.Sleep(time.Second)

				consumer := s.client()
				consumer.OnRequest(func(cmd *remoting.Command) *remoting.Command {
					filter, known := c.filters[cmd.GetString("clientId")]
					if !known {
						return &remoting.Command{Code: remoting.ResponseSystemError}
					}
					const info = `{"subscriptionSet":[{"expressionType":"SQL92","subString":%q,"topic":%q}]}`
					return &remoting.Command{Body: fmt.Appendf(nil, info, filter, testTopic)}
				})
				// After an error, the consumer would release its queues.
				members := wire.Request(remoting.RequestGetConsumerListByGroup, nil, "consumerGroup", "readers")
				consumer.want(members, noResponse)
				pulls := func() {
					t.Helper()
					pull := wire.Request(remoting.RequestPullMessage, nil,
						wire.PullFields("readers", testTopic, 0, 0, 0, 0)...)
					got := wire.Records(t, consumer.want(pull, c.want).Body)
					if c.want == remoting.ResponseSuccess && (len(got) != 1 || string(got[0].Body) != "large") {
						t.Errorf("the consumer got %d messages, want only the large message", len(got))
					}
				}
				pulls()

				other := remoting.HeartbeatData{ClientID: "other", ConsumerDataSet: []remoting.ConsumerData{{
					GroupName: "readers",
					SubscriptionDataSet: []remoting.SubscriptionData{
						{Topic: testTopic, ExpressionType: "SQL92", SubString: "size < 10", SubVersion: 20},
					},
				}}}
				s.client().want(wire.Request(remoting.RequestHeartBeat, other.Encode()), remoting.ResponseSuccess)
				pulls()
			})
		})
	}
}
