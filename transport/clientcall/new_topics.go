package clientcall

import (
	"slices"
	"strings"
	"sync"

	"raftmq/commitlog/record"
)

// awaited knows the groups whose consumers have started before a topic that they subscribe to.
type awaited struct {
	mu     sync.Mutex
	topics map[string][]string // by group
	again  []string            // the groups that NotifyOfNewTopics has notified once
}

// noteMissingTopics notes the topics that the consumers of a group wait for.
func (c *Calls) noteMissingTopics(group string) {
	info, _ := c.cfg.Clients.Consumer(group)
	a := &c.awaited
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, s := range info.Subscriptions {
		_, exists := c.cfg.Tables.Topic(s.Topic)
		if !exists && !strings.HasPrefix(s.Topic, record.RetryPrefix) && !slices.Contains(a.topics[group], s.Topic) {
			a.topics[group] = append(a.topics[group], s.Topic)
		}
	}
}

// NotifyOfNewTopics notifies the groups that waited for a topic which now exists, and once more at the next call. It is
// called every second.
//
// A Java consumer fetches the missing route in one rebalance and takes its queues in the next. Left alone, it
// rebalances every 20 s.
func (c *Calls) NotifyOfNewTopics() {
	a := &c.awaited
	a.mu.Lock()
	groups := a.again
	a.again = nil
	for group, topics := range a.topics {
		created := false
		a.topics[group] = slices.DeleteFunc(topics, func(topic string) bool {
			_, exists := c.cfg.Tables.Topic(topic)
			created = created || exists
			subscription, _, _ := c.cfg.Clients.Lookup([]byte(group), []byte(topic))
			return exists || subscription == nil
		})
		if len(a.topics[group]) == 0 {
			delete(a.topics, group)
		}
		if created {
			a.again = append(a.again, group)
		}
	}
	groups = append(groups, a.again...)
	a.mu.Unlock()
	for _, group := range groups {
		c.Notify(group, nil)
	}
}
