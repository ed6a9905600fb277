package clients

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
)

// Problem is a misconfiguration of a group's consumers. It loses or duplicates messages, and no
// client reports it.
type Problem struct {
	Group string
	Text  string // what is wrong, what it causes and what to do
}

// sameIDSettles is how long two connections may have the same client id without being reported: a
// client that learns another address of this node sends heartbeats to both until it fetches the
// next route.
const sameIDSettles = 35 * time.Second

// Problems lists what is wrong with the consumer groups, by group. A contradiction between two
// clients is reported only after both have repeated it in a later heartbeat: a client may just have
// been replaced, or all clients may be changing their subscriptions.
func (r *Registry) Problems() (found []Problem) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, name := range slices.Sorted(maps.Keys(r.mu.consumers)) {
		g := r.mu.consumers[name]
		if len(g.members) < 2 {
			continue
		}
		members := clients(g.members)
		if a, b := sameID(members); a != nil && g.model != Broadcasting {
			found = append(found, Problem{name, fmt.Sprintf(
				"two processes consume with the same client id %s, from %s and %s: they consume the same queues, so "+
					"messages "+
					"are delivered twice; give each process an instance name of its own",
				a.ID, a.Conn.RemoteAddr(), b.Conn.RemoteAddr())})
		}
		if a, b := differing(members); a != nil {
			found = append(found, Problem{name, fmt.Sprintf(
				"consumers have different subscriptions, %s has %s and %s has %s: each gets only a part of the "+
					"queues, so "+
					"messages are skipped; give all consumers of a group the same subscriptions",
				a.ID, a.subscription, b.ID, b.subscription)})
		}
	}
	return found
}

// sameID finds two living clients with one id in a list that is sorted by it.
func sameID(members []Client) (a, b *Client) {
	for i := range members {
		b = &members[i]
		for j := i - 1; j >= 0 && members[j].ID == b.ID; j-- {
			a = &members[j]
			settled := later(a.joined, b.joined).Add(sameIDSettles)
			if a.LastSeen.After(settled) && b.LastSeen.After(settled) {
				return a, b
			}
		}
	}
	return nil, nil
}

// differing finds two living clients with different subscriptions.
func differing(members []Client) (a, b *Client) {
	newest := map[string]*Client{} // of each subscription, that with the newest heartbeat
	for i := range members {
		m := &members[i]
		if have := newest[m.subscription]; m.subscription != "" && (have == nil || m.LastSeen.After(have.LastSeen)) {
			newest[m.subscription] = m
		}
	}
	each := slices.SortedFunc(maps.Values(newest), func(a, b *Client) int { return cmp.Compare(a.ID, b.ID) })
	for i, b := range each {
		for _, a := range each[:i] {
			since := later(a.subscribed, b.subscribed)
			if a.LastSeen.After(since) && b.LastSeen.After(since) {
				return a, b
			}
		}
	}
	return nil, nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// note records since when a member has been online, and since when it has had its present
// subscriptions.
func (c *Client) note(have *Client, consumer *Consumer) {
	c.joined, c.subscribed, c.subscription = c.LastSeen, c.LastSeen, subscriptionText(consumer)
	if have == nil || have.ID != c.ID {
		return
	}
	c.joined = have.joined
	if have.subscription == c.subscription {
		c.subscribed = have.subscribed
	}
}

// subscriptionText is what a push consumer subscribes to, in one form whatever the order; "" for a
// pull consumer, whose requests carry their own subscription.
func subscriptionText(c *Consumer) string {
	if c.Type != Passively {
		return ""
	}
	var topics []string
	for _, s := range c.Subscriptions {
		if strings.HasPrefix(s.Topic, record.RetryPrefix) {
			continue
		}
		expression := cmp.Or(s.SubString, "*")
		if len(s.Tags) > 0 {
			expression = strings.Join(slices.Sorted(slices.Values(s.Tags)), " || ")
		}
		topics = append(topics, fmt.Sprintf("%s (%s)", s.Topic, expression))
	}
	slices.Sort(topics)
	return strings.Join(topics, ", ")
}
