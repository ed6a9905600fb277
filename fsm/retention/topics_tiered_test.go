package retention

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
)

// tieredTopic is a leader whose topic T has two messages in each of two tiered segments, and two more in the log. The
// store stands in for the bucket. Times are milliseconds since the first message.
type tieredTopic struct {
	*node
	topics *Topics
	began  time.Time
}

// withTieredTopic takes the store times of the messages, and that of the newest record of the second segment.
func withTieredTopic(t *testing.T, ownRetention bool, times [6]int64, newest int64, test func(*tieredTopic)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, ownRetention)
		n.stop()
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
		tt := &tieredTopic{n, n.loop.cfg.Topics, n.Now()}
		tt.topics.Reserved = func() time.Duration { return kept }
		tt.topics.Counter.Retries = findRetries()
		for i, millis := range times {
			time.Sleep(tt.at(millis).Sub(n.Now()))
			if i == 2 || i == 4 {
				n.change(command.SegmentClose{From: int64(i/2-1) * segment})
			}
			n.send()
		}
		for i, millis := range []int64{times[1], newest} {
			row := command.TieredSegment{From: int64(i) * segment, NewestMillis: tt.at(millis).UnixMilli()}
			part := command.QueuePart{From: int64(2 * i), To: int64(2*i + 2)}
			part.LastMillis = tt.at(times[2*i+1]).UnixMilli()
			addRow(t, n.Tables, row, "T", part)
		}
		test(tt)
	})
}

func (tt *tieredTopic) at(millis int64) time.Time {
	return tt.began.Add(time.Duration(millis) * time.Millisecond)
}

// expiryStep is a round in which the messages up to a time have reached the retention.
type expiryStep struct {
	upTo int64
	// After the round, the topic has had so many cuts, begins at first, and hides the retries below a time, if any.
	cuts, first, retriesBelow int64
}

func (tt *tieredTopic) expire(s expiryStep) {
	tt.t.Helper()
	tt.topics.Ages = &Ages{
		Log:        tt.Store,
		Now:        func() time.Time { return tt.at(s.upTo).Add(kept) },
		InStep:     func() bool { return false },
		ClockError: func() time.Duration { return 0 },
	}
	must(tt.t, tt.topics.Expire(tt.t.Context()))
	cut := cmp.Or(tt.Tables.Cuts()["T"], &command.Cut{})
	if got := (expiryStep{s.upTo, cut.Version, cut.First(0), max(cut.Millis-tt.began.UnixMilli(), 0)}); got != s {
		tt.t.Errorf("the round gives %+v, want %+v", got, s)
	}
}

var eachSecond = [6]int64{0, 1000, 2000, 3000, 4000, 5000}

func TestTieredMessagesExpireByWholeSegmentsAndBeforeThoseInTheLog(t *testing.T) {
	for _, steps := range [][]expiryStep{
		{
			{999, 0, 0, 0},
			{1000, 1, 2, 1000}, // The next segment could begin in the same millisecond.
			{3499, 1, 2, 1000}, // Another topic has a newer record in the second segment.
			{3600, 2, 4, 3501},
			{4500, 3, 5, 4001},
		},
		{{4500, 1, 5, 4001}},
	} {
		withTieredTopic(t, true, eachSecond, 3500, func(tt *tieredTopic) {
			for _, step := range steps {
				tt.expire(step)
			}
		})
	}
	withTieredTopic(t, true, [6]int64{0, 1000, 2000, 3000, 3000, 5000}, 3000, func(tt *tieredTopic) {
		tt.expire(expiryStep{3000, 1, 5, 3001})
	})
}

func TestWithoutItsOwnRetentionOnlyTheTieredPartOfATopicIsCut(t *testing.T) {
	withTieredTopic(t, false, eachSecond, 3500, func(tt *tieredTopic) {
		tt.topics.Counter.Retries = findOldRetry(errFailed) // No retry expires, so none is read.
		for range 2 {
			tt.expire(expiryStep{9000, 1, 4, 0})
		}
	})
}

func TestTheRetriesOfATieredTopicExpireOnlyWithTheirSegment(t *testing.T) {
	withTieredTopic(t, true, eachSecond, 3500, func(tt *tieredTopic) {
		retries := slices.Repeat([]messaging.Retry{oldRetry}, 3)
		for i, millis := range []int64{999, 1000, 2000} {
			retries[i].Millis = tt.at(millis).UnixMilli()
		}
		tt.topics.Counter.Retries = findRetries(retries...)
		for _, c := range []struct {
			expiryStep
			lost int64
		}{{expiryStep{2500, 1, 2, 1000}, 1}, {expiryStep{3500, 2, 4, 3501}, 3}} {
			tt.expire(c.expiryStep)
			if lost := tt.Tables.Losses().Messages.Age; lost != c.lost {
				tt.t.Errorf("up to %d ms, %d retries are lost, want %d", c.upTo, lost, c.lost)
			}
		}
	})
}

func TestNoCutIsProposedWhileTheFirstMessageIsUnread(t *testing.T) {
	withTieredTopic(t, false, eachSecond, 3500, func(tt *tieredTopic) {
		keep := record.KeepUnreadAttribute + "=true"
		tt.change(command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T", Value: keep})
		tt.topics.Counter.Reads = func(string, string) bool { return true }
		for offset, step := range []expiryStep{{9000, 0, 0, 0}, {9000, 1, 1, 0}} {
			tt.change(command.OffsetsCommit{
				Offsets: []command.ConsumerOffset{{Topic: "T", Group: "g", Offset: int64(offset)}},
			})
			tt.expire(step)
		}
	})
}

func TestACutCoversTheTieredQueuesThatATopicNoLongerHas(t *testing.T) {
	tables := tieredTables(t)
	must(t, tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic("T", 2)}))
	addRow(t, tables, command.TieredSegment{}, "T", command.QueuePart{To: 1}, command.QueuePart{QueueID: 3, To: 1})
	if cut := (&Topics{Counter: &Counter{Tables: tables}}).newCutting().of("T"); len(cut.Firsts) != 4 {
		t.Errorf("the cut has %d queues, want 4", len(cut.Firsts))
	}
}

// movingLog is a log whose segments move to the bucket as soon as they are written.
type movingLog struct {
	Log
	tier metadata.Tier
	ages *Ages
}

func newMovingLog() *movingLog {
	l, now := &movingLog{}, time.Now()
	l.ages = &Ages{
		Log:        l,
		Tier:       func() *metadata.Tier { return &l.tier },
		Now:        func() time.Time { return now },
		InStep:     func() bool { return true },
		ClockError: func() time.Duration { return 0 },
	}
	return l
}

func (l *movingLog) LogRange() (low, end int64) {
	end = int64(len(l.tier.Segments)) * segment
	return end, end
}

// add writes a segment, and lets a second pass after the look at it.
func (l *movingLog) add(stored time.Time) {
	_, end := l.LogRange()
	l.tier.Segments = append(l.tier.Segments, command.TieredSegment{From: end, NewestMillis: stored.UnixMilli()})
	l.ages.Look()
	time.Sleep(time.Second)
}

func TestTieredSegmentsAgeByTheMonotonicClockWhileTheWallClockStands(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const segments, age = 1100, 500 // So many looks make the timeline forget what was deleted.
		l := newMovingLog()
		for range segments {
			l.add(l.ages.Now())
		}
		want := tierHorizon{(segments - age + 1) * segment, l.ages.Now().Add(-age * time.Second).UnixMilli()}
		if got := l.ages.tierHorizon(&l.tier, segment, age*time.Second); got != want {
			t.Errorf("the horizon is %+v, want %+v", got, want)
		}
	})
}

func TestTheStoreTimeDecidesOnlyAboutSegmentsFromBeforeTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, longAgo := newMovingLog(), time.Now().Add(-2*time.Hour)
		l.add(longAgo)
		l.add(longAgo)
		want := tierHorizon{segment, longAgo.UnixMilli()}
		if got := l.ages.tierHorizon(&l.tier, segment, time.Hour); got != want {
			t.Errorf("the horizon is %+v, want %+v", got, want)
		}
	})
}
