package retention

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"

	"github.com/hashicorp/go-hclog"
)

// logLines collects the lines of a logger.
type logLines struct {
	mu    sync.Mutex
	lines []string
}

func (l *logLines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, string(line))
	return len(line), nil
}

func (l *logLines) logger() hclog.Logger { return hclog.New(&hclog.LoggerOptions{Output: l}) }

// take returns the lines since the previous call.
func (l *logLines) take() (lines []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines, l.lines = l.lines, nil
	return lines
}

// want checks that one line was logged for each text since the previous call.
func (l *logLines) want(t *testing.T, texts ...string) {
	t.Helper()
	if got := l.take(); !slices.EqualFunc(got, texts, strings.Contains) {
		t.Errorf("the log has %q, want %q", got, texts)
	}
}

// mover is a leader with tiered storage, whose log has two expired segments.
type mover struct {
	*Loop
	store *fakeStore
	log   logLines
	// upload returns the result of an offload, and committed has the changes.
	upload    func(from int64) error
	committed []command.Change
}

func newMover(t *testing.T) *mover {
	m := &mover{store: &fakeStore{ages: hours(100, 90, 1, 1), space: used(10), now: time.Now}}
	m.upload = func(int64) error { return nil }
	m.Loop = newLoop(Config{
		Store:    m.store,
		Tables:   tieredTables(t),
		Interval: 4 * time.Second,
		Logger:   m.log.logger(),
		Holders:  []Holder{{"timers", func(_ context.Context, to int64) (int64, error) { return to, nil }}},
		Offload: func(_ context.Context, from int64, _ command.Terms) (*command.Offload, error) {
			return &command.Offload{From: from}, m.upload(from)
		},
		Commit: func(_ context.Context, changes ...command.Change) error {
			m.committed = append(m.committed, changes...)
			if trim, isTrim := changes[0].(command.LogTrim); isTrim {
				m.store.low = trim.MinOffset
			}
			return nil
		},
	})
	m.limits = m.cfg.Current()
	return m
}

// runFor lets a Loop lead for some time.
func runFor(t *testing.T, l *Loop, d time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	l.Run(ctx)
}

func TestALeaderRecordsItsFlagForTieredStorage(t *testing.T) {
	for name, c := range map[string]struct {
		level          command.Level
		flag, recorded bool
		failure        error
		ended          bool
		proposals      int
	}{
		"the flag":             {level: command.LevelTier, flag: true, proposals: 2},
		"no flag":              {level: command.LevelTier},
		"too low a level":      {level: command.LevelTier - 1, flag: true},
		"a setting of false":   {level: command.LevelTier, flag: true, recorded: true},
		"a failure":            {level: command.LevelTier, flag: true, failure: errFailed, proposals: 2},
		"the leadership's end": {level: command.LevelTier, flag: true, failure: errFailed, ended: true, proposals: 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, tables := newMover(t), metadata.New()
				must(t, tables.PutSettings(messagingtest.Settings()))
				must(t, tables.RaiseLevel(command.Raise{Level: c.level}))
				if c.recorded {
					must(t, tables.PutKV(tieredSetting("false")))
				}
				proposals := 0
				limits := m.limits
				limits.Tiered, limits.DeleteWhen = c.flag, nil
				m.cfg.Tables, m.cfg.Current = tables, func() Limits { return limits }
				m.cfg.Commit = func(_ context.Context, changes ...command.Change) error {
					if slices.Contains(changes, command.Change(tieredSetting("true"))) {
						proposals++
					}
					return c.failure
				}
				var log []string
				if c.ended {
					runFor(t, m.Loop, 0)
				} else {
					runFor(t, m.Loop, m.cfg.Interval+time.Second) // It tries at its beginning and in one round.
					if c.failure != nil {
						log = slices.Repeat([]string{"could not turn tiered storage on"}, 2)
					}
				}
				m.log.want(t, log...)
				if proposals != c.proposals {
					t.Errorf("the setting is proposed %d times, want %d", proposals, c.proposals)
				}
			})
		})
	}
}

func TestSegmentsMoveBetweenTwoRounds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMover(t)
		runFor(t, m.Loop, offloadPause+time.Millisecond)
		if m.store.low != 2*segment {
			t.Errorf("the log begins at %d", m.store.low)
		}
	})
}

func TestAFailingOffloadIsRepeatedWithGrowingPausesAndLoggedOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, began := newMover(t), time.Now()
		var attempts, warnings []int
		for second := range 80 {
			m.upload = func(int64) error {
				attempts = append(attempts, second)
				return errFailed
			}
			m.offloadDue(t.Context())
			if len(m.log.take()) > 0 {
				warnings = append(warnings, second)
			}
			time.Sleep(time.Second)
		}
		if !slices.Equal(attempts[:7], []int{0, 1, 2, 4, 8, 12, 16}) || !slices.Equal(warnings, []int{8, 72}) {
			t.Errorf("the attempts are in the seconds %v, and the warnings in %v", attempts, warnings)
		}
		if s := m.Stalled(); !s.Since.Equal(began) || s.Err != errFailed {
			t.Errorf("the stall is %+v", s)
		}
	})
}

func TestAStallEndsWithItsCause(t *testing.T) {
	for name, c := range map[string]struct {
		event    func(*testing.T, *mover)
		newStall bool
	}{
		"the segment has moved, and the next fails": {func(_ *testing.T, m *mover) {
			m.upload = func(from int64) error { return map[int64]error{segment: errFailed}[from] }
		}, true},
		"nothing is due": {func(_ *testing.T, m *mover) { m.store.ages = hours(1, 1, 1, 1) }, false},
		"tiered storage is off": {func(t *testing.T, m *mover) {
			must(t, m.cfg.Tables.PutKV(tieredSetting("false")))
		}, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			m := newMover(t)
			m.upload = func(int64) error { return errFailed }
			m.offloadDue(t.Context())
			time.Sleep(time.Second)
			c.event(t, m)
			m.round(t.Context())
			if s := m.Stalled(); (s != nil) != c.newStall || s != nil && !s.Since.Equal(time.Now()) {
				t.Errorf("%s: the stall is %+v", name, s)
			}
		})
	}
}

// cleanedStore has removed the file of its first segment.
type cleanedStore struct{ *fakeStore }

func (cleanedStore) CleanedTo() int64 { return segment }

func TestTrimmedFilesThatStillExistDoNotCountAsExcess(t *testing.T) {
	m := newMover(t)
	m.cfg.Store, m.store.low, m.store.space = cleanedStore{m.store}, 2*segment, used(78)
	if got := m.excessSegments(); got != 2 {
		t.Errorf("%d further segments must move, want 2 of the 3 above the ratio", got)
	}
}

func TestAnOffloadCountsAndLogsWhatTheBucketDoesNotKeep(t *testing.T) {
	const moved, deleted, lite = "moved a segment", "deleted expired messages", "unread messages of lite topics"
	parts := func(topic string) map[string][]command.QueuePart {
		return map[string][]command.QueuePart{topic: {{To: 1}}}
	}
	row := &command.TieredSegment{}
	for name, c := range map[string]struct {
		expired bool
		offload command.Offload
		losses  []command.Loss
		log     []string
	}{
		"all is kept":              {true, command.Offload{Segment: row, Kept: parts("K")}, nil, []string{moved}},
		"a young topic is deleted": {false, command.Offload{Dropped: parts("D")}, nil, nil},
		"a topic expires": {
			true, command.Offload{Segment: row, Kept: parts("K"), Dropped: parts("D")},
			[]command.Loss{{Group: "g", Topic: "D", ByAge: 1}}, []string{moved, deleted},
		},
		"young lite topics move": {
			false, command.Offload{Segment: row, Kept: parts("P")},
			[]command.Loss{{Group: "g", Topic: "P", ByDisk: segment}}, []string{moved, lite},
		},
		"old lite topics move": {
			true, command.Offload{Segment: row, Kept: parts("P")},
			[]command.Loss{{Group: "g", Topic: "P", ByAge: segment}}, []string{moved, lite},
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMover(t)
			counter := &Counter{Tables: m.cfg.Tables, Lite: &fakeLite{parent: "P"}}
			m.cfg.Topics = &Topics{Counter: counter, Reserved: func() time.Duration { return kept }}
			m.cfg.Offload = func(context.Context, int64, command.Terms) (*command.Offload, error) {
				return &c.offload, nil
			}
			m.cfg.Unread = func(_, _, _ int64) ([]command.Loss, error) {
				if len(counter.recording) == 0 {
					t.Error("a purge could count the same messages meanwhile")
				}
				return []command.Loss{{Group: "g", Topic: "K", ByAge: 1}, {Group: "g", Topic: "D", ByAge: 1}}, nil
			}
			must(t, m.offloadOldest(t.Context(), 0, command.Terms{Expired: c.expired}))
			if got := m.committed[0].(command.LogTrim).Deletion.Losses; !slices.Equal(got, c.losses) {
				t.Errorf("the losses are %+v, want %+v", got, c.losses)
			}
			m.log.want(t, c.log...)
		})
	}
}

func TestExpiredMessagesAreCutBeforeTheUpload(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, _ *Topics) {
		n.loop.cfg.Offload = func(context.Context, int64, command.Terms) (*command.Offload, error) {
			n.hasAfter(0, 0)
			return nil, errFailed
		}
		if err := n.loop.offloadOldest(t.Context(), 0, command.Terms{Expired: true}); err != errFailed {
			t.Errorf("the result is %v", err)
		}
	})
}

func TestTieredHalfMessagesExpireWithoutTheBucketWhenAllSegmentsAreOld(t *testing.T) {
	m := newMover(t)
	addRow(t, m.cfg.Tables, command.TieredSegment{}, record.HalfTopic, command.QueuePart{To: 3})
	for topics, want := range map[*Topics]int64{nil: 0, {}: 3} {
		m.cfg.Topics = topics
		if got := m.expiredHalves(t.Context()); got != want {
			t.Errorf("with the topics %v, half messages have expired below %d, want %d", topics, got, want)
		}
	}
}

// queueEnds is a store in which each queue has so many messages before any position as its id says.
type queueEnds struct{ *fakeStore }

func (queueEnds) OffsetAtPosition(_ string, id int32, _ int64) (int64, error) { return int64(id), nil }

func TestADeletionLeavesHolesOnlyInTheQueuesThatHadMessages(t *testing.T) {
	m := newMover(t)
	m.cfg.Store = queueEnds{m.store}
	addRow(t, m.cfg.Tables, command.TieredSegment{}, "T",
		command.QueuePart{QueueID: 2, To: 2}, command.QueuePart{QueueID: 3, To: 2})
	got, err := m.holes(segment, command.Terms{})
	if want := []command.QueuePart{{QueueID: 3, From: 2, To: 3}}; err != nil || !slices.Equal(got.Dropped["T"], want) {
		t.Errorf("the record is %+v, %v, want the holes %+v", got, err, want)
	}
}
