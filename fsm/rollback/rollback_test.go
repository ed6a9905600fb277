package rollback

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// world has one queue, in which each message takes one byte of the log.
type world struct {
	*Guard
	t        *testing.T
	tables   *metadata.Tables
	low, end int64
	now      time.Time

	resetMoves bool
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
		case command.OffsetsCommit:
			w.must(w.tables.CommitOffsets(c))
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
		Tables:       w.tables,
		Log:          w,
		Span:         func(string, int32) (int64, int64) { return w.LogRange() },
		CatchUp:      func() bool { return true },
		AwaitCommits: func(context.Context) error { return nil },
		ResetMoves:   func([]byte, []byte, int32) bool { return w.resetMoves },
		Commit:       w.commit,
		Now:          func() time.Time { return w.now },
		Logger:       hclog.NewNullLogger(),
	})
	w.must(w.Prepare(w.t.Context(), Leader{First: first, BacksUp: true}, w.commit))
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

func (g onlyGroup) HasPullConsumer(_ uint64, group []byte) bool { return string(g) == string(group) }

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
	w.must(w.End(t.Context()))
	w.restore()
	w.expectRead(connect("192.0.2.1"), 150, 100)
}

func TestASecondRestoreKeepsThePositionOfTheFirst(t *testing.T) {
	for name, first := range map[string]func(*world){
		"this release": (*world).restore,
		"release 0.5": func(w *world) {
			w.must(w.tables.PutKV(metadata.RollbackAt(10)))
			w.end += 90
			w.elect(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			first(w)
			w.restore()
			w.expectRead(connect("192.0.2.1"), 50, 10)
			w.low = 100 // Retention has passed only the first restore.
			w.pass(2 * ReturnTime)
			w.expectRead(connect("192.0.2.2"), 150, 100)
			w.low = 101
			w.pass(ReturnTime)
			w.expectKeys(nil)
		})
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

// The consumer group began after the restore point, and has yet to consume the messages 3 to 9 from before that point.
func TestAConsumerWithoutAStoredOffsetDropsNoMessageFromBeforeTheRollback(t *testing.T) {
	for commit, want := range map[int64]int64{3: 3, 25: 10} {
		w, c := newWorld(t), pushing("")
		c.Group = []byte("younger")
		w.restore()
		if resume, stale := w.Pull(c, 40, commit); !stale || resume != want {
			t.Errorf("commit %d: the pull is stale: %t, and continues at %d, want %d", commit, stale, resume, want)
		}
	}

	w, c := newWorld(t), pushing("")
	c.Group = []byte("younger")
	w.restore()
	w.expectRead(c, 40, 10) // It has consumed nothing, and keeps the queue.
	w.expectRead(c, 10, 10)
	offsets := []command.ConsumerOffset{{Group: "younger", Topic: "t", Offset: 3}}
	w.must(w.commit(t.Context(), command.OffsetsCommit{Offsets: offsets}))
	if resume, stale := w.Pull(c, 20, 3); !stale || resume != 3 {
		t.Errorf("its first pull with a commit is stale: %t, and continues at %d, want 3", stale, resume)
	}
}

func TestASearchAllowsOnlyItsResult(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.restore()
	w.Told(c.Conn, "t", 0, 25)
	w.expectRead(c, 40, 10)
	w.expectRead(c, 25, 25)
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
	for _, offset := range []int64{3, 10} {
		w, seeker := newWorld(t), connect("")
		w.restore()
		other := seeker
		other.Group = []byte("started-later")
		w.ToldFirst(seeker.Conn, "t", 0)
		w.ToldEnd(seeker.Conn, "t", 0, 100)
		w.expectRead(seeker, 40, 40)
		w.expectRead(other, 10, 10)
		if resume, stale := w.Pull(seeker, offset, -1); stale {
			t.Errorf("a pull at %d is moved to %d", offset, resume)
		}
	}
}

func TestAnOperatorEndsTheMark(t *testing.T) {
	w, moved := newWorld(t), connect("")
	w.must(w.tables.PutKV(metadata.RollbackAt(10))) // Release 0.5 stores only this key for a suspicion.
	w.end = 100
	w.elect(true)
	w.must(w.HistoryChecked(t.Context(), ""))
	w.expectRead(connect(""), 10, 10)
	w.expectRead(moved, 40, 10)
	w.pass(time.Second)
	w.must(w.End(t.Context()))
	w.expectRead(moved, 40, 40)
	w.pass(time.Second)
	if keys := w.tables.KVNamespace(metadata.RemovedNamespace); keys != nil {
		t.Errorf("the tables keep %q", keys)
	}
}

func TestTheConsumerGroupsOfToolsReadAtAnyOffset(t *testing.T) {
	w, tool := newWorld(t), connect("")
	w.restore()
	tool.Group = []byte(record.BuiltinGroups[0])
	w.expectRead(tool, 40, 40)
}

func TestWithoutAMarkOrAStartARequestNeitherWaitsNorLeavesATrace(t *testing.T) {
	w, c := newWorld(t), connect("")
	w.elect(false)
	w.cfg.CatchUp = func() bool {
		t.Error("a request waits for the leader to catch up")
		return true
	}
	w.Told(c.Conn, "t", 0, 5)
	w.expectRead(c, 40, 40)
	if _, stale := w.Commit(c, 40); stale || len(w.conns) > 0 {
		t.Errorf("the commit is stale: %t; %d connections are remembered", stale, len(w.conns))
	}
}

func TestOnlyAFailedRecordIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		w := newWorld(t)
		w.restore()
		w.expectRead(connect(""), 10, 10)
		w.cfg.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		w.cfg.Commit = func(context.Context, ...command.Change) error {
			w.cfg.Commit = w.commit
			return errors.New("no quorum")
		}
		ctx, cancel := context.WithTimeout(t.Context(), 7*recordEvery/2)
		defer cancel()
		w.Run(ctx)
		if text := log.String(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "no quorum") {
			t.Errorf("three rounds have logged %q", text)
		}
		w.expectReturn(metadata.Return{Millis: 1000})
	})
}

// expectReturn checks the record of consumer group g, which is zero if that has not returned.
func (w *world) expectReturn(want metadata.Return) {
	w.t.Helper()
	if got, _ := w.tables.ReturnOf(metadata.QueueReader{Group: "g", Topic: "t"}); got != want {
		w.t.Errorf("the recorded return is %+v, want %+v", got, want)
	}
}
