package guest

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

// A rival is a broker of the host that has taken one of this cluster's names after clients have begun to use the
// cluster. A name server has one master for a broker name, so the rival keeps the name, and the nodes register under
// substitute names until the rival is gone. This file decides that, and repairs the routes.

// rivalTime is how long a rival must be absent before the nodes use their own names again. It may only be restarting.
const rivalTime = 5 * time.Minute

// orderNamespace is where RocketMQ's name servers keep the lists of ordered topics.
const orderNamespace = "ORDER_TOPIC_CONFIG"

// identity has the names under which a node registers.
type identity struct{ cluster, broker string }

func (g *Guest) ownIdentity() identity { return identity{g.cfg.ClusterName, g.cfg.BrokerName} }

func (g *Guest) substitute() identity {
	return identity{command.SubstituteName(g.cfg.ClusterName), command.SubstituteName(g.cfg.BrokerName)}
}

func (l *link) usesSubstitute() bool { return l.identity == l.g.substitute() }

// rivalry is what a node knows about rivals from all name servers.
type rivalry struct {
	mu        sync.Mutex
	wasListed bool      // a name server has listed a member of this cluster
	seen      time.Time // when a rival was last seen
	rival     string    // describes that rival
}

// chooseIdentity sets the names for this name server. If they change, it ends the registration under the former names.
func (l *link) chooseIdentity(ctx context.Context, brokers brokerTable) (changed bool, err error) {
	rival, err := l.findRival(ctx, brokers)
	if err != nil {
		return false, err
	}
	chosen := l.g.ownIdentity()
	if l.g.needsSubstitute(brokers, rival) {
		chosen = l.g.substitute()
	}
	if chosen == l.identity {
		return false, nil
	}
	l.routes.noteRegistered(l.own.sent.Topics)
	l.own.close()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.identity = chosen
	return true, nil
}

// findRival describes the rival that a name server lists, or returns "". An unknown address alone may belong to a
// former member, or to the original of a clone. Only the host's masters register record.SelfTestTopic.
func (l *link) findRival(ctx context.Context, brokers brokerTable) (rival string, err error) {
	cfg := &l.g.cfg
	others, exists := brokers[cfg.BrokerName]
	if !exists {
		return otherBrokerOf(brokers, cfg.ClusterName, cfg.BrokerName), nil
	}
	members := cfg.Members()
	others.BrokerAddrs = maps.Clone(others.BrokerAddrs)
	maps.DeleteFunc(others.BrokerAddrs, func(_ int64, address string) bool { return slices.Contains(members, address) })
	if len(others.BrokerAddrs) == 0 {
		return "", nil
	}
	selfTest, err := l.own.route(ctx, record.SelfTestTopic)
	if err != nil {
		return "", err
	}
	isRivals := func(q remoting.QueueData) bool { return q.BrokerName == cfg.BrokerName && q.Perm != 0 }
	if l.usesSubstitute() || slices.ContainsFunc(selfTest.QueueDatas, isRivals) {
		return cfg.BrokerName + " at " + addressesOf(others), nil
	}
	return "", nil
}

// needsSubstitute takes the result of findRival. Without a rival, a follower uses the names under which the leader is
// listed, so that all nodes return together. A cluster that no client can have used needs no substitute.
func (g *Guest) needsSubstitute(brokers brokerTable, rival string) bool {
	own, substitute, members := brokers[g.cfg.BrokerName], brokers[g.substitute().broker], g.cfg.Members()
	hasOtherLeader := func(b remoting.BrokerData) bool {
		leader, exists := b.BrokerAddrs[0]
		return exists && leader != g.cfg.Address && slices.Contains(members, leader)
	}
	r := &g.rivalry
	r.mu.Lock()
	defer r.mu.Unlock()
	r.wasListed = r.wasListed || hasAddress(own, members...) || hasAddress(substitute, members...)
	switch {
	case rival != "" && (r.wasListed || g.hasMovedTopic()):
		r.seen = time.Now()
		r.rival = rival
	case hasOtherLeader(own):
		r.seen = time.Time{}
		return false
	case r.seen.IsZero() && hasAddress(substitute, members...): // This node has started after the rival has left.
		r.seen = time.Now()
	}
	return hasOtherLeader(substitute) || time.Since(r.seen) < rivalTime
}

func (g *Guest) hasMovedTopic() bool {
	for _, s := range g.ownShares() {
		if s.moved {
			return true
		}
	}
	return false
}

// substituteProblem is the status of a node that is registered under the substitute names.
func (g *Guest) substituteProblem() error {
	g.rivalry.mu.Lock()
	defer g.rivalry.mu.Unlock()
	return fmt.Errorf("this cluster registers as %s, because a broker of RocketMQ (%s) has taken its broker name or "+
		"its cluster name: keep RaftMQ's data, rename or stop that broker, and wait for %.0f minutes",
		g.substitute().broker, cmp.Or(g.rivalry.rival, "no longer listed"), rivalTime.Minutes())
}

// RegisteredName returns the broker name that the host's routes give this cluster.
func (g *Guest) RegisteredName() string {
	for _, l := range g.links {
		l.mu.Lock()
		name := l.identity.broker
		l.mu.Unlock()
		if name != g.cfg.BrokerName {
			return name
		}
	}
	return g.cfg.BrokerName
}

// unusedName returns the broker name of this cluster under which the link does not register.
func (l *link) unusedName() string {
	if l.usesSubstitute() {
		return l.g.cfg.BrokerName
	}
	return l.g.substitute().broker
}

// isLeaving reports whether the name server has yet to notice the end of the registration under the former names. It
// would keep that entry for ever if the same address registered now.
func (l *link) isLeaving(brokers brokerTable) bool {
	return time.Since(l.own.connected) < requestTimeout && hasAddress(brokers[l.unusedName()], l.g.cfg.Address)
}

// repairRoutes removes what still leads the clients of this cluster's topics to the unused name. The leader calls it.
func (l *link) repairRoutes(ctx context.Context, brokers brokerTable, offered offer) error {
	own := l.g.ownIdentity()
	mayRemove := l.own.version >= remoting.VersionMinDeleteInCluster &&
		otherBrokerOf(brokers, own.cluster, own.broker) == "" // Otherwise the request covers other brokers too.
	for topic := range offered.topics {
		r := l.routes.get(topic)
		var repairs []*remoting.Command
		if r.leadsToRival && mayRemove {
			repairs = append(repairs, removalRequest(topic, own.cluster))
		}
		list := renameInOrderedList(r.orderedList, l.unusedName(), l.identity.broker)
		isRivalsTopic := slices.Contains(r.brokers, l.unusedName())
		if list != r.orderedList && !isRivalsTopic {
			repairs = append(repairs, remoting.NewRequest(remoting.RequestPutKVConfig, nil,
				"namespace", orderNamespace, "key", topic, "value", list))
		}
		for _, request := range repairs {
			if _, err := l.own.ask(ctx, request); err != nil {
				return err
			}
			if err := l.readRoute(ctx, brokers, topic); err != nil {
				return err
			}
		}
	}
	return nil
}

// renameInOrderedList takes a list such as "broker-a:4;broker-b:4".
func renameInOrderedList(list, from, to string) string {
	return strings.ReplaceAll(";"+list, ";"+from+":", ";"+to+":")[1:]
}
