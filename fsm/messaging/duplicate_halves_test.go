package messaging_test

import (
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

const sharedHalf = "UNIQ_KEY=k,TRAN_MSG=true,PGROUP=p"

// replaceLeader starts a new term with a service that has nothing of the former leader's memory.
func (n *node) replaceLeader() {
	n.Service = n.raft.Service()
	n.raft.Lead(n.raft.State().Term + 1)
}

func TestARollbackLeavesTheCommitOfADuplicate(t *testing.T) {
	for name, meanwhile := range map[string]func(*node, *messaging.Send){
		"a new leader": func(n *node, _ *messaging.Send) { n.replaceLeader() },
		"given up":     func(n *node, half *messaging.Send) { n.giveUp(half) },
		"given up, and a new leader": func(n *node, half *messaging.Send) {
			n.giveUp(half)
			n.replaceLeader()
		},
		"deleted, and a new leader": func(n *node, half *messaging.Send) {
			for at := int64(0); at < n.raft.Store.SegmentSize(); {
				at = n.put("U", "", strings.Repeat("x", 4<<20)).PhyOffset
			}
			n.giveUp(half)
			n.change(command.LogTrim{MinOffset: n.raft.Store.SegmentSize()})
			eventually(n.t, "the trim", func() bool { return n.Span(record.HalfTopic, 0).First > half.QueueOffset })
			n.replaceLeader()
		},
		"a check has rolled back": func(n *node, half *messaging.Send) { is(n.t, n.rollBackForCheck(half), nil) },
		"two checks have rolled back": func(n *node, half *messaging.Send) {
			is(n.t, n.rollBackForCheck(half), nil)
			is(n.t, n.rollBackForCheck(half), nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newOutcomeNode(t)
				first, second := n.put("T", sharedHalf, "body"), retry("T", sharedHalf, "body")
				n.sendsAs(second, first)
				meanwhile(n, first)
				time.Sleep(2 * time.Minute) // The leader forgets the duplicates of ended transactions meanwhile.
				for range 2 {
					is(t, n.end(first, "p", false), nil)
				}
				if count := n.Span("T", 0).End; count != 0 {
					t.Fatalf("the rollback has stored %d messages", count)
				}
				is(t, n.end(second, "p", true), nil)
				if body := n.stored("T", 0, 0).Body; string(body) != "body" {
					t.Errorf("the commit has stored %q", body)
				}
			})
		})
	}
}

func TestRollbacksThatStayFinalAfterALeaderChange(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newOutcomeNode(t)
		withoutWindow, byOperator := n.open("without a window"), n.put("T", sharedHalf, "by an operator")
		n.replaceLeader()
		ofTheNewLeader := n.put("T", sharedHalf, "of the new leader")
		is(t, n.end(withoutWindow, "p", false), nil)
		is(t, n.end(ofTheNewLeader, "p", false), nil)
		is(t, n.Transactions.Decide(byOperator.PhyOffset, false, nil), nil)
		for _, half := range []*messaging.Send{withoutWindow, ofTheNewLeader, byOperator} {
			is(t, n.end(half, "p", true), messaging.ErrRolledBack)
		}
	})
}
