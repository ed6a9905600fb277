package e2e

import (
	"testing"

	"raftmq/transport/remoting"
)

// A reset under an earlier release can make a running consumer skip messages, so today's command must not send a reset
// that changes nothing. Such a leader would refuse a reset under the pull consumer of this test.
func TestReleasesGetNoResetThatChangesNothing(t *testing.T) {
	eachRelease(t, func(r *released) {
		const name = "idle"
		r.administer(serverBin(r.t), "topic create idle --queues 1")
		r.send(name, "first")
		r.ask(request(remoting.RequestHeartBeat, []byte(`{"clientID":"app","consumerDataSet":[{"groupName":"idle",`+
			`"consumeType":"CONSUME_ACTIVELY","messageModel":"CLUSTERING",`+
			`"subscriptionDataSet":[{"topic":"idle","subString":"*","expressionType":"TAG"}]}]}`)))
		r.holds(name, "first")
		r.commit(name, 1)
		r.administer(serverBin(r.t), "group reset idle --topic idle --to 1", "nothing changes")
	})
}
