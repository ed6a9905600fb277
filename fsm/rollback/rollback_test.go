package rollback

import (
	"context"
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

// world has one queue, in which each message takes one byte of the log.
type world struct {
	*Guard
	t        *testing.T
	tables   *metadata.Tables
	low, end int64
	now      time.Time
}

func (w *world) LogRange() (low, end int64) { return w.low, w.end }

func (w *world) OffsetAtPosition(_ string, _ int32, position int64) (int64, error) {
	return min(position, w.end), nil
}

func (w *world) commit(_ context.Context, changes ...command.Change) error {
	for _, change := range changes {
		switch c := change.(type) {
		case command.KVPut:
			w.must(w.tables.PutKV(c))
		case command.KVDelete:
			w.must(w.tables.DeleteKV(c))
		}
	}
	return nil
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// elect replaces the leader by a node that knows only the tables.
func (w *world) elect(first bool) {
	w.Guard = New(Config{
		Tables:  w.tables,
		Log:     w,
		Span:    func(string, int32) (int64, int64) { return w.LogRange() },
		Current: func() bool { return true },
		CatchUp: func() bool { return w.cfg.Current() },
		Commit:  w.commit,
		Now:     func() time.Time { return w.now },
		Logger:  hclog.NewNullLogger(),
	})
	w.must(w.Prepare(w.t.Context(), first, w.commit))
}

// restore makes the present end of the log the position of a rollback, and then stores 90 messages.
func (w *world) restore() {
	w.must(w.tables.PutKV(metadata.RollbackAt(metadata.RollbackPending)))
	w.elect(true)
	w.end += 90
}

func newWorld(t *testing.T) *world {
	return &world{t: t, tables: metadata.New(), end: 10, now: time.UnixMilli(1000)}
}

func (w *world) pass(d time.Duration) {
	w.must(w.record(w.t.Context()))
	w.now = w.now.Add(d)
	w.must(w.record(w.t.Context()))
}

// onlyGroup stands for heartbeats that name one consumer group.
type onlyGroup string

func (g onlyGroup) Neighbors(_ uint64, group, _ []byte) (announced, pullConsumers, pushConsumers bool) {
	return string(group) == string(g), string(group) != string(g), false
}

// connect returns a consumer on a new connection. With a host, it is a broadcasting consumer.
func connect(host string) Consumer {
	addr, _ := netip.ParseAddr(host)
	return Consumer{
		Conn:         make(chan struct{}),
		Host:         addr,
		Group:        []byte("g"),
		Topic:        []byte("t"),
		Broadcasting: host != "",
		Sender:       LitePull,
		Heartbeats:   onlyGroup("g"),
	}
}

func (w *world) expectRead(c Consumer, offset, want int64) {
	w.t.Helper()
	got := offset
	if resume, stale := w.Pull(c, offset, -1); stale {
		got = resume
	}
	if got != want {
		w.t.Errorf("a pull at %d continues at %d, want %d", offset, got, want)
	}
}

func TestEachBroadcastingHostIsMovedBackOnce(t *testing.T) {
	w := newWorld(t)
	w.restore()
	c := connect("192.0.2.1")
	w.expectRead(c, 40, 10)
	w.expectRead(c, 10, 10)
	w.expectRead(c, 40, 40)
	w.pass(time.Minute)
	w.expectRead(connect("192.0.2.1"), 50, 10) // another process on that host
	w.pass(ReturnTime)
	w.elect(false)
	w.expectRead(connect("192.0.2.1"), 60, 60)
	w.expectRead(connect("192.0.2.1"), 40, 10) // Its file keeps the stale offset until it has passed that offset.
	w.expectRead(connect("192.0.2.2"), 60, 10)
	w.restore()
	w.expectRead(connect("192.0.2.1"), 150, 100)
}

// A lite pull consumer fetches ahead, and commits its old offset until the application has polled.
func TestStaleCommitAfterTheMove(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.restore()
	w.expectRead(c, 40, 10)
	w.expectRead(c, 10, 10)
	for _, step := range []struct {
		offset int64
		stale  bool
	}{{40, true}, {500, true}, {20, false}, {40, false}} {
		if _, stale := w.Commit(c, step.offset); stale != step.stale {
			t.Errorf("the commit of %d is stale: %t, want %t", step.offset, stale, step.stale)
		}
	}
}

func TestRollbackIsForgottenWithItsMessages(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.expectRead(connect("192.0.2.1"), 40, 10)
	w.expectRead(connect("192.0.2.1"), 10, 10)
	w.pass(time.Second)
	keys := w.tables.KVNamespace(metadata.RemovedNamespace)
	if keys["rollback position"] != "10" || keys["rollback return g t 0 192.0.2.1"] != "1000 0" {
		t.Errorf("the stored form has changed: %q", keys)
	}
	w.low = 11
	w.pass(time.Second)
	w.expectRead(connect("192.0.2.2"), 40, 11)
	w.pass(ReturnTime)
	if keys := w.tables.KVNamespace(metadata.RemovedNamespace); keys != nil {
		t.Errorf("the tables keep %q", keys)
	}
}

func TestDetectionOfAnEarlierCopy(t *testing.T) {
	for name, c := range map[string]struct {
		first    bool
		after    time.Duration
		commit   int64
		detected bool
	}{
		"ahead of the queue":  {true, time.Minute, 50, true},
		"an ordinary restart": {true, time.Minute, 10, false},
		"only a wrong pull":   {true, time.Minute, -1, false},
		"after a failover":    {false, time.Minute, 50, false},
		"long after":          {true, 2 * ReturnTime, 50, false},
	} {
		w := newWorld(t)
		w.elect(c.first)
		w.pass(c.after)
		w.Pull(connect(""), 50, c.commit)
		w.pass(time.Second)
		if _, detected := w.tables.Rollback(); detected != c.detected {
			t.Errorf("%s: detected is %t", name, detected)
		}
	}
}

// The application of a lite pull consumer still works on the lost messages 30 to 39 after the consumer was moved back.
func TestCommitsOfBufferedLostMessages(t *testing.T) {
	for name, c := range map[string]struct {
		after  time.Duration
		pulled int64
		commit int64
	}{
		"it has gone back":            {0, 60, 15},
		"it has passed the old pull":  {0, 60, 41},
		"it has consumed all it has":  {0, 38, 38},
		"its buffer must be finished": {2 * ReturnTime, 60, 37},
	} {
		w, lite := newWorld(t), connect("")
		w.restore()
		w.expectRead(lite, 40, 10)
		w.expectRead(lite, 10, 10)
		w.expectRead(lite, c.pulled, c.pulled)
		for _, offset := range []int64{30, 35, 35} {
			if _, stale := w.Commit(lite, offset); !stale {
				t.Errorf("%s: the commit of %d skips new messages", name, offset)
			}
		}
		w.pass(c.after)
		if _, stale := w.Commit(lite, c.commit); stale {
			t.Errorf("%s: the commit of %d is refused", name, c.commit)
		}
	}
}

func TestTheBufferOutlivesTheConnection(t *testing.T) {
	w, lite := newWorld(t), connect("")
	w.restore()
	w.expectRead(lite, 40, 10)
	w.expectRead(lite, 10, 10)
	w.pass(time.Second)
	w.elect(false)
	lite = connect("")
	w.expectRead(lite, 15, 10)
	w.expectRead(lite, 10, 10)
	if _, stale := w.Commit(lite, 35); !stale {
		t.Error("the commit skips new messages")
	}
}

func TestASearchAllowsOnlyItsResult(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.restore()
	w.Told(c.Conn, "t", 0, 25)
	w.expectRead(c, 40, 10)
	w.expectRead(c, 25, 25)
}

func TestAnEarlierCopyWhileARollbackIsOnRecord(t *testing.T) {
	w := newWorld(t)
	w.restore()
	w.expectRead(connect("192.0.2.1"), 10, 10)
	w.pass(2 * ReturnTime)

	w.elect(true) // The copy ends at 100, and the consumers have reached 120 and 200.
	w.end = 150
	w.Pull(connect(""), 200, 200)
	w.pass(time.Second)
	w.expectRead(connect("192.0.2.1"), 120, 10)
}

func TestAnEndAllowsNoLaterOffset(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.restore()
	w.ToldEnd(c.Conn, "t", 0, 25)
	w.expectRead(c, 40, 10)
	w.expectRead(c, 25, 25)
}

func TestASeekOfAConsumerGroupThatNoHeartbeatHasNamed(t *testing.T) {
	w, stale := newWorld(t), connect("")
	w.restore()
	seeker := stale
	seeker.Group = []byte("started-later")
	w.ToldFirst(seeker.Conn, "t", 0)
	w.ToldEnd(seeker.Conn, "t", 0, 100)
	w.expectRead(stale, 40, 40)
	w.expectRead(seeker, 70, 10)
	if _, refused := w.Commit(stale, 50); !refused {
		t.Error("the commit skips new messages")
	}
	w.expectRead(stale, 50, 10)
	w.expectRead(stale, 10, 10)
}

func TestARevokedSeekMovesNoConsumerForward(t *testing.T) {
	w, seeker := newWorld(t), connect("")
	w.restore()
	other := seeker
	other.Group = []byte("started-later")
	w.ToldFirst(seeker.Conn, "t", 0)
	w.ToldEnd(seeker.Conn, "t", 0, 100)
	w.expectRead(seeker, 40, 40)
	w.expectRead(other, 10, 10)
	w.expectRead(seeker, 3, 3)
}

// The queue ended at 10 at the start, and ends at 100 when a consumer names the offset 40.
func TestDetectionOfAnOvertakenConsumer(t *testing.T) {
	served := func(reads ...Read) Report { return Report{Complete: true, LogEnd: 10, Reads: reads} }
	for name, c := range map[string]struct {
		given    int64
		reports  []Report
		detected bool
	}{
		"no node has given it":  {0, []Report{served()}, true},
		"the leader gave less":  {39, nil, true},
		"the leader gave it":    {40, nil, false},
		"two followers in turn": {0, []Report{served(Read{From: 20, To: 40}), served(Read{From: 5, To: 20})}, false},
		"stale at a follower":   {0, []Report{served(Read{From: 5, To: 20}, Read{From: 30, To: 40})}, true},
		"a silent follower":     {0, []Report{served(), {}}, false},
		"a restarted follower":  {0, []Report{{Complete: true, LogEnd: 50}}, false},
		"an emptied follower":   {0, []Report{{Complete: true}}, false},
	} {
		w, consumer := newWorld(t), connect("")
		w.elect(true)
		w.end = 100
		w.Gave("other", "t", 0, 100)
		w.Gave("g", "t", 0, c.given)
		w.Investigate(consumer, 40, c.reports)
		if _, detected := w.Position(); detected != c.detected {
			t.Errorf("%s: detected is %t", name, detected)
		}
		if w.Unexplained(consumer, 40) {
			t.Errorf("%s: the request would wait again", name)
		}
	}
}

func TestAQueueThatLagsProvesNothing(t *testing.T) {
	w := newWorld(t)
	w.elect(true)
	w.cfg.Current = func() bool { return false }
	w.end = 5
	if w.Unexplained(connect(""), 8) {
		t.Error("an offset from before the start is unexplained")
	}
	w.end = 100
	if !w.Unexplained(connect(""), 40) {
		t.Error("a busy leader overlooks a stale offset")
	}
}

func TestTheJournalOfAFollower(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.elect(false)
	w.Served(c, 5, 20)
	if n := testing.AllocsPerRun(10, func() { w.Served(c, 20, 30) }); n != 0 {
		t.Errorf("a pull allocates %v times", n)
	}
	text, err := json.Marshal(w.Report("g", "t", 0))
	w.must(err)
	if string(text) != `{"complete":true,"logEnd":10,"reads":[{"from":5,"to":30,"maySeek":true}]}` {
		t.Errorf("the report is %s", text)
	}
	w.pass(2 * ReturnTime)
	w.Served(c, 30, 40)
	if w.Report("g", "t", 0).Complete {
		t.Error("the journal has not ended")
	}
}
