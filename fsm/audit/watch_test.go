package audit

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// member is a real state machine with its store.
type member struct {
	fsm       *fsm.FSM
	store     *store.Store
	tables    *metadata.Tables
	marks     *Marks
	down, old bool
}

// group is three members that are fed entries by the test; n1 leads.
type group struct {
	*watch
	t       *testing.T
	members map[string]*member
	index   uint64
	marks   int      // full comparisons
	asked   []string // what members were asked to do
}

func newGroup(t *testing.T) *group {
	g := &group{t: t, members: map[string]*member{}}
	for _, id := range []string{"n1", "n2", "n3"} {
		files := storetest.Complete(store.Config{Dir: t.TempDir(), SegmentSize: 1 << 20, QueueFileSize: 2000})
		s, err := store.Open(files)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		m := &member{store: s, tables: metadata.New(), marks: NewMarks(s)}
		m.fsm, err = fsm.New(fsm.Config{
			Store:   s,
			Tables:  m.tables,
			OnMark:  func(capture func() fsm.Mark) { m.marks.Add(capture()) },
			OnFatal: func(err error) { t.Error(err) },
			Logger:  hclog.NewNullLogger(),
		})
		if err != nil {
			t.Fatal(err)
		}
		g.members[id] = m
	}
	g.watch = newWatch(New(Config{
		NodeID:   "n1",
		Replicas: g,
		Members:  func() ([]Member, error) { return []Member{{"n1", true}, {"n2", true}, {"n3", true}}, nil },
		Commit: func(_ context.Context, changes ...command.Change) error {
			kind, payload := changes[0].Kind(), changes[0]
			g.marks++
			g.apply(g.table(kind, payload), nil)
			return nil
		},
		Progress: g.members["n1"].fsm.ProgressAt,
		Interval: 24 * time.Hour,
	}))
	g.apply(message("first"), nil)
	return g
}

func message(body string) []byte {
	b, start := command.BeginAppend(command.AppendEntryHead(nil))
	host := netip.MustParseAddrPort("10.0.0.1:1")
	b = record.Append(b, &record.Message{Topic: []byte("T"), BornHost: host, StoreHost: host, Body: []byte(body)})
	return command.EndAppend(b, start, 1)
}

func (g *group) table(kind command.Kind, payload any) []byte {
	b, err := command.AppendJSON(command.AppendEntryHead(nil), kind, payload)
	if err != nil {
		g.t.Fatal(err)
	}
	return b
}

func (g *group) offset(to int64) []byte {
	return g.table(command.KindOffsetsCommit,
		command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Topic: "T", Group: "g", Offset: to}}})
}

// apply applies an entry on all members; those in instead get another one. nil is Raft's own empty entry.
func (g *group) apply(entry []byte, instead map[string][]byte) {
	g.index++
	for id, m := range g.members {
		data, ok := instead[id]
		if !ok {
			data = entry
		}
		if data != nil {
			m.fsm.Apply(&raft.Log{Index: g.index, Term: 1, Data: data})
		}
	}
}

// tick is one second of the leader's; with waited, the pause after the last full comparison is over.
func (g *group) tick(waited bool) {
	g.t.Helper()
	if g.at = time.Now().Add(time.Hour); waited {
		g.at = time.Now().Add(-g.pause)
	}
	if err := g.step(g.t.Context()); err != nil {
		g.t.Fatal(err)
	}
}

func (g *group) expect(marks int, asked ...string) {
	g.t.Helper()
	if g.marks != marks || !slices.Equal(g.asked, asked) {
		g.t.Fatalf("%d full comparisons and %v, want %d and %v; %+v", g.marks, g.asked, marks, asked, g.Last())
	}
}

func (g *group) Progress(_ context.Context, id string, index uint64) (fsm.Progress, error) {
	switch m := g.members[id]; {
	case m.down:
		return fsm.Progress{}, errors.New("down")
	case m.old:
		return fsm.Progress{}, ErrNoProgress
	}
	p, _ := g.members[id].fsm.ProgressAt(index)
	return p, nil
}

func (g *group) State(ctx context.Context, id, mark string) (State, error) {
	return g.members[id].marks.State(ctx, mark)
}

func (g *group) LogSum(_ context.Context, id string, from, to int64) (uint32, error) {
	return g.members[id].store.LogSum(from, to)
}

func (g *group) SegmentSum(_ context.Context, id string, segment int64) (uint32, error) {
	return g.members[id].store.SegmentSum(segment)
}

func (g *group) Repair(_ context.Context, id string, _, _ int64, _ string) error {
	g.asked = append(g.asked, "repair "+id)
	return nil
}

func (g *group) Rejoin(_ context.Context, id, _ string) error {
	g.asked = append(g.asked, "rejoin "+id)
	return nil
}

func TestEqualReplicasAreComparedInFullRarely(t *testing.T) {
	g := newGroup(t)
	g.tick(false)
	g.expect(1) // the members are new
	for range 3 {
		g.apply(message("more"), nil)
		g.tick(true)
	}
	g.apply(g.offset(1), nil)
	g.tick(false)
	g.expect(1)
	g.tick(true)
	g.expect(2) // tables have changed
	g.members["n3"].down = true
	g.tick(true)
	g.members["n3"].down = false
	g.tick(true)
	g.expect(2)
	if r := g.Last(); r.Equal != 3 || r.Alarm != "" {
		t.Errorf("%+v", r)
	}
}

func TestADifferenceIsFoundAtTheNextTick(t *testing.T) {
	for name, tt := range map[string]struct {
		cause func(g *group)
		asked []string
	}{
		"a message in place of an empty entry": {
			func(g *group) { g.apply(nil, map[string][]byte{"n2": message("late")}); g.apply(message("x"), nil) },
			[]string{"rejoin n2"},
		},
		"a missing message": {
			func(g *group) { g.apply(message("x"), map[string][]byte{"n3": nil}); g.apply(message("y"), nil) },
			[]string{"rejoin n3"},
		},
		"another offset": {
			func(g *group) { g.apply(g.offset(1), map[string][]byte{"n3": g.offset(2)}) },
			[]string{"rejoin n3"},
		},
		"the leader": {
			func(g *group) { g.apply(nil, map[string][]byte{"n1": message("late")}); g.apply(message("x"), nil) },
			[]string{"rejoin n1"},
		},
		"other bytes of the same length": {
			func(g *group) { g.apply(message("x"), map[string][]byte{"n2": message("y")}) },
			[]string{"repair n2"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newGroup(t)
			g.tick(false)
			tt.cause(g)
			g.tick(false)
			g.expect(2, tt.asked...)
			_, id, _ := strings.Cut(tt.asked[0], " ")
			g.tick(true)
			g.expect(3, tt.asked[0], "rejoin "+id)
			if id == "n1" {
				return
			}
			g.members[id].down = true // it sets its data aside
			g.tick(true)
			if alarm := g.Last().Alarm; g.Differing() != 1 || !strings.HasPrefix(alarm, id+" differs") {
				t.Errorf("the alarm has not stayed: %q", alarm)
			}
		})
	}
}

// The difference is older than the leadership, and no entry is applied.
func TestMemberThatComesBackIsComparedAtOnce(t *testing.T) {
	g := newGroup(t)
	g.apply(nil, map[string][]byte{"n3": message("late")})
	g.apply(message("x"), nil)
	g.members["n3"].down = true
	g.tick(false)
	g.tick(false)
	g.expect(1)
	g.members["n3"].down = false
	g.tick(false)
	g.expect(2, "rejoin n3")
}

// A node of a released version has no running sums, and tables may change without a command.
func TestWhatRunningSumsDoNotShowIsFoundAfterThePause(t *testing.T) {
	g := newGroup(t)
	g.members["n2"].old = true
	g.tick(false)
	g.tick(true)
	g.expect(1)
	g.apply(g.offset(1), nil)
	if err := g.members["n2"].tables.PutKV(command.KVPut{Namespace: "n", Key: "k"}); err != nil {
		t.Fatal(err)
	}
	g.tick(true)
	g.expect(2, "rejoin n2")
}

func TestWithoutAMajorityNothingIsChanged(t *testing.T) {
	g := newGroup(t)
	g.members["n3"].down = true
	g.apply(message("x"), map[string][]byte{"n2": message("longer")})
	g.tick(false)
	g.tick(true)
	g.expect(2)
	if alarm := g.Last().Alarm; !strings.Contains(alarm, "no data is changed: start n3") {
		t.Errorf("alarm %q", alarm)
	}
	g.members["n3"].down = false
	g.tick(false)
	g.expect(3, "rejoin n2")
}

// The member takes too long for the running sums, but answers when it is given time.
func TestSlowMemberIsComparedAfterTheInterval(t *testing.T) {
	g := newGroup(t)
	g.members["n3"].down = true
	g.apply(message("x"), map[string][]byte{"n3": message("longer")})
	g.tick(false)
	g.expect(1)
	g.at = time.Now().Add(-g.cfg.Interval)
	if err := g.step(t.Context()); err != nil {
		t.Fatal(err)
	}
	g.expect(2, "rejoin n3")
}

// n2 was wiped and loses its vote during the comparison. If n3 stopped now, n1 would be left without a majority.
func TestNodeThatLosesItsVoteMakesNoMajority(t *testing.T) {
	g := newGroup(t)
	g.apply(message("x"), map[string][]byte{"n3": message("longer")})
	g.cfg.Members = func() ([]Member, error) {
		return []Member{{"n1", true}, {"n2", g.marks == 0}, {"n3", true}}, nil
	}
	if err := g.step(t.Context()); err == nil {
		t.Error("the comparison counts although the members have changed")
	}
	g.tick(true)
	g.expect(2)
}
