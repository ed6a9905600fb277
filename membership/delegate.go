package membership

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"
)

// delegate is the table as memberlist calls it. All calls but AckPayload and NotifyPingComplete
// come with memberlist's node lock held or before it runs.
type delegate struct{ t *table }

func (t *table) install(c *memberlist.Config) {
	d := delegate{t}
	c.Delegate, c.Events, c.Alive, c.Merge, c.Conflict, c.Ping = d, d, d, d, d, d
}

// NodeMeta are our tags.
func (d delegate) NodeMeta(limit int) []byte {
	d.t.mu.Lock()
	defer d.t.mu.Unlock()
	b, err := d.t.encodeLocked(d.t.mu.self.Tags)
	if err != nil || len(b) > limit {
		// Open and UpdateTags have encoded exactly these tags before.
		panic(fmt.Sprintf("membership: tags that were checked do not encode: %d bytes, limit %d, %v", len(b), limit,
			err))
	}
	return b
}

// No messages or state of our own travel.
func (delegate) NotifyMsg([]byte)                  {}
func (delegate) GetBroadcasts(int, int) [][]byte   { return nil }
func (delegate) LocalState(bool) []byte            { return nil }
func (delegate) MergeRemoteState([]byte, bool)     {}
func (d delegate) NotifyJoin(n *memberlist.Node)   { d.t.alive(n, true) }
func (d delegate) NotifyUpdate(n *memberlist.Node) { d.t.alive(n, false) }

// AckPayload is this node's wall clock in Unix nanoseconds, big-endian. Earlier versions send and read nothing.
func (d delegate) AckPayload() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(d.t.cfg.Now().UnixNano()))
}

// NotifyPingComplete: the node answered our probe.
func (d delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	now := d.t.cfg.Now()
	d.t.mu.Lock()
	defer d.t.mu.Unlock()
	e := d.t.mu.others[n.Name]
	if e == nil {
		return
	}
	e.lastAck = time.Now()
	if len(payload) >= 8 {
		theirs := time.Unix(0, int64(binary.BigEndian.Uint64(payload)))
		e.clockAhead = theirs.Add(rtt / 2).Sub(now.Round(0)) // by the wall clock
	}
}

// NotifyAlive admits a node, or returns why not.
func (d delegate) NotifyAlive(n *memberlist.Node) error {
	m, _, err := member(n)
	if err == nil && d.t.isPredecessor(m) {
		// memberlist refutes outdated tags of this node only if they are admitted, and it never stores them. Without
		// the refutation, the members that have those tags would ignore the present tags, whose number is lower.
		return nil
	}
	if err == nil {
		err = d.t.checkProof(n, m) // a member of that name stays as it is
	}
	if err == nil {
		d.t.mu.Lock()
		err = d.t.checkLocked(m)
		// It may have been admitted before it had a cluster id. A member that only has the same node id stays.
		if e := d.t.mu.others[n.Name]; err != nil && e != nil && e.Incarnation == m.Incarnation {
			delete(d.t.mu.others, n.Name)
		}
		d.t.mu.Unlock()
	}
	if err != nil {
		d.t.refuseNode(n, m, err)
	}
	return err
}

// NotifyMerge refuses to join the list of another cluster. A list that also has a node of this cluster is accepted:
// NotifyAlive rejects the foreign nodes, and they must not prevent the join.
//
// A node that does not know its cluster yet passes the checks of every cluster. Beside a node of an unrelated cluster,
// it is taken to be that cluster's, or both leaders would add it (Copy-Harms-Nothing).
func (d delegate) NotifyMerge(nodes []*memberlist.Node) error {
	var first error
	hasEmpty, hasUnrelated := false, false
	for _, n := range nodes {
		if isGone(n) {
			continue
		}
		m, _, err := member(n)
		if err == nil {
			err = d.t.check(m)
		}
		switch {
		case err != nil:
			d.t.refuseNode(n, m, err)
			first = cmp.Or(first, err)
			hasUnrelated = hasUnrelated || errors.Is(err, ErrOtherCluster) && m.homeID() != d.t.self().homeID()
		case n.Name == d.t.nodeID:
		case m.homeID() == "":
			hasEmpty = true
		default:
			return nil
		}
	}
	if hasEmpty && !hasUnrelated {
		return nil
	}
	return first
}

// NotifyConflict: other claims the id of existing, which is alive elsewhere.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	t := d.t
	m, _, err := member(other)
	if err == nil {
		if existing.Name == t.nodeID {
			err = fmt.Errorf("%w: this node's id %s is in use at both %s and %s; if this node has moved, it joins "+
				"when the old address has been found dead; otherwise give one of the two nodes another id",
				ErrNameConflict, existing.Name, existing.Address(), other.Address())
		} else {
			err = fmt.Errorf("%w: node id %s is in use at %s, refusing the node at %s; if the node has moved, it "+
				"joins when the old address has been found dead; otherwise give one of the two nodes another id",
				ErrNameConflict, existing.Name, existing.Address(), other.Address())
		}
	}
	had, has := existing, other
	if existing.Name == t.nodeID {
		had, has = other, existing
		t.mu.Lock()
		t.mu.conflictUntil = time.Now().Add(12 * t.cfg.ProbeInterval)
		t.mu.Unlock()
		t.lonely()
	}
	t.noteFormer(had, has)
	t.refuse(refusal{m, err})
}

// NotifyLeave: the node was declared dead, or has left.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	t := d.t
	t.mu.Lock()
	if n.Name == t.nodeID {
		t.mu.self.State, t.mu.self.Since = Left, time.Now()
		t.mu.Unlock()
		signal(t.wake)
		return
	}
	e := t.mu.others[n.Name]
	if e == nil { // a stranger
		t.mu.Unlock()
		return
	}
	e.State, e.Since = Failed, time.Now()
	if e.leaving {
		e.State = Left
	}
	state, addr := e.State, e.GossipAddr
	t.mu.Unlock()
	if state == Left {
		t.logger.Info("member left", "node", n.Name, "address", addr)
	} else {
		t.logger.Warn("member failed", "node", n.Name, "address", addr)
	}
	signal(t.wake)
	t.lonely()
}

// isAnnounced reports whether memberlist has this node's present tags.
func (t *table) isAnnounced() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, _ := t.encodeLocked(t.mu.self.Tags) // NodeMeta reports an error
	return bytes.Equal(now, t.mu.announced)
}

// alive stores the tags of a living node.
func (t *table) alive(n *memberlist.Node, joined bool) {
	if n.Name == t.nodeID {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.mu.announced = n.Meta
		return
	}
	m, leaving, err := member(n)
	if err != nil {
		return // NotifyAlive has refused it
	}
	now := time.Now()
	t.mu.Lock()
	if t.checkLocked(m) != nil { // our cluster id has become known since NotifyAlive
		t.mu.Unlock()
		return
	}
	e := t.mu.others[n.Name]
	if e == nil {
		e, joined = &entry{}, true
		t.mu.others[n.Name] = e
	}
	m.State, m.Since, m.Leaving = Alive, e.Since, leaving
	if joined {
		m.Since, e.lastAck = now, now
	}
	e.Member, e.leaving = m, leaving
	t.noteLeaderLocked(m.Tags)
	t.mu.Unlock()
	if joined {
		t.logger.Info("member joined", "node", n.Name, "address", m.GossipAddr, "group", m.BrokerGroup, "version",
			m.Version)
	}
	signal(t.wake)
}

func isGone(n *memberlist.Node) bool {
	return n.State == memberlist.StateDead || n.State == memberlist.StateLeft
}

// member reads a node. On error its id and address are still there.
func member(n *memberlist.Node) (m Member, leaving bool, err error) {
	tags, leaving, err := decodeTags(n.Name, n.Meta)
	if err != nil {
		return Member{
			Tags:       Tags{NodeID: n.Name},
			GossipAddr: n.Address(),
		}, false, fmt.Errorf("node %s at %s: %w", n.Name, n.Address(), err)
	}
	return Member{Tags: tags, GossipAddr: n.Address(), State: Alive}, leaving, nil
}
