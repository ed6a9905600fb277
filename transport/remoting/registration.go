package remoting

import (
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// VersionMinDeleteInCluster is the first name server that reads the field clusterName of DELETE_TOPIC_IN_NAMESRV. An
// older name server removes the topic of all clusters.
const VersionMinDeleteInCluster = Version4_9_4

// BrokerRegistration is the content of REGISTER_BROKER (103).
type BrokerRegistration struct {
	ClusterName, BrokerName, Address string
	BrokerID                         int64
	// Term is RocketMQ 5's state version. Its name servers do not let a lower term replace an address.
	Term   int64
	Topics map[string]command.TopicConfig
}

// RegisterBrokerBody is the body of REGISTER_BROKER.
type RegisterBrokerBody struct {
	FilterServerList []string                    `json:"filterServerList"`
	Topics           TopicConfigSerializeWrapper `json:"topicConfigSerializeWrapper"`
}

// Request returns the request with the counter and the time of a data version.
func (b *BrokerRegistration) Request(counter, millis int64) *Command {
	content := RegisterBrokerBody{FilterServerList: []string{}}
	content.Topics.DataVersion = DataVersion{Counter: counter, StateVersion: &b.Term, Timestamp: millis}
	content.Topics.TopicConfigTable = make(map[string]TopicConfig, len(b.Topics))
	for name, t := range b.Topics {
		t.TopicFilterType = FilterSingleTag // Routes do not have it, but the name server must be able to read it.
		content.Topics.TopicConfigTable[name] = TopicConfig{TopicConfig: t}
	}
	body := encodeBody(&content)
	return NewRequest(RequestRegisterBroker, body, "clusterName", b.ClusterName, "brokerName", b.BrokerName,
		"brokerAddr", b.Address, "brokerId", strconv.FormatInt(b.BrokerID, 10), "haServerAddr", b.Address,
		"compressed", "false", "bodyCrc32", strconv.FormatUint(uint64(record.BodyCRC(body)), 10))
}
