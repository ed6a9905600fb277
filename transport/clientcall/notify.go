package clientcall

import (
	"sync"
	"time"

	"raftmq/membership/clients"
)

const (
	// notifyPerMember is the pause after a notification of a group, per member. So the members of a group get at most
	// 400 notifications per second together, and a thousand that start at once do not cause a million.
	notifyPerMember = 2500 * time.Microsecond
	// notifyMaxPause limits that pause.
	notifyMaxPause = 500 * time.Millisecond
)

// NotifyPause is the least time between two notifications of a group with that many members.
func NotifyPause(members int) time.Duration {
	return min(time.Duration(max(members, 1))*notifyPerMember, notifyMaxPause)
}

// notifier knows the groups that were just notified.
type notifier struct {
	mu      sync.Mutex
	pausing map[string]bool // true if the group has changed again since
}

// GroupChanged notifies the members of a group that has changed. It does so before it returns, unless the group is in
// the pause after a notification; changes in that pause share one notification at its end.
//
// A new member takes over queues when its heartbeat is answered. Until the others are notified, they consume those
// queues too, and messages are delivered twice.
func (c *Calls) GroupChanged(group string) {
	n := &c.notifier
	n.mu.Lock()
	_, pausing := n.pausing[group]
	n.pausing[group] = pausing
	n.mu.Unlock()
	if !pausing {
		c.notifyAndPause(group)
	}
}

func (c *Calls) notifyAndPause(group string) {
	c.noteMissingTopics(group)
	time.AfterFunc(NotifyPause(c.Notify(group, nil)), func() {
		n := &c.notifier
		n.mu.Lock()
		again := n.pausing[group] && c.cfg.Leader.Context().Err() == nil
		if n.pausing[group] = false; !again {
			delete(n.pausing, group)
		}
		n.mu.Unlock()
		if again {
			c.notifyAndPause(group)
		}
	})
}

// Notify notifies those members of a group on this node for which want is true, or all if it is nil. It returns their
// number.
func (c *Calls) Notify(group string, want func(clients.Client) bool) (sent int) {
	if g, ok := c.cfg.Tables.Group(group); ok && !g.NotifyConsumerIDsChangedEnable {
		return 0
	}
	for _, m := range c.cfg.Clients.Members(group) {
		if conn, ok := m.Conn.(Conn); ok && (want == nil || want(m)) {
			sent++
			if err := conn.GroupChanged(group); err != nil {
				c.cfg.Logger.Debug("could not notify a consumer", "group", group, "client", m.ID, "error", err)
			}
		}
	}
	return sent
}
