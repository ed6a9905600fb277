package membership

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Join contacts addresses once and returns how many answered, not counting this node's own. It
// returns an error only if none did. KeepJoining retries in the background.
func (m *Membership) Join(addrs []string) (int, error) {
	answered, _, err := m.join(addrs)
	return answered, err
}

// Invite joins the node at an address that an operator has named, without the precautions of careful_join.go.
func (m *Membership) Invite(addr string) error {
	if _, err := m.list.Join([]string{addr}); err != nil {
		return joinError(addr, err)
	}
	return nil
}

// join is Join, and also reports whether the gossip address of another living member has responded. A response at any
// other address can be this node's own, because a host name in the list can stand for this node.
func (m *Membership) join(addrs []string) (answered int, hasReachedMember bool, _ error) {
	var errs []error
	joinOne := func(addr string) {
		if m.ctx.Err() != nil || m.own[addr] {
			return
		}
		n, err := m.list.Join([]string{addr})
		answered += n
		if err != nil {
			errs = append(errs, joinError(addr, err))
		} else if slices.Contains(m.table.peers(Alive), addr) {
			hasReachedMember = true
		}
	}
	if self := m.table.self(); m.isCareful(self) {
		withheld := m.joinCarefully(self, addrs, joinOne)
		errs = append(errs, withheld...)
		if errors.Is(errors.Join(withheld...), ErrNameUnconfirmed) {
			hasReachedMember = false // The withheld addresses must be tried again after the admission.
		}
	} else {
		for _, addr := range addrs {
			joinOne(addr)
		}
	}
	switch {
	case m.ctx.Err() != nil:
		return answered, hasReachedMember, ErrClosed
	case answered > 0:
		return answered, hasReachedMember, nil
	}
	return 0, false, errors.Join(errs...)
}

// joinError restores the error of this package's delegate, which memberlist returns as text only. It searches for the
// texts of the errors themselves, which this same process has written, so they may be reworded.
func joinError(addr string, err error) error {
	for _, s := range []error{ErrOtherCluster, ErrBadTags} {
		if _, text, ok := strings.Cut(err.Error(), s.Error()); ok {
			return fmt.Errorf("%w%s", s, strings.TrimRight(text, "\n"))
		}
	}
	return fmt.Errorf("membership: join %s: %w", addr, err)
}

// KeepJoining retries Join in the background until it has exchanged states with another node and knows a node with
// data, and again whenever it is alone. A later call replaces the addresses.
func (m *Membership) KeepJoining(addrs []string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.joinAddrs = append([]string(nil), addrs...)
	signal(m.wakeJoin)
}

// joinList returns a copy of the addresses of KeepJoining.
func (m *Membership) joinList() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.mu.joinAddrs)
}

// rejoin is the loop of KeepJoining. While this node must join, it retries with growing pauses;
// otherwise it tries a failed member from time to time, since memberlist forgets dead members and
// the two halves of a split cluster would never find each other again.
func (m *Membership) rejoin() {
	beat := m.cfg.ProbeInterval
	shortest, longest := beat/5, 3*beat
	pause := shortest
	var notBefore time.Time
	hasJoined := false
	logged := time.Now().Add(quietStart - logAgain)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-timer.C:
		case <-m.wakeJoin:
			if wait := time.Until(notBefore); wait > 0 { // tried just now; conflicts wake this loop often
				timer.Reset(wait)
				continue
			}
		}
		m.moveFormers()
		addrs, need := m.joinTargets(hasJoined)
		if !need {
			pause = shortest
			m.tryFailed()
			timer.Reset(jitter(10 * beat))
			continue
		}
		_, hasReachedMember, err := m.join(addrs)
		hasJoined = hasReachedMember
		if err != nil && time.Since(logged) > logAgain && m.ctx.Err() == nil {
			logged = time.Now()
			m.logger.Warn("cannot join yet, retrying", "addresses", addrs, "error", err)
		}
		wait := jitter(pause)
		pause = min(2*pause, longest)
		notBefore = time.Now().Add(wait)
		timer.Reset(wait)
	}
}

// joinTargets returns the addresses to join, and whether this node must join. hasJoined says that its last
// join has reached another node.
func (m *Membership) joinTargets(hasJoined bool) (addrs []string, need bool) {
	m.mu.Lock()
	addrs, left := m.mu.joinAddrs, m.mu.left
	m.mu.Unlock()
	if left {
		return nil, false
	}
	alive := m.table.peers(Alive)
	if len(alive) == 0 {
		return addrs, len(addrs) > 0
	}
	if m.table.inConflict(time.Now()) {
		// The members know this node's id at another address. They accept this address once they
		// have found the other one dead.
		return alive, true
	}
	switch {
	case !hasJoined:
		// A gossip packet has named a member, but that does not replace a join. After a restart, the members ignore
		// this node's tags until it has received and refuted those of its former process.
		addrs = slices.Concat(addrs, alive)
	case !m.knowsData():
		// Empty nodes that have met only each other keep looking, because a restored node may start later and
		// contact no node.
		addrs = slices.Concat(addrs, alive, m.table.peers(Failed))
	default:
		return nil, false
	}
	slices.Sort(addrs)
	return slices.Compact(addrs), true
}

// knowsData reports whether this node, or another living node of its broker group, has the data of a cluster.
func (m *Membership) knowsData() bool {
	return slices.ContainsFunc(m.Members(), func(other Member) bool {
		return other.Lives() && other.BrokerGroup == m.cfg.Tags.BrokerGroup && other.holdsData()
	})
}

// quietStart is how long nodes that start together may fail to reach each other before that is
// logged.
const quietStart = 5 * time.Second

// tryFailed asks one failed member to come back.
func (m *Membership) tryFailed() {
	m.mu.Lock()
	left := m.mu.left
	m.mu.Unlock()
	failed := m.table.peers(Failed)
	if left || len(failed) == 0 {
		return
	}
	addr := failed[rand.IntN(len(failed))]
	if _, err := m.Join([]string{addr}); err != nil {
		m.logger.Debug("failed member does not answer yet", "address", addr, "error", err)
	}
}

// jitter spreads a pause over 0.75 to 1.25 of it, so that nodes do not all act at the same moment.
func jitter(d time.Duration) time.Duration {
	return d*3/4 + rand.N(d/2+1)
}
