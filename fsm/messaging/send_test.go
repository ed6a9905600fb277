package messaging_test

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
)

func batchOf(bodies ...string) (batch []byte) {
	for _, body := range bodies {
		batch = record.AppendBatchEntry(batch, record.BatchEntry{Body: []byte(body)})
	}
	return batch
}

func TestSendReportsWhereItIsStored(t *testing.T) {
	n := newNode(t)
	n.put("T", "", "first")
	m := message("T", "UNIQ_KEY=u1", string(batchOf("second", "third")))
	m.Options.Batch = true
	is(t, n.send(m), nil)
	ids := strings.Split(string(m.IDs), ",")
	if m.QueueOffset != 1 || string(m.UniqueKey) != "u1" || len(ids) != 2 || m.Unflushed {
		t.Fatalf("result %+v", m)
	}
	for i, body := range []string{"second", "third"} {
		got := n.stored("T", 0, int64(1+i))
		if id := record.AppendMessageID(nil, n.StoreHost, got.PhyOffset); string(got.Body) != body ||
			string(id) != ids[i] || property(got, "CLUSTER") != n.ClusterName {
			t.Errorf("message %d is %+v, and was reported as %s", i, got, ids[i])
		}
	}
	m.Done = func(err error) { is(t, err, nil) }
	if m.FinishLate(store.ErrFlushTimeout); !m.Unflushed {
		t.Error("a late flush is not reported")
	}
}

func TestSendRefusals(t *testing.T) {
	n := newNode(t, func(c *messaging.Config) { c.MaxMessageSize = 1000 })
	ninth := message("T", "", "x")
	ninth.Message.QueueID = 9
	request := message("T", "REPLY_TO_CLIENT=c", "x")
	request.OnRequest = func([]byte) error { return errors.New("no") }
	for reason, m := range map[messaging.Reason]*messaging.Send{
		messaging.ErrBlankTopic:         message(" ", "", "x"),
		messaging.ErrTopicCharacters:    message("a/b", "", "x"),
		messaging.ErrTopicLength:        message(strings.Repeat("t", record.MaxTopicLen+1), "", "x"),
		messaging.ErrReservedTopic:      message(record.HalfTopic, "", "x"),
		messaging.ErrNoTopic:            message("Missing", "", "x"),
		messaging.ErrNoQueue:            ninth,
		messaging.ErrForbidden:          request,
		messaging.ErrIllegalMessage:     message("T", "", ""),
		messaging.ErrInvalid:            message("T", "DELAY=soon", "x"),
		messaging.ErrTooLarge:           message("T", "", strings.Repeat("x", 1001)),
		messaging.ErrPropertiesTooLarge: message("T", "a="+strings.Repeat("x", 32_500), "x"),
	} {
		if err := n.send(m); !errors.Is(err, reason) || messaging.Temporary(err) {
			t.Errorf("the error is %v, want the final error %q", err, reason)
		}
	}
	e, _ := errors.AsType[*messaging.Error](n.send(ninth))
	if e.Name != "T" || e.Number != 9 || e.Topic.WriteQueueNums != 4 {
		t.Errorf("the facts are %#v", e)
	}
	if got := n.raft.Kinds[command.KindAppend].Load(); got != 0 {
		t.Errorf("%d refused messages were stored", got)
	}
}

func TestErrorsOfRaftAreTyped(t *testing.T) {
	n := newNode(t)
	for cause, reason := range map[error]messaging.Reason{
		raftnode.ErrNotLeader:      messaging.ErrNotLeader,
		raftnode.ErrClosed:         messaging.ErrNotLeader,
		raftnode.ErrLeadershipLost: messaging.ErrOutcomeUnknown,
		raftnode.ErrBusy:           messaging.ErrBusy,
		command.ErrNoResult:        messaging.ErrNoResult,
		errors.New("disk"):         messaging.ErrFailed,
	} {
		for _, when := range []*atomic.Pointer[error]{&n.raft.Refuse, &n.raft.Lose} {
			when.Store(&cause)
			err := n.send(message("T", "", "x"))
			when.Store(nil)
			if !errors.Is(err, reason) || !errors.Is(err, cause) || !messaging.Temporary(err) {
				t.Errorf("%v became %#v", cause, err)
			}
		}
	}
}

func TestFirstSendCreatesItsTopicOnce(t *testing.T) {
	n := newNode(t)
	n.raft.Paused.Store(true)
	var created atomic.Int32
	done := make(chan error, 3)
	for range cap(done) {
		m := message("New", "", "x")
		m.Options = messaging.SendOptions{DefaultTopic: []byte(record.AutoCreateTopic), DefaultQueues: 2}
		m.OnCreate = func(string) func() { return func() { created.Add(1) } }
		m.Done = func(err error) { done <- err }
		is(t, n.Send(m), nil)
	}
	n.raft.Paused.Store(false)
	for range cap(done) {
		is(t, <-done, nil)
	}
	topic, _ := n.raft.Tables.Topic("New")
	if topic.WriteQueueNums != 2 || created.Load() != 1 || n.Span("New", 0).End != 3 {
		t.Errorf("%+v was created %d times and has %+v", topic, created.Load(), n.Span("New", 0))
	}
}

func TestStoreMessageTakesPropertiesUpToTheirLimit(t *testing.T) {
	n := newNode(t)
	const limit = record.MaxPropertiesLen
	for size, want := range map[int]error{limit: nil, limit + 1: messaging.ErrTooLarge} {
		m := message("T", "k="+strings.Repeat("v", size-len("k=")), "x")
		stored := make(chan error, 1)
		n.StoreMessage(&m.Message, func(_ command.Result, err error) { stored <- err })
		is(t, <-stored, want)
	}
}

// TestEveryWriterAsksMayStore: no call stores a message while the disks of a majority are full.
func TestEveryWriterAsksMayStore(t *testing.T) {
	var full atomic.Bool
	n := newNode(t, func(c *messaging.Config) { c.PeersFull = full.Load })
	sent, half := n.put("T", "", "x"), n.put("T", "TRAN_MSG=true,PGROUP=p", "x")
	is(t, n.sendBack(sent.PhyOffset, -1), nil)
	stored := n.stored(record.DLQPrefix+"g", 0, 0)
	full.Store(true)
	is(t, n.send(message("T", "", "x")), messaging.ErrPeersFull)
	is(t, n.sendBack(sent.PhyOffset, 0), messaging.ErrPeersFull)
	is(t, n.end(half, "p", true), messaging.ErrPeersFull)
	is(t, n.ProposeRecords(&command.Proposal{}), messaging.ErrPeersFull)
	n.StoreMessage(&stored, func(_ command.Result, err error) { is(t, err, messaging.ErrPeersFull) })
	_, err := n.DeadLetters.Resend(t.Context(), "g", 1, 1)
	is(t, err, messaging.ErrPeersFull)
	is(t, n.commit(0, 1), nil)
	full.Store(false)
	if r, err := n.DeadLetters.Resend(t.Context(), "g", 1, 1); err != nil || r.Sent != 1 {
		t.Errorf("with space again: %+v, %v", r, err)
	}
}

// TestRefusalWarnings: the first of consecutive refusals is logged, and then one in many. A stored message ends the
// row.
func TestRefusalWarnings(t *testing.T) {
	var full atomic.Bool
	var log logLines
	n := newNode(t, log.use, func(c *messaging.Config) { c.PeersFull = full.Load })
	full.Store(true)
	for range messaging.RefusalsPerWarning {
		is(t, n.MayStore(), messaging.ErrPeersFull)
	}
	log.want(t, "refusing messages", 1)
	is(t, n.NoteRefused(messaging.ErrNotLeader), messaging.ErrNotLeader)
	log.want(t, "refusing messages", 2)
	full.Store(false)
	n.put("T", "", "x")
	full.Store(true)
	is(t, n.send(message("T", "", "x")), messaging.ErrPeersFull)
	log.want(t, "refusing messages", 3)
}

func TestSlowSendsShareAWarning(t *testing.T) {
	var log logLines
	var now atomic.Int64
	n := newNode(t, log.use, func(c *messaging.Config) {
		c.Now = func() time.Time { return time.Unix(1e9, now.Load()) }
	})
	sendFor := func(d time.Duration) {
		n.raft.Paused.Store(true)
		is(t, await(func(done func(error)) {
			m := message("T", "", "x")
			m.Done = done
			is(t, n.Send(m), nil)
			now.Add(int64(d))
			n.raft.Paused.Store(false)
		}), nil)
	}
	sendFor(messaging.SlowSend)
	log.want(t, "storing a message was slow", 0)
	for range 5 {
		sendFor(messaging.SlowSend + time.Millisecond)
	}
	log.want(t, "storing a message was slow", 1)
	sendFor(11 * time.Second)
	log.want(t, "suppressed=4", 1)
}

func (n *node) sendBack(phyOffset int64, level int32) error {
	req := messaging.SendBack{Group: "g", PhyOffset: phyOffset, DelayLevel: level}
	req.RetryLimit = messaging.RetryLimit{Times: 1, Set: true}
	return await(func(done func(error)) { n.Retries.SendBack(req, done) })
}

// TestWayOfAFailedMessage: it waits for a retry, becomes a dead letter, and is resent once.
func TestWayOfAFailedMessage(t *testing.T) {
	n := newNode(t)
	sent := n.put("T", "KEYS=k", "poison")
	is(t, n.sendBack(sent.PhyOffset+1, 0), messaging.ErrNoMessage)
	is(t, n.sendBack(sent.PhyOffset, 0), nil)
	retry := n.stored(record.ScheduleTopic, 2, 0)
	if retry.ReconsumeTimes != 1 || property(retry, "REAL_TOPIC") != "%RETRY%g" ||
		property(retry, "ORIGIN_MESSAGE_ID") != string(sent.IDs) {
		t.Errorf("the retry is %d, %q", retry.ReconsumeTimes, retry.Properties)
	}
	is(t, n.sendBack(retry.PhyOffset, 0), nil)
	if dead := n.stored("%DLQ%g", 0, 0); string(dead.Body) != "poison" || property(dead, "RETRY_TOPIC") != "T" {
		t.Errorf("the dead letter is %q, %q", dead.Body, dead.Properties)
	}
	for _, want := range []int{1, 0} {
		got, err := n.DeadLetters.Resend(t.Context(), "g", 9, 9)
		if err != nil || got.Sent != want || got.Next != 1 || got.End != 1 {
			t.Errorf("resent %+v, %v; want %d", got, err, want)
		}
	}
	if again := n.stored("%RETRY%g", 0, 0); again.ReconsumeTimes != 0 || property(again, "KEYS") != "k" {
		t.Errorf("the resent message is %d, %q", again.ReconsumeTimes, again.Properties)
	}
}

func (n *node) end(half *messaging.Send, group string, commit bool) error {
	req := messaging.End{PhyOffset: half.PhyOffset, QueueOffset: half.QueueOffset, Group: group, Commit: commit}
	return await(func(done func(error)) { n.Transactions.End(req, done) })
}

func TestTransactionEndsOnce(t *testing.T) {
	n := newNode(t)
	kept, dropped := n.put("T", "TRAN_MSG=true,PGROUP=p", "kept"), n.put("T", "TRAN_MSG=true,PGROUP=p", "dropped")
	if got := n.Span("T", 0).End; got != 0 {
		t.Fatalf("consumers see %d half messages", got)
	}
	is(t, n.end(kept, "other", true), messaging.ErrWrongProducerGroup)
	is(t, n.end(&messaging.Send{PhyOffset: kept.PhyOffset, QueueOffset: 1}, "p", true), messaging.ErrWrongHalfOffset)
	for _, commit := range []bool{false, true} {
		is(t, n.end(dropped, "p", commit), nil)
		is(t, n.end(kept, "p", true), nil)
	}
	committed := n.stored("T", 0, 0)
	if string(committed.Body) != "kept" || n.Span("T", 0).End != 1 {
		t.Errorf("the queue has %q and ends at %d", committed.Body, n.Span("T", 0).End)
	}
	is(t, n.end(&messaging.Send{PhyOffset: committed.PhyOffset}, "p", true), messaging.ErrNoMessage)
	is(t, await(func(done func(error)) { n.Transactions.ResumeHalf(kept.PhyOffset, nil, done) }),
		messaging.ErrNotResumable)
}

func TestFullDiskIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // The next check of the disk would find space.
		n := newNode(t)
		synctest.Wait()
		n.raft.Store.ReleaseReserve()
		err := n.send(message("T", "", "x"))
		if is(t, err, messaging.ErrNotWriteable); !strings.Contains(err.Error(), "disk is full") {
			t.Errorf("the error is %q", err)
		}
	})
}

func TestAMessageOfABatchLosesThePropertiesOfItsDelivery(t *testing.T) {
	n := newNode(t)
	for _, name := range []string{record.PropertyHandle, record.PropertyStoredFirst, record.PropertyLiteLink} {
		m := batch("", "k\x02"+name+"\x011")
		is(t, n.send(m), nil)
		stored := n.stored("T", m.QueueID, m.QueueOffset)
		equal(t, "the property "+name, property(stored, name), "")
		equal(t, "the key", property(stored, record.PropertyUniqKey), "k")
	}
}
