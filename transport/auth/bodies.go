package auth

import (
	"encoding/json"
	"fmt"

	"raftmq/transport/remoting"
)

// Requests whose topics and groups are in their body. They are decoded as their handlers do it.

// readable refuses a body that its handler could not read either.
func (q *question) readable(err error) bool {
	if err != nil && !q.decided() {
		q.refusal = fmt.Sprintf("access control: %v", err)
	}
	return err == nil
}

// heartbeat: consumers subscribe. To be a producer needs nothing; sending does.
func heartbeat(q *question, cmd *remoting.Command) {
	var in remoting.HeartbeatData
	if q.decided() || !q.readable(in.Decode(cmd.Body)) {
		return
	}
	for _, c := range in.ConsumerDataSet {
		q.reader([]byte(c.GroupName), Sub)
		for _, s := range c.SubscriptionDataSet {
			q.topic([]byte(s.Topic), Sub)
		}
		q.usesGroup([]byte(c.GroupName))
	}
}

func clientConfig(q *question, cmd *remoting.Command) {
	var in remoting.CheckClientConfig
	if q.decided() || !q.readable(in.Decode(cmd.Body)) {
		return
	}
	q.reader([]byte(in.Group), Sub)
	q.topic([]byte(in.SubscriptionData.Topic), Sub)
}

func queueLocks(q *question, cmd *remoting.Command) {
	var in remoting.LockBatchRequest
	if q.decided() || !q.readable(in.Decode(cmd.Body)) {
		return
	}
	q.group([]byte(in.ConsumerGroup), Sub)
	for _, queue := range in.MQSet {
		q.topic([]byte(queue.Topic), Sub)
		q.usesQueue([]byte(in.ConsumerGroup), []byte(queue.Topic), queue.BrokerName, queue.QueueID)
	}
}

func topicsInBody(q *question, cmd *remoting.Command) {
	var in struct {
		Topics []remoting.TopicConfig `json:"topicConfigList"`
	}
	if q.decided() || !q.readable(json.Unmarshal(cmd.Body, &in)) {
		return
	}
	for _, t := range in.Topics {
		q.topic([]byte(t.TopicName), Create)
	}
}

func groupInBody(q *question, cmd *remoting.Command) {
	var in remoting.SubscriptionGroupConfig
	if q.decided() || !q.readable(in.Decode(cmd.Body)) {
		return
	}
	q.group([]byte(in.GroupName), Create)
}

func groupsInBody(q *question, cmd *remoting.Command) {
	var in struct {
		Groups []remoting.SubscriptionGroupConfig `json:"groupConfigList"`
	}
	if q.decided() || !q.readable(json.Unmarshal(cmd.Body, &in)) {
		return
	}
	for _, g := range in.Groups {
		q.group([]byte(g.GroupName), Create)
	}
}

func offsetsInBody(q *question, cmd *remoting.Command) {
	var in remoting.ResetRequest
	if q.decided() || !q.readable(json.Unmarshal(cmd.Body, &in)) {
		return
	}
	q.group([]byte(in.Group), Update)
	q.topic([]byte(in.Topic), Update)
}

func historyInBody(q *question, cmd *remoting.Command) {
	var in remoting.HistoryRequest
	switch {
	case q.decided() || !q.readable(json.Unmarshal(cmd.Body, &in)):
	case in.Topic != "":
		q.topic([]byte(in.Topic), describe)
	case in.Group != "":
		q.group([]byte(in.Group), describeGroup)
	default:
		q.cluster(Get)
	}
}

func deadLettersInBody(q *question, cmd *remoting.Command) {
	var in remoting.ResendRequest
	if q.decided() || !q.readable(json.Unmarshal(cmd.Body, &in)) {
		return
	}
	if onlyCounts(cmd) {
		q.group([]byte(in.Group), describeGroup)
		return
	}
	q.group([]byte(in.Group), Update)
}

// onlyCounts reports whether a RequestResendDeadLetters asks how many there are and resends none.
func onlyCounts(cmd *remoting.Command) bool {
	var in remoting.ResendRequest
	return json.Unmarshal(cmd.Body, &in) == nil && in.Max <= 0
}

func acksInBody(q *question, cmd *remoting.Command) {
	var in remoting.BatchAcks
	if q.decided() || !q.readable(in.Decode(cmd.Body)) {
		return
	}
	for _, a := range in.Acks {
		q.pops(a.ConsumerGroup, a.Topic)
	}
}

func assignmentInBody(q *question, cmd *remoting.Command) {
	var in remoting.AssignmentQuery
	if !q.decided() && q.readable(json.Unmarshal(cmd.Body, &in)) {
		q.pops(in.ConsumerGroup, in.Topic)
	}
}

func modeInBody(q *question, cmd *remoting.Command) {
	var in remoting.RequestMode
	if !q.decided() && q.readable(json.Unmarshal(cmd.Body, &in)) {
		q.group([]byte(in.ConsumerGroup), Update)
		q.topic([]byte(in.Topic), describe)
		q.usesGroup([]byte(in.ConsumerGroup))
	}
}
