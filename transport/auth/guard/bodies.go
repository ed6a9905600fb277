package guard

import (
	"encoding/json"
	"fmt"

	"raftmq/fsm/phrase"
	"raftmq/transport/api"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

// Requests whose topics and groups are in their body. They are decoded as their handlers do it.

// readable refuses a body that its handler could not read either.
func readable(q *auth.Question, err error) bool {
	if err != nil && !q.Decided() {
		q.Refusal = fmt.Sprintf(phrase.AccessDenied+"%v", err)
	}
	return err == nil
}

// heartbeat: consumers subscribe. To be a producer needs nothing; sending does.
func heartbeat(q *auth.Question, cmd *remoting.Command) {
	var in remoting.HeartbeatData
	if q.Decided() || !readable(q, in.Decode(cmd.Body)) {
		return
	}
	for _, c := range in.ConsumerDataSet {
		q.Reader([]byte(c.GroupName), auth.Sub)
		for _, s := range c.SubscriptionDataSet {
			q.Topic([]byte(s.Topic), auth.Sub)
		}
		q.UsesGroup([]byte(c.GroupName))
	}
}

func clientConfig(q *auth.Question, cmd *remoting.Command) {
	var in remoting.CheckClientConfig
	if q.Decided() || !readable(q, in.Decode(cmd.Body)) {
		return
	}
	q.Reader([]byte(in.Group), auth.Sub)
	q.Topic([]byte(in.SubscriptionData.Topic), auth.Sub)
}

func queueLocks(q *auth.Question, cmd *remoting.Command) {
	var in remoting.LockBatchRequest
	if q.Decided() || !readable(q, in.Decode(cmd.Body)) {
		return
	}
	q.Group([]byte(in.ConsumerGroup), auth.Sub)
	for _, queue := range in.MQSet {
		q.Topic([]byte(queue.Topic), auth.Sub)
		q.UsesQueue([]byte(in.ConsumerGroup), []byte(queue.Topic), queue.BrokerName, queue.QueueID)
	}
}

func topicsInBody(q *auth.Question, cmd *remoting.Command) {
	var in struct {
		Topics []remoting.TopicConfig `json:"topicConfigList"`
	}
	if q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)) {
		return
	}
	for _, t := range in.Topics {
		q.Topic([]byte(t.TopicName), auth.Create)
		setsAttributes(q, t.TopicName, t.Attributes)
	}
}

func groupInBody(q *auth.Question, cmd *remoting.Command) {
	var in remoting.SubscriptionGroupConfig
	if q.Decided() || !readable(q, in.Decode(cmd.Body)) {
		return
	}
	q.Group([]byte(in.GroupName), auth.Create)
}

func groupsInBody(q *auth.Question, cmd *remoting.Command) {
	var in struct {
		Groups []remoting.SubscriptionGroupConfig `json:"groupConfigList"`
	}
	if q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)) {
		return
	}
	for _, g := range in.Groups {
		q.Group([]byte(g.GroupName), auth.Create)
	}
}

func offsetsInBody(onGroup, onTopic auth.Action) func(*auth.Question, *remoting.Command) {
	return func(q *auth.Question, cmd *remoting.Command) {
		var in api.ResetRequest
		if q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)) {
			return
		}
		q.Group([]byte(in.Group), onGroup)
		q.Offsets(in.Group, in.Topic, onTopic)
	}
}

// groupOfMessages asks for the group of a request about single messages. The handler looks at their topics.
func groupOfMessages(do auth.Action) func(*auth.Question, *remoting.Command) {
	return func(q *auth.Question, cmd *remoting.Command) {
		var in api.InterventionRequest
		if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) {
			q.Group([]byte(in.Group), do)
		}
	}
}

// placementInBody needs any right to the topic. Every user may know the broker groups.
func placementInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.PlacementRequest
	if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) && in.Topic != "" {
		q.Topic([]byte(in.Topic), auth.Describe|auth.Create|auth.Update|auth.Delete)
	}
}

func historyInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.HistoryRequest
	switch {
	case q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)):
	case in.Topic != "":
		q.Topic([]byte(in.Topic), auth.Describe)
	case in.Group != "":
		q.Group([]byte(in.Group), auth.DescribeGroup)
	default:
		q.Cluster(auth.Get)
	}
}

func deadLettersInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.ResendRequest
	if q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)) {
		return
	}
	if onlyCounts(cmd) {
		q.Group([]byte(in.Group), auth.DescribeGroup)
		return
	}
	q.Group([]byte(in.Group), auth.Update)
}

func chosenDeadLettersInBody(q *auth.Question, cmd *remoting.Command) {
	var in api.SettleRequest
	if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) {
		q.Group([]byte(in.Group), auth.Update)
	}
}

// onlyCounts reports whether a RequestResendDeadLetters asks how many there are and resends none.
func onlyCounts(cmd *remoting.Command) bool {
	var in api.ResendRequest
	return json.Unmarshal(cmd.Body, &in) == nil && in.Max <= 0
}

func acksInBody(q *auth.Question, cmd *remoting.Command) {
	var in remoting.BatchAcks
	if q.Decided() || !readable(q, in.Decode(cmd.Body)) {
		return
	}
	for _, a := range in.Acks {
		popsFrom(q, a.ConsumerGroup, a.Topic)
	}
}

func assignmentInBody(q *auth.Question, cmd *remoting.Command) {
	var in remoting.AssignmentQuery
	if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) {
		popsFrom(q, in.ConsumerGroup, in.Topic)
	}
}

func modeInBody(q *auth.Question, cmd *remoting.Command) {
	var in remoting.RequestMode
	if !q.Decided() && readable(q, json.Unmarshal(cmd.Body, &in)) {
		q.Group([]byte(in.ConsumerGroup), auth.Update)
		q.Topic([]byte(in.Topic), auth.Describe)
		q.UsesGroup([]byte(in.ConsumerGroup))
	}
}
