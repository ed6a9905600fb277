package raftnode

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
)

// Errors of a transfer of leadership. After each of them this node remains the leader.
var (
	// ErrHandingOver: another transfer of leadership is under way.
	ErrHandingOver = errors.New("raftnode: another transfer of leadership is under way")
	// ErrNoSuccessor: the named voter, or every voter, is down or too far behind to lead.
	ErrNoSuccessor = errors.New("not possible now")
)

var (
	errAlone        = errors.New("there is no other voter")
	errFormerLeader = errors.New("raftnode: another node leads")
)

const (
	// answersWithin is how long ago the next leader must have stored or confirmed entries of this one.
	answersWithin = time.Second
	// successorTimeout is how long a transfer waits for such a voter. Writes continue meanwhile.
	successorTimeout = 2 * time.Second
	// settleTimeout is how long a transfer waits for the entries in flight. The broker holds writes for about as long.
	settleTimeout = 500 * time.Millisecond
)

// handOver transfers leadership to a voter, "" for the one that is most caught up, and returns when
// this node no longer leads, or an error when it remains the leader. It first stops taking writes
// (State.Ready is false, which makes the broker hold them) and lets what is in flight be committed
// and answered. Then it asks the voter to campaign.
//
// Raft's own transfer is never used. It refuses entries until the target has the whole log and has
// answered, which clients see as a lost leader. And if leadership is lost while it waits for the
// target, it can leave a flag set with which this node refuses all entries in every later term.
func (n *Node) handOver(to string, patience time.Duration) error {
	if !n.handing.CompareAndSwap(false, true) {
		return ErrHandingOver
	}
	s, err := n.awaitSuccessor(to, patience)
	if err != nil {
		n.handing.Store(false)
		return err
	}
	n.paused.Store(true)
	signal(n.wake)
	defer n.resume()
	if err := n.settle(s); err != nil {
		return err
	}
	term := n.raft.CurrentTerm()
	if !n.leadsIn(term) {
		return ErrNotLeader
	}
	// From now on voters grant the target their votes, even if the transfer seems to fail.
	n.lease.revoke(term)
	return n.askToLead(s, term)
}

// leadsIn reports whether Raft leads in a term.
func (n *Node) leadsIn(term uint64) bool {
	return n.raft.State() == raft.Leader && n.raft.CurrentTerm() == term
}

// askToLead asks a voter to campaign, and waits until this node no longer leads. The call and the
// election each get one election timeout: the transport would wait ten seconds for a paused peer.
func (n *Node) askToLead(s raft.Server, term uint64) error {
	request := nameTerm(&raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{
		ProtocolVersion: raft.ProtocolVersionMax,
		ID:              []byte(serverID(n.cfg.NodeID, n.cfg.Incarnation)),
	}}, term)
	answer := make(chan error, 1)
	go func() { // ends by the transport's timeout
		answer <- n.cfg.Transport.TimeoutNow(s.ID, n.link.where(s.ID, s.Address), request, &raft.TimeoutNowResponse{})
	}()
	limit := time.NewTimer(n.cfg.ElectionTimeout)
	defer limit.Stop()
	id, _ := splitServerID(s.ID)
	for n.leadsIn(term) {
		select {
		case err := <-answer:
			if err != nil {
				return fmt.Errorf("raftnode: ask %s to take over: %w", id, err)
			}
			limit.Reset(n.cfg.ElectionTimeout)
		case <-n.raft.LeaderCh():
		case <-limit.C:
			return fmt.Errorf("raftnode: %s did not take over within %v", id, n.cfg.ElectionTimeout)
		case <-n.stop:
			return ErrClosed
		}
	}
	return nil
}

// resume lets this node accept writes again, if it still leads.
func (n *Node) resume() {
	n.paused.Store(false)
	n.handing.Store(false)
	signal(n.wake)
}

// awaitSuccessor waits until the named voter, or any, can take over leadership.
func (n *Node) awaitSuccessor(to string, patience time.Duration) (raft.Server, error) {
	for deadline := time.Now().Add(patience); ; {
		s, err := n.successor(to)
		if err == nil || errors.Is(err, errAlone) || !time.Now().Before(deadline) {
			return s, err
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-n.stop:
			return s, ErrClosed
		}
	}
}

// successor is the named voter, or the most caught-up one, if it can take over leadership.
func (n *Node) successor(to string) (raft.Server, error) {
	f := n.raft.GetConfiguration()
	if err := f.Error(); err != nil {
		return raft.Server{}, fmt.Errorf("raftnode: read configuration: %w", err)
	}
	var able []raft.Server
	problem := error(nil)
	for _, s := range f.Configuration().Servers {
		id, _ := splitServerID(s.ID)
		if s.Suffrage != raft.Voter || id == n.cfg.NodeID || to != "" && id != to {
			continue
		}
		if err := n.hinders(s.ID); err != nil {
			problem = errors.Join(problem, err)
		} else {
			able = append(able, s)
		}
	}
	if len(able) > 0 {
		return slices.MaxFunc(able, func(a, b raft.Server) int {
			ca, cb := n.link.contactOf(a.ID), n.link.contactOf(b.ID)
			return cmp.Or(cmp.Compare(ca.last, cb.last), ca.at.Compare(cb.at))
		}), nil
	}
	if problem == nil {
		problem = errAlone
	}
	return raft.Server{}, fmt.Errorf("%w: %w", ErrNoSuccessor, problem)
}

// hinders returns why a voter cannot take over leadership now, nil when it can.
func (n *Node) hinders(s raft.ServerID) error {
	id, _ := splitServerID(s)
	c, now := n.link.contactOf(s), n.link.now()
	switch {
	case c.at.IsZero():
		return fmt.Errorf("%s has not answered this leader yet", id)
	case now.Sub(c.at) > answersWithin:
		return fmt.Errorf("%s has not answered for %v", id, now.Sub(c.at).Round(100*time.Millisecond))
	case now.Sub(c.stored) > answersWithin:
		return fmt.Errorf("%s answers, but has stored no entries lately: it is catching up, or its disk is slow", id)
	}
	if behind := n.logs.BytesSince(c.last); behind > maxAppendBytes { // more than one call can bring
		return fmt.Errorf("%s is %d MiB of Raft log behind", id, behind>>20)
	}
	return nil
}

// CanTakeOver returns why a voter cannot become leader now, nil when it can. Leader only.
func (n *Node) CanTakeOver(id string) error {
	_, err := n.successor(id)
	return err
}

// settle waits until nothing is in flight and the next leader has the whole log.
func (n *Node) settle(s raft.Server) error {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(settleTimeout); ; {
		complete := n.link.contactOf(s.ID).last >= n.raft.LastIndex()
		if complete && !n.State().Ready && n.proposer.stats().InFlightBytes == 0 {
			return nil
		}
		if !time.Now().Before(deadline) {
			if complete {
				return nil // what is in flight waits for this node's disk
			}
			id, _ := splitServerID(s.ID)
			return fmt.Errorf("%w: %s did not get the newest entries within %v", ErrNoSuccessor, id, settleTimeout)
		}
		select {
		case <-tick.C:
		case <-n.stop:
			return ErrClosed
		}
	}
}

// A request to take over leadership makes the voters elect this node although they have answered the
// present leader. hashicorp/raft's request names no term, and a node that was paused may read one late: from a former
// leader, or from the present one, which has led an earlier term too and has a new lease since. So the leader names its
// term in the field for its address, which no receiver of this request reads.
const leadingTerm = "term="

func nameTerm(args *raft.TimeoutNowRequest, term uint64) *raft.TimeoutNowRequest {
	named := *args
	named.Addr = strconv.AppendUint([]byte(leadingTerm), term, 10)
	return &named
}

// obeys reports whether this node takes over leadership when a server asks it to: only its leader of
// this term may.
func (n *Node) obeys(req *raft.TimeoutNowRequest) bool {
	r := n.running.Load()
	if r == nil || len(req.ID) == 0 {
		return true
	}
	term := r.CurrentTerm()
	if named, ok := bytes.CutPrefix(req.Addr, []byte(leadingTerm)); ok { // earlier builds name none
		if of, err := strconv.ParseUint(string(named), 10, 64); err != nil || of != term {
			return false
		}
	}
	if _, leader := r.LeaderWithID(); leader != "" && leader != raft.ServerID(req.ID) {
		return false
	}
	n.link.obeyed.Store(term)
	return true
}

// chosenIn returns a vote request as it may be sent: the leader's choice counts only for the term after the one in
// which it was made. Raft may have learned of another term since obeys has looked.
func chosenIn(term uint64, args *raft.RequestVoteRequest) *raft.RequestVoteRequest {
	if !args.LeadershipTransfer || args.Term == term+1 {
		return args
	}
	own := *args
	own.LeadershipTransfer = false
	return &own
}
