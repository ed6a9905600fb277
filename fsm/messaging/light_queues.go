package messaging

import (
	"bytes"
	"fmt"
	"sync"
	"time"
)

const (
	// lightPrefix begins the names of light message queues.
	lightPrefix = "%LMQ%"
	// propertyMultiDispatch lists the further queues in which RocketMQ indexes a message.
	propertyMultiDispatch = "INNER_MULTI_DISPATCH"
)

// lightUseIsRecent is for how long the status reports a use of light message queues.
const lightUseIsRecent = 24 * time.Hour

// LightQueues notes the clients that use RocketMQ's light message queues. Their sends and commits succeed, but no such
// queue is filled, so the operator has to be told.
type LightQueues struct {
	now            func() time.Time
	sends, commits lightUse
}

// lightUse is the last request of a kind that this node has served.
type lightUse struct {
	mu   sync.Mutex
	name string
	at   time.Time
}

func (u *lightUse) note(name []byte, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.name != string(name) {
		u.name = string(name)
	}
	u.at = now
}

func (u *lightUse) recent(now time.Time) (name string, ok bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.name, now.Sub(u.at) < lightUseIsRecent
}

// noteSend ignores a retry, which only has the properties of its original.
func (l *LightQueues) noteSend(topic []byte, props *sendProperties) {
	if props.light && !isRetryTopic(topic) {
		l.sends.note(topic, l.now())
	}
}

func (l *LightQueues) noteCommit(group, topic []byte) {
	if bytes.HasPrefix(topic, []byte(lightPrefix)) {
		l.commits.note(group, l.now())
	}
}

// Warnings returns the lines for the node's status.
func (l *LightQueues) Warnings() (list []string) {
	const advice = "RaftMQ has no light message queues: consume the messages' own topic, or keep it on RocketMQ"
	if topic, ok := l.sends.recent(l.now()); ok {
		list = append(list, fmt.Sprintf("messages for light message queues (%s) are stored only in their own topic, "+
			"most recently in %s; %s", propertyMultiDispatch, topic, advice))
	}
	if group, ok := l.commits.recent(l.now()); ok {
		list = append(list, fmt.Sprintf("consumer group %.255q commits offsets in a light message queue (%s); %s",
			group, lightPrefix, advice))
	}
	return list
}
