package messaging_test

import (
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/scripts/testkit"
)

// newDedupNode returns a leader whose topic T has a window of two minutes. Its topic U has none.
func newDedupNode(t testing.TB, index bool) *node {
	n := newNodeOn(t, store.Config{MessageIndexEnable: index, MaxHashSlotNum: 100_000, MaxIndexNum: 400_000})
	n.change(command.Raise{Level: command.LevelTimers})
	n.change(command.TopicPut{Topic: messaging.NewTopic("U", 4)})
	n.setWindow("T")
	return n
}

func (n *node) setWindow(topic string) {
	n.change(command.KVPut{
		Namespace: metadata.AttributesNamespace,
		Key:       topic,
		Value:     "dedup.window=2m,message.type=UNSPECIFIED",
	})
}

// retry is a send as a client repeats it: later, on another connection and to another queue.
func retry(topic, props, body string) *messaging.Send {
	m := message(topic, props, body)
	m.Message.QueueID, m.Message.BornTimestamp, m.Message.BornHost = 2, 77, netip.MustParseAddrPort("10.0.0.7:4001")
	return m
}

// sendsAs fails the test unless a send is answered with the place of first, or is stored if first is nil.
func (n *node) sendsAs(m, first *messaging.Send) {
	n.t.Helper()
	_, before := n.raft.Store.LogRange()
	is(n.t, n.send(m), nil)
	_, after := n.raft.Store.LogRange()
	if first == nil {
		if m.PhyOffset < before || after == before {
			n.t.Fatalf("the message was not stored: it is at %d, the log ended at %d", m.PhyOffset, before)
		}
		return
	}
	place := func(m *messaging.Send) string {
		return fmt.Sprintf("%s %d/%d %s", m.IDs, m.QueueID, m.QueueOffset, m.RecallHandle)
	}
	if after != before || place(m) != place(first) {
		n.t.Fatalf("%d bytes were stored, and the answer is %s; want %s", after-before, place(m), place(first))
	}
}

func (n *node) counted(topic string, duplicates, inDoubt int64) {
	n.t.Helper()
	dropped, doubted := n.Counts.Items.Get(stats.TopicDuplicates, topic), n.Counts.Items.Get(stats.TopicInDoubt, topic)
	if dropped.Value() != duplicates || doubted.Value() != inDoubt {
		n.t.Errorf("%d duplicates and %d in doubt, want %d and %d", dropped.Value(), doubted.Value(), duplicates,
			inDoubt)
	}
}

func TestRetryGetsTheFirstCopy(t *testing.T) {
	for _, more := range []string{"", ",DELAY=5", ",TRAN_MSG=true,PGROUP=p", ",TIMER_DELAY_SEC=600"} {
		t.Run(more, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				n := newDedupNode(t, true)
				n.put("T", "UNIQ_KEY=other"+more, "body")
				first := n.put("T", "UNIQ_KEY=k,a=1,b=2"+more, "body")
				n.sendsAs(retry("T", "b=2,UNIQ_KEY=k,a=1"+more, "body"), first)

				// Another leader has no claims and its own address.
				n.raft.Follow(2, "n2")
				n.Close()
				n.Service = n.raft.Service(func(c *messaging.Config) {
					c.StoreHost = netip.MustParseAddrPort(
						"10.1.1.1:1")
				})
				n.raft.Lead(3)
				n.raft.Clock.Store(int64(100 * time.Second))
				n.sendsAs(retry("T", "UNIQ_KEY=k,a=1,b=2"+more, "body"), first)
				n.counted("T", 1, 0)

				n.raft.Clock.Store(int64(121 * time.Second))
				n.sendsAs(retry("T", "UNIQ_KEY=k,a=1,b=2"+more, "body"), nil)
			})
		})
	}
}

func TestOnlyEqualSendsAreDuplicates(t *testing.T) {
	n := newDedupNode(t, true)
	n.change(command.TopicPut{Topic: messaging.NewTopic("V", 4)})
	n.setWindow("V")
	with := func(more string) func(*record.Message) {
		return func(m *record.Message) { m.Properties = append(m.Properties, more...) }
	}
	for name, change := range map[string]func(*record.Message){
		"body":           func(m *record.Message) { m.Body = []byte("bodY") },
		"longer body":    func(m *record.Message) { m.Body = []byte("body ") },
		"host":           func(m *record.Message) { m.BornHost = netip.MustParseAddrPort("10.0.0.8:4000") },
		"topic":          func(m *record.Message) { m.Topic = []byte("V") },
		"flag":           func(m *record.Message) { m.Flag = 1 },
		"compression":    func(m *record.Message) { m.SysFlag = record.SysFlagCompressed },
		"consumed again": func(m *record.Message) { m.ReconsumeTimes = 1 },
		"property value": with("\x02a\x012"),
		"new property":   with("\x02b\x011"),
		"real queue":     with("\x02REAL_QID\x011"),
		"delay":          with("\x02DELAY\x011"),
		"transaction":    with("\x02TRAN_MSG\x01true"),
		"key":            with("\x02UNIQ_KEY\x01new"),
	} {
		t.Run(name, func(t *testing.T) {
			n.t = t
			props := "a=1,UNIQ_KEY=" + name
			n.put("T", props, "body")
			m := retry("T", props, "body")
			change(&m.Message)
			n.sendsAs(m, nil)
		})
	}
	n.t = t
	n.counted("T", 0, 0)

	// These are never compared: a topic without a window, a retry of a consumer, and a message without a key.
	n.change(command.TopicPut{Topic: messaging.NewTopic("%DLQ%g", 4)})
	n.change(command.TopicPut{Topic: messaging.NewTopic("%RETRY%g", 4)})
	n.setWindow("%DLQ%g")
	n.setWindow("%RETRY%g")
	for topic, props := range map[string]string{"U": "UNIQ_KEY=k", "%RETRY%g": "UNIQ_KEY=k", "%DLQ%g": "UNIQ_KEY=k",
		"T": ""} {
		n.put(topic, props, "body")
		n.sendsAs(message(topic, props, "body"), nil)
	}
	n.counted("T", 0, 2)
	n.counted("U", 0, 0)
}

// One key with many bodies is what Go's client makes above 65,536 messages per second, or a reused Message object.
func TestTooManyCandidatesAreInDoubt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		var sent []*messaging.Send
		for i := range 9 {
			sent = append(sent, n.put("T", "UNIQ_KEY=k", fmt.Sprint(i)))
		}
		n.counted("T", 0, 0)
		n.raft.Lead(2)
		n.sendsAs(retry("T", "UNIQ_KEY=k", "8"), sent[8])
		n.sendsAs(retry("T", "UNIQ_KEY=k", "0"), nil)
		n.counted("T", 1, 1)
	})
}

func batch(props string, entries ...string) *messaging.Send {
	m := retry("T", props, "")
	m.Options.Batch = true
	for _, e := range entries {
		m.Message.Body = record.AppendBatchEntry(m.Message.Body,
			record.BatchEntry{Body: []byte("body " + e), Properties: []byte("UNIQ_KEY\x01" + e)})
	}
	return m
}

func TestBatchIsADuplicateAsAWhole(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		entries := []string{"a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"}
		for term, props := range []string{"WAIT=true", "UNIQ_KEY=batch"} { // as the clients of 4.9 and 5.x send it
			first := batch(props, entries...)
			n.sendsAs(first, nil)
			n.sendsAs(batch(props, entries...), first)
			n.raft.Lead(uint64(term) + 2)
			n.sendsAs(batch(props, entries...), first)
			n.sendsAs(batch(props, append([]string{"z"}, entries[1:]...)...), nil)
			n.sendsAs(batch(props, "a", "x", "k"), nil)
		}
	})
}

func TestRetryWaitsForTheFirstCopy(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		for _, outcome := range []error{nil, raftnode.ErrLeadershipLost} {
			n := newDedupNode(t, true)
			n.raft.Paused.Store(true)
			done := make(chan error, 2)
			sends := []*messaging.Send{message("T", "UNIQ_KEY=k", "body"), retry("T", "UNIQ_KEY=k", "body")}
			for _, m := range sends {
				m.Done = func(err error) { done <- err }
				body := m.Message.Body
				is(t, n.Send(m), nil)
				clear(body) // the connection's reader uses its buffer again
			}
			if len(done) > 0 || n.raft.Waiting() != 1 {
				t.Fatalf("%d answers before the commit, %d proposals", len(done), n.raft.Waiting())
			}
			var want error
			if outcome != nil {
				n.raft.Lose.Store(&outcome)
				want = messaging.ErrOutcomeUnknown
			}
			n.raft.Paused.Store(false)
			is(t, <-done, want)
			is(t, <-done, want)
			if outcome != nil {
				n.sendsAs(retry("T", "UNIQ_KEY=k", "body"), nil)
			} else if string(sends[0].IDs) != string(sends[1].IDs) || sends[1].QueueID != 0 {
				t.Errorf("the retry has id %s in queue %d, want %s", sends[1].IDs, sends[1].QueueID, sends[0].IDs)
			}
		}
	})
}

func TestRefusedSendLeavesNoClaim(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		busy := raftnode.ErrBusy
		n.raft.Refuse.Store(&busy)
		is(t, n.send(message("T", "UNIQ_KEY=k", "body")), messaging.ErrBusy)
		n.raft.Refuse.Store(nil)
		n.sendsAs(retry("T", "UNIQ_KEY=k", "body"), nil)
	})
}

// What a check has found in one term says nothing in a later one, in which the node leads again.
func TestElectionDuringTheCheck(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		var elect atomic.Pointer[func()]
		n := newNodeOn(t, store.Config{MessageIndexEnable: true, MaxHashSlotNum: 1000, MaxIndexNum: 4000},
			func(c *messaging.Config) {
				c.Now = func() time.Time { // The check reads the clock.
					if f := elect.Swap(nil); f != nil {
						(*f)()
						elect.Store(f)
					}
					return time.Now()
				}
			})
		n.change(command.Raise{Level: command.LevelTimers})
		n.setWindow("T")
		var mu sync.Mutex
		elections := true // guarded by mu
		again := func() {
			mu.Lock()
			defer mu.Unlock()
			if elections {
				n.raft.Lead(n.raft.State().Term + 2)
			}
		}
		elect.Store(&again)
		var err error
		key := ""
		for i := 0; err == nil && i < 100; i++ { // Another goroutine that reads the clock may have had the election.
			key = fmt.Sprint("UNIQ_KEY=", i)
			err = n.send(message("T", key, "a"))
		}
		is(t, err, messaging.ErrNotLeader)
		mu.Lock()
		elections = false
		mu.Unlock()
		first := message("T", key, "a")
		n.sendsAs(first, nil)
		n.sendsAs(retry("T", key, "a"), first)
	})
}

// Senders race with each other, with Apply and with the index.
func TestRacingRetriesAreStoredOnce(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const senders, messages = 6, 3000
		n := newDedupNode(t, true)
		ids := make([][]string, senders)
		var wg sync.WaitGroup
		for s := range senders {
			wg.Go(func() {
				for i := range messages {
					m := message("T", fmt.Sprint("UNIQ_KEY=key", i), "body")
					m.Message.QueueID = int32(s % 4)
					if err := n.send(m); err != nil {
						t.Error(err)
						return
					}
					ids[s] = append(ids[s], string(m.IDs))
				}
			})
		}
		wg.Wait()
		stored := int64(0)
		for q := range int32(4) {
			stored += n.Span("T", q).End
		}
		for s := range ids {
			if stored != messages || fmt.Sprint(ids[s]) != fmt.Sprint(ids[0]) {
				t.Fatalf("%d messages are stored, want %d; or sender %d got other ids", stored, messages, s)
			}
		}
		n.counted("T", (senders-1)*messages, 0)
	})
}

func TestNodesOwnRepeatNeedsNoWindow(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		for i, c := range []struct {
			change func(*messaging.Send)
			stored bool
		}{
			{func(*messaging.Send) {}, false},
			{func(m *messaging.Send) { m.Message.QueueID, m.Options.Repeat = 1, messaging.RepeatToAnyQueue }, false},
			{func(m *messaging.Send) { m.Message.QueueID = 1 }, true},
			{func(m *messaging.Send) { m.Message.BornTimestamp++ }, true},
			{func(m *messaging.Send) { m.Message.BornHost = netip.MustParseAddrPort("10.0.0.7:4001") }, true},
			{func(m *messaging.Send) { m.Options.Repeat = messaging.FirstTry }, true},
		} {
			props := fmt.Sprint("UNIQ_KEY=k", i)
			first, again := n.put("U", props, "body"), message("U", props, "body")
			n.raft.Lead(uint64(i) + 2)
			again.Options.Repeat = messaging.RepeatToQueue
			if c.change(again); c.stored {
				first = nil
			}
			n.sendsAs(again, first)
		}
		n.counted("U", 2, 0)
	})
}

func TestHalfMessageCountsWhileItIsOpen(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		const props = "UNIQ_KEY=k,TRAN_MSG=true,PGROUP=p"
		n := newDedupNode(t, true)
		first := n.put("T", props, "body")
		is(t, n.end(first, "p", false), nil)
		second := retry("T", props, "body")
		n.sendsAs(second, nil)

		// The rollback is proposed when the object is sent again.
		n.raft.Paused.Store(true)
		done, third := make(chan error, 2), retry("T", props, "body")
		third.Done = func(err error) { done <- err }
		n.Transactions.End(messaging.End{PhyOffset: second.PhyOffset, QueueOffset: second.QueueOffset, Group: "p"},
			third.Done)
		is(t, n.Send(third), nil)
		n.raft.Paused.Store(false)
		is(t, <-done, nil)
		is(t, <-done, nil)
		if third.QueueOffset != 2 {
			t.Fatalf("the third transaction has the half message at offset %d", third.QueueOffset)
		}

		// The one-way rollback arrives after the next transaction has begun. That one's commit must not be lost.
		fourth := retry("T", props, "body")
		n.sendsAs(fourth, third)
		is(t, n.end(third, "p", false), nil)
		is(t, n.end(fourth, "p", true), nil)
		if got := n.Span("T", 2).End; got != 1 {
			t.Errorf("%d messages are committed, want 1", got)
		}
	})
}

// A node's repeat of the next transaction's half message is no repeat of the first one's.
func TestLateRollbackSparesATransactionThatANodeHasRepeated(t *testing.T) {
	for name, options := range map[string]messaging.SendOptions{
		"a repeat":                       {Repeat: messaging.RepeatToQueue},
		"a first try of an earlier term": {MayRepeat: messaging.RepeatToQueue, ForwardedIn: 1},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) {
				const props = "UNIQ_KEY=k,TRAN_MSG=true,PGROUP=p"
				n := newDedupNode(t, true)
				n.raft.Lead(2)
				first, second := n.put("T", props, "body"), retry("T", props, "body")
				second.Options = options
				n.sendsAs(second, first)
				is(t, n.end(first, "p", false), nil)
				is(t, n.end(second, "p", true), nil)
				if got := n.Span("T", second.QueueID).End; got != 1 {
					t.Errorf("%d messages are committed, want 1", got)
				}
			})
		})
	}
}

func TestCopyThatNobodyWillConsumeDoesNotCount(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, true)
		for i := range 200 {
			props := fmt.Sprint("TIMER_DELAY_SEC=600,UNIQ_KEY=timer", i)
			_, err := n.recall("T", n.put("T", props, "body").RecallHandle)
			is(t, err, nil)
			again := retry("T", props, "body")
			n.sendsAs(again, nil)
			n.sendsAs(retry("T", props, "body"), again)
		}

		// A recall may also be a timer message that names the key.
		const timed = "TIMER_DELAY_SEC=600,UNIQ_KEY=t"
		n.put("T", timed, "body")
		n.put("T", "TIMER_DELAY_SEC=600,UNIQ_KEY=recall,TIMER_DEL_UNIQKEY=t", "0")
		n.sendsAs(retry("T", timed, "body"), nil)

		n.put("T", "UNIQ_KEY=k", "body")
		n.change(command.TopicDelete{Topic: "T"})
		n.change(command.TopicPut{Topic: messaging.NewTopic("T", 4)})
		n.setWindow("T")
		n.sendsAs(retry("T", "UNIQ_KEY=k", "body"), nil)
		n.sendsAs(retry("T", timed, "body"), nil)
	})
}

func TestWithoutAnIndexSendsAreInDoubt(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newDedupNode(t, false)
		first := n.put("T", "UNIQ_KEY=k", "body")
		n.sendsAs(retry("T", "UNIQ_KEY=k", "body"), first) // this leader still has the claim
		n.counted("T", 1, 1)

		const timed = "TIMER_DELAY_SEC=600,UNIQ_KEY=t"
		_, err := n.recall("T", n.put("T", timed, "body").RecallHandle)
		is(t, err, nil)
		n.sendsAs(retry("T", timed, "body"), nil)
	})
}

// BenchmarkSendWithWindow shows what the check costs a send of 1 KiB that is not a duplicate.
func BenchmarkSendWithWindow(b *testing.B) {
	for _, topic := range []string{"U", "T"} {
		b.Run(map[string]string{"U": "off", "T": "on"}[topic], func(b *testing.B) {
			n := newDedupNode(b, true)
			free := make(chan *messaging.Send, 256)
			for range cap(free) {
				m := &messaging.Send{}
				m.Done = func(error) { free <- m }
				free <- m
			}
			msg := message(topic, "", string(make([]byte, 1024))).Message
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				m := <-free
				msg.Properties = fmt.Appendf(msg.Properties[:0], "UNIQ_KEY\x01%032X", i)
				m.Message = msg
				is(b, n.Send(m), nil)
			}
			for range cap(free) {
				<-free
			}
		})
	}
}
