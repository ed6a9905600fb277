package messaging_test

import (
	"fmt"
	"net/netip"
	"testing"

	"raftmq/fsm/messaging"
	"raftmq/scripts/testkit"
)

// A consumer sends the object that it has received to the same topic, to try again later.
func TestReceivedMessageThatIsSentAgainIsStored(t *testing.T) {
	for more, deliver := range map[string]func(*node, *messaging.Send){
		"":                     nil,
		",DELAY=1":             func(n *node, m *messaging.Send) { n.raft.Tables.AdvanceDelay(1, m.QueueOffset+1) },
		",TIMER_DELAY_SEC=600": func(n *node, m *messaging.Send) { n.raft.Tables.SkipTimers(m.QueueOffset + 1) },
	} {
		t.Run(more, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newDedupNode(t, true)
				n.put("T", "UNIQ_KEY=k", "job")
				props := "UNIQ_KEY=k,CLUSTER=PeerCluster" + more
				for range 12 {
					round := retry("T", props, "job")
					if n.sendsAs(round, nil); deliver != nil {
						n.sendsAs(retry("T", props, "job"), round) // nobody can have received it yet
						deliver(n, round)
					}
				}
			})
		})
	}
}

func TestReceivedBatchThatIsSentAgainIsStored(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		for range 2 {
			n.sendsAs(batch("", "a\x02CLUSTER\x01c", "b\x02CLUSTER\x01c"), nil)
		}
		n.counted("T", 0, 2)
	})
}

// The commit of each transaction arrives after the half message of the next. As the stock clients do, the producer puts
// the transaction id of an answer into its object.
func TestOneObjectInManyTransactions(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		var sent []*messaging.Send
		for id := ""; len(sent) < 50; {
			m := n.put("T", "UNIQ_KEY=k,TRAN_MSG=true,PGROUP=p"+id, "body")
			if sent = append(sent, m); m.NeedsID {
				id = ",__transactionId__=k"
			}
		}
		for _, m := range sent {
			is(t, n.end(m, "p", true), nil)
		}
		if got := n.Span("T", 0).End; got != 50 {
			t.Errorf("50 committed transactions give %d messages", got)
		}
	})
}

// from returns a send of the process with a port, at a time.
func from(port uint16, millis int64, key string) *messaging.Send {
	m := message("T", "UNIQ_KEY="+key, "body")
	m.Message.BornTimestamp, m.Message.BornHost = millis, netip.AddrPortFrom(m.Message.BornHost.Addr(), port)
	return m
}

// goKey is a key of Go's remoting client: the address, process 1, no class loader, a whole second and a counter.
func goKey(counter int) string {
	return fmt.Sprintf("0A000007000100000000%08x%04x", 5_000_000, counter)
}

func TestEqualKeysOfTwoGoProcesses(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		for i, c := range []struct {
			name   string
			key    string
			port   uint16
			millis int64
			stored bool
		}{
			{"another process", goKey(1), 2, 999, true},
			{"a retry after an error", goKey(2), 1, 5, false},
			{"a retry after a timeout", goKey(3), 2, 1000, false},
			{"Java's retry on a new connection", "0A000007000118B4AAC2004C4B400001", 2, 5, false},
		} {
			t.Log(i, c.name)
			first := from(1, 0, c.key)
			if n.sendsAs(first, nil); c.stored {
				first = nil
			}
			n.sendsAs(from(c.port, c.millis, c.key), first)
		}

		first := from(1, 0, goKey(4))
		n.sendsAs(first, nil)
		n.raft.Lead(2)
		n.sendsAs(from(2, 5, goKey(4)), first) // a retry at another node after the leader has failed

		if got := n.sendTogether(from(1, 0, goKey(5)), from(2, 5, goKey(5))); got != 2 {
			t.Errorf("%d of two messages that were sent at once are stored", got)
		}
	})
}

// sendTogether makes all sends before any is applied, and returns how many messages are stored.
func (n *node) sendTogether(sends ...*messaging.Send) (stored int) {
	n.t.Helper()
	n.raft.Paused.Store(true)
	done := make(chan error, len(sends))
	for _, m := range sends {
		m.Done = func(err error) { done <- err }
		is(n.t, n.Send(m), nil)
	}
	stored = n.raft.Waiting()
	n.raft.Paused.Store(false)
	for range sends {
		is(n.t, <-done, nil)
	}
	return stored
}

// tries returns a send that a node has forwarded, and its repeat.
func tries(topic, props string, repeat messaging.Repeat) (first, again *messaging.Send) {
	first, again = message(topic, props, "body"), message(topic, props, "body")
	first.Options.MayRepeat, again.Options.Repeat = repeat, repeat
	if repeat == messaging.RepeatToAnyQueue {
		again.Message.QueueID = 1
	}
	return first, again
}

func TestNodesOwnRepeatToTheSameLeader(t *testing.T) {
	for _, c := range []struct {
		topic, props string
		index        bool
	}{{"U", "", true}, {"U", "", false}, {"T", ",CLUSTER=c", true}, {"U", ",TRAN_MSG=true,PGROUP=p", true}} {
		for _, repeat := range []messaging.Repeat{messaging.RepeatToQueue, messaging.RepeatToAnyQueue} {
			t.Run(fmt.Sprint(c, repeat), func(t *testing.T) {
				testkit.Bubble(t, func(t *testing.T) {
					n := newDedupNode(t, c.index)
					n.open("the first half message creates its topic")
					first, again := tries(c.topic, "UNIQ_KEY=proposed"+c.props, repeat)
					if got := n.sendTogether(first, again); got != 1 || string(first.IDs) != string(again.IDs) {
						t.Errorf("stored %d times while the first try was proposed", got)
					}
					first, again = tries(c.topic, "UNIQ_KEY=applied"+c.props, repeat)
					n.sendsAs(first, nil)
					n.sendsAs(again, first)

					// The first try was still on the old connection.
					first, again = tries(c.topic, "UNIQ_KEY=overtaken"+c.props, repeat)
					if n.sendsAs(again, nil); c.index {
						n.awaitIndex()
					}
					n.sendsAs(first, again)
				})
			})
		}
	}
}

func TestForwardedSendsAreNotComparedWithoutAWindow(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		var sends []*messaging.Send
		for range 3 {
			first, _ := tries("U", "UNIQ_KEY=k", messaging.RepeatToQueue)
			sends = append(sends, first)
		}
		if got := n.sendTogether(sends[:2]...); got != 2 {
			t.Errorf("%d of two are stored", got)
		}
		n.sendsAs(sends[2], nil)
		n.counted("U", 0, 0)
	})
}

// Gossip may name an earlier term for a while, so such sends can be many, and must leave room for real repeats.
func TestFirstTryOfAnEarlierTermIsNotRemembered(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		n.raft.Lead(2)
		for _, term := range []uint64{1, 2} {
			m, _ := tries("U", "UNIQ_KEY=k", messaging.RepeatToQueue)
			m.Options.ForwardedIn = term
			n.sendsAs(m, nil)
		}
	})
}

// After a transfer of leadership has failed, the leader's entries are applied although their proposals have failed.
func TestRepeatAfterLeadershipReturnsInTheSameTerm(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		n.put("T", "UNIQ_KEY=k", "the index was awaited in this term")
		for i := range 100 {
			first, again := tries("U", fmt.Sprint("UNIQ_KEY=k", i), messaging.RepeatToQueue)
			first.Options.MayRepeat = messaging.FirstTry
			n.sendsAs(first, nil)
			n.raft.Follow(1, "")
			n.raft.Lead(1)
			n.sendsAs(again, first)
		}
	})
}

func TestABatchThatEndsWithAUsedKeyIsNotInDoubt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		n.put("U", "", kilobyte)
		n.put("T", "UNIQ_KEY=k", "body")
		n.awaitIndex()
		n.sendsAs(batch("", "a", "k"), nil)
		n.counted("T", 0, 0)
	})
}
