package guard

import (
	"encoding/json"
	"fmt"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/phrase"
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
	putsGroup(q, in)
}

// putsGroup also asks for the parent of a binding, whose figures the consumer group shows from then on.
func putsGroup(q *auth.Question, in remoting.SubscriptionGroupConfig) {
	q.Group([]byte(in.GroupName), auth.Create)
	for signed, value := range in.Attributes {
		set := remoting.SubscriptionGroupConfig{Attributes: map[string]string{strings.TrimPrefix(signed, "+"): value}}
		if parent := set.Settings().LiteParent; parent != "" {
			q.Topic([]byte(parent), auth.Read)
		}
	}
}

func groupsInBody(q *auth.Question, cmd *remoting.Command) {
	var in struct {
		Groups []remoting.SubscriptionGroupConfig `json:"groupConfigList"`
	}
	if q.Decided() || !readable(q, json.Unmarshal(cmd.Body, &in)) {
		return
	}
	for _, g := range in.Groups {
		putsGroup(q, g)
	}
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

func setsAttributes(q *auth.Question, topic string, changes map[string]string) {
	retention, _ := record.ParseRetention(changes["+"+record.RetentionAttribute])
	q.SetsRetention(topic, retention)
}
