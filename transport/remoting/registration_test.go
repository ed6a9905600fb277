package remoting

import (
	"testing"

	"raftmq/fsm/command"
)

func TestRegistrationBody(t *testing.T) {
	topic := command.TopicConfig{TopicName: "t", ReadQueueNums: 4, WriteQueueNums: 2, Perm: 6}
	b := BrokerRegistration{Term: 3, Topics: map[string]command.TopicConfig{"t": topic}}
	const want = `{"filterServerList":[],"topicConfigSerializeWrapper":{` +
		`"dataVersion":{"counter":7,"stateVersion":3,"timestamp":9},"topicConfigTable":{"t":{"order":false,"perm":6,` +
		`"readQueueNums":4,"topicFilterType":"SINGLE_TAG","topicName":"t","topicSysFlag":0,"writeQueueNums":2}}}}`
	if got := string(b.Request(7, 9).Body); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
