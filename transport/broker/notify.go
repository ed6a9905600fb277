package broker

import (
	"maps"
	"sync"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport/remoting"
)

const (
	// notifyPerMember is the pause after a notification of a group, for each member that was
	// notified. So a group gets at most 400 notifications a second, whatever its size (F75: a
	// thousand members that start together must not cause a million).
	notifyPerMember = 2500 * time.Microsecond
	// notifyMaxPause limits that pause.
	notifyMaxPause = 500 * time.Millisecond
)

// notifyPause is the least time between two notifications of a group of that size.
func notifyPause(members int) time.Duration {
	return min(time.Duration(max(members, 1))*notifyPerMember, notifyMaxPause)
}

// oneWaySender is the part of a client's connection that notifications need.
type oneWaySender interface {
	SendOneWay(*remoting.Command) error
}

// notifier notifies the members of a consumer group that it has changed
// (NOTIFY_CONSUMER_IDS_CHANGED, RocketMQ DefaultConsumerIdsChangeListener). Changes that come in
// the pause after a notification are gathered.
type notifier struct {
	b  *Broker
	mu struct {
		sync.Mutex
		due   map[string]time.Time // changed groups and when to notify them
		quiet map[string]time.Time // notified groups and when their pause ends
	}
	wake chan struct{}
}

func (n *notifier) init(b *Broker) {
	n.b = b
	n.mu.due, n.mu.quiet = map[string]time.Time{}, map[string]time.Time{}
	n.wake = make(chan struct{}, 1)
}

// mark notifies the members of a group that has changed: at once, or when the group's pause ends.
//
// At once is before the heartbeat of a new member is answered. The new member takes over queues
// when it has that answer; until the others are notified they consume these queues too, and
// messages are delivered twice.
func (n *notifier) mark(group string) {
	now := time.Now()
	n.mu.Lock()
	end, pausing := n.mu.quiet[group]
	pausing = pausing && now.Before(end)
	if !pausing {
		n.beginLocked(group, now)
	} else if _, ok := n.mu.due[group]; !ok {
		n.mu.due[group] = end
	}
	n.mu.Unlock()
	if !pausing {
		n.notify(group)
	}
	signal(n.wake)
}

// beginLocked notes that the caller notifies the group now, so that no other goroutine does. notify
// shortens the pause when it knows how many members there are.
func (n *notifier) beginLocked(group string, now time.Time) {
	delete(n.mu.due, group)
	n.mu.quiet[group] = now.Add(notifyMaxPause)
}

// run is the notifier's goroutine; it ends with the broker.
func (n *notifier) run() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		groups, next := n.take(time.Now())
		for _, g := range groups {
			n.notify(g)
		}
		timer.Reset(time.Until(next))
		select {
		case <-n.wake:
		case <-timer.C:
		case <-n.b.ctx.Done():
			return
		}
	}
}

// take removes the groups that are due and returns when the next one is.
func (n *notifier) take(now time.Time) (groups []string, next time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	next = now.Add(time.Hour)
	for g, at := range n.mu.due {
		if now.Before(at) {
			if at.Before(next) {
				next = at
			}
			continue
		}
		n.beginLocked(g, now)
		groups = append(groups, g)
	}
	maps.DeleteFunc(n.mu.quiet, func(_ string, end time.Time) bool { return now.After(end) })
	return groups, next
}

// notify sends the notification to all members, and begins the group's pause.
func (n *notifier) notify(group string) {
	sent := n.send(group, nil)
	n.mu.Lock()
	defer n.mu.Unlock()
	end := time.Now().Add(notifyPause(sent))
	n.mu.quiet[group] = end
	if at, ok := n.mu.due[group]; ok && at.After(end) { // marked while the members were being notified
		n.mu.due[group] = end
	}
}

// send sends the notification to the members that want accepts (nil: all) and returns how many.
func (n *notifier) send(name string, want func(clients.Client) bool) (sent int) {
	if g, ok := n.b.svc.Tables.Group(name); ok && !g.NotifyConsumerIDsChangedEnable {
		return 0
	}
	cmd := remoting.Command{Code: remoting.RequestNotifyConsumerIDsChanged}
	(&remoting.ConsumerGroupHeader{ConsumerGroup: name}).Encode(&cmd)
	for _, member := range n.b.cfg.Groups.Members(name) {
		if want != nil && !want(member) {
			continue
		}
		sent++
		if c, ok := member.Conn.(oneWaySender); ok {
			if err := c.SendOneWay(&cmd); err != nil {
				n.b.logger.Debug("could not notify a consumer", "group", name, "client", member.ID, "error", err)
			}
		}
	}
	return sent
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
