package clientcall

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/membership/clients"
	"raftmq/transport/auth"
	"raftmq/transport/remoting"
)

const (
	// locatedTime is for how long this node remembers which other nodes have producers of a group. A pass over half
	// messages needs that for each message.
	locatedTime = 10 * time.Second
	// nowhereTime is the same for a group of which no node has a producer.
	nowhereTime = 2 * time.Second
	// maxLocatedGroups bounds the groups that are remembered.
	maxLocatedGroups = 8192
)

// producerNodes are the other nodes that have producers of a group.
type producerNodes struct {
	addrs []string
	until time.Time
}

// Producers returns this node's producers of a group that may be asked about a half message of a topic. Any client can
// say in a heartbeat that it belongs to a group, so its user must be allowed to publish to the topic.
func (c *Calls) Producers(group string, topic []byte) []clients.Client {
	return slices.DeleteFunc(c.cfg.Clients.Producers(group), func(p clients.Client) bool {
		return !c.Reaches(p, auth.Pub, auth.Message{Topic: topic})
	})
}

// CheckTransaction asks one producer of a half message's group, on any node, how the transaction has ended. It reports
// whether a producer was asked, which another node must confirm in time. It implements transaction.Checker.
func (c *Calls) CheckTransaction(stored record.View, times int) bool {
	var half record.Message
	if _, err := record.Decode(stored, &half); err != nil {
		c.cfg.Logger.Error("half message is damaged on this node", "queue-offset", stored.QueueOffset(), "error", err)
		return false
	}
	var ok bool
	if half.Topic, half.QueueID, ok = record.RealQueue(half.Properties); !ok {
		return false
	}
	half.Properties = record.WithCheckTimes(half.Properties, times)
	group, _ := record.Property(half.Properties, record.PropertyProducerGroup)
	return c.checkHere(string(group), &half) || c.checkElsewhere(string(group), &half)
}

// checkHere asks a random producer that is connected to this node.
func (c *Calls) checkHere(group string, half *record.Message) bool {
	producers := c.Producers(group, half.Topic)
	rand.Shuffle(len(producers), func(i, j int) { producers[i], producers[j] = producers[j], producers[i] })
	return slices.ContainsFunc(producers, func(p clients.Client) bool {
		return p.Conn.(Conn).CheckTransaction(half) == nil
	})
}

// checkElsewhere has another node ask one of its producers. If the remembered nodes have none, it asks all nodes again.
func (c *Calls) checkElsewhere(group string, half *record.Message) bool {
	topic := "" // without access control, one answer serves all topics of the group
	if c.cfg.Access.Enforces() {
		topic = string(half.Topic)
	}
	ctx, cancel := context.WithTimeout(c.cfg.Leader.Context(), askWhere)
	defer cancel()
	asks := func(addr string) bool {
		resp, err := c.cfg.Ask(ctx, addr, wrap(group, "", checkRequest(half)))
		return err == nil && resp.Code == remoting.ResponseSuccess
	}
	for key := group + "\x00" + topic; ; {
		nodes, remembered := c.producerNodes.Get(key)
		if remembered = remembered && c.cfg.Now().Before(nodes.until); !remembered {
			found, _, _ := c.locating.Do(key, func() (any, error) { return c.locate(key, group, topic), nil })
			nodes = found.(producerNodes)
		}
		if asked := slices.ContainsFunc(nodes.addrs, asks); asked || len(nodes.addrs) == 0 {
			return asked
		}
		if c.producerNodes.Remove(key); !remembered {
			return false
		}
	}
}

// locate asks the other nodes for producers of a group that may publish to a topic, and remembers the result.
func (c *Calls) locate(key, group, topic string) producerNodes {
	now := c.cfg.Now()
	nodes := producerNodes{until: now.Add(nowhereTime)}
	ask := forwarded(remoting.RequestGetProducerConnectionList, "producerGroup", group, "topic", topic)
	for _, a := range c.askNodes(askWhere, ask, true) {
		if a.Code == remoting.ResponseSuccess {
			nodes.addrs, nodes.until = append(nodes.addrs, a.Addr), now.Add(locatedTime)
		}
	}
	c.producerNodes.Add(key, nodes)
	return nodes
}
