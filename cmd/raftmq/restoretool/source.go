package restoretool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"
	"time"

	"raftmq/commitlog"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
	"raftmq/fsm/objects/bucket"
)

// source is the log of a point, and perhaps before it what only older points still have.
type source struct {
	place objects.Target
	point *backup.Backup
	spans []span // in the order of the log, perhaps with gaps; the last one is the point's own log
}

// span is the part [from, to) of the log, which a point has.
type span struct {
	*backup.Backup
	from, to int64
}

// errEnough ends a scan without an error.
var errEnough = errors.New("enough was read")

// openSources returns the points of all broker groups that know the topic, or else that of the first group. It
// says on w which it leaves out.
func openSources(ctx context.Context, store *bucket.Config, place string, o *options, w io.Writer) ([]*source, error) {
	top, err := store.Open(place)
	if err != nil {
		return nil, err
	}
	first, err := openSource(ctx, top, o.choice)
	all := []*source{first}
	if err != nil || o.choice.Point != "" {
		return all, err
	}
	further, err := backup.FurtherGroups(ctx, top)
	if err != nil || len(further) == 0 {
		return all, err
	}
	for _, name := range further {
		g, listed := first.point.Saved.Tables.Directory().Entry(name)
		if !listed && !o.choice.At.IsZero() {
			continue // It did not belong to the cluster at that time.
		}
		var s *source
		at, err := store.Open(backup.GroupPlace(place, name))
		if err == nil {
			s, err = openSource(ctx, at, o.choice)
		}
		if err != nil {
			return nil, fmt.Errorf("the backup of broker group %s: %w", name, err)
		}
		if _, known, _ := s.settings(ctx, o.topic); !known {
			continue
		}
		if g.State == command.BrokerGroupRetired && o.from == 0 && s.endsBefore(ctx, first) {
			fmt.Fprintf(w, "broker group %s was retired, and its backup ends at %s: it is read only with --from\n",
				name, timeText(s.point.Time.UnixMilli()))
			continue
		}
		all = append(all, s)
	}
	if _, known, _ := first.settings(ctx, o.topic); !known && len(all) > 1 {
		all = all[1:]
	}
	return all, ctx.Err()
}

func openSource(ctx context.Context, place objects.Target, choice backup.Choice) (*source, error) {
	b, err := backup.Open(ctx, place, choice)
	if err != nil {
		return nil, err
	}
	return &source{place, b, []span{{b, b.LogMin, b.LogEnd}}}, nil
}

// endsBefore reports whether the point is older than all that another has not deleted. Nobody prunes the backup of a
// retired group, so its messages may have expired long ago.
func (s *source) endsBefore(ctx context.Context, other *source) bool {
	if other.begin() == 0 {
		return false
	}
	oldest, err := other.timeAt(ctx, other.begin())
	return err == nil && s.point.Time.UnixMilli() < oldest // The scan meets the same error.
}

func (s *source) begin() int64 { return s.spans[0].from }

// scan calls each with the records from an offset on, at which one begins.
func (s *source) scan(ctx context.Context, from int64, each func(at int64, v record.View) error) error {
	for _, part := range s.spans {
		if err := part.scan(ctx, from, each); err != nil {
			return unlessEnough(err)
		}
	}
	return nil
}

func (s span) scan(ctx context.Context, from int64, each func(at int64, v record.View) error) error {
	if s.to <= from {
		return nil
	}
	w := &recordWriter{at: max(from, s.from), each: each}
	if err := s.CopyLog(ctx, w.at, s.to, w); err != nil {
		return err
	}
	return w.end()
}

// timeAt returns the store time of the first record from a segment on that can be read, or noEnd. Store times never
// decrease along the log. Damage is left to the scan, which may not need that part.
func (s *source) timeAt(ctx context.Context, segment int64) (millis int64, err error) {
	for millis = noEnd; segment < s.point.LogEnd; segment = s.nextSegment(segment) {
		err = s.scan(ctx, segment, func(_ int64, v record.View) error {
			millis = v.StoreTimestamp()
			return errEnough
		})
		if damage := (*backup.Damage)(nil); !errors.As(err, &damage) {
			return millis, err
		}
	}
	return millis, nil
}

func (s *source) nextSegment(at int64) int64 {
	return at - at%s.point.SegmentSize + s.point.SegmentSize
}

// seek returns the start of the last segment before which all records are older than a time.
func (s *source) seek(ctx context.Context, millis int64) (at int64, err error) {
	size := s.point.SegmentSize
	second := s.nextSegment(s.begin())
	older := sort.Search(int((s.point.LogEnd-second+size-1)/size), func(i int) bool {
		first, failed := s.timeAt(ctx, second+int64(i)*size)
		err = errors.Join(err, failed)
		return err != nil || first >= millis
	})
	return max(second+int64(older-1)*size, s.begin()), err
}

// reachBack adds the log of older points until it begins before a time, as far as there are some. It returns the time
// at which the log then begins. Only points of the same generation certainly have the same bytes.
func (s *source) reachBack(ctx context.Context, millis int64) (begins int64, err error) {
	for {
		if begins, err = s.timeAt(ctx, s.begin()); err != nil || begins < millis {
			return begins, err
		}
		older := s.olderPoint()
		if older.Name == "" {
			return begins, nil
		}
		b, err := backup.Open(ctx, s.place, backup.Choice{Point: older.Name})
		if err != nil {
			return begins, err
		}
		s.spans = slices.Insert(s.spans, 0, span{b, b.LogMin, min(b.LogEnd, s.begin())})
	}
}

// olderPoint returns the restore point whose log comes closest to the beginning of the source, and of several the one
// that reaches back furthest. Its name is empty if there is none.
func (s *source) olderPoint() (best backup.Point) {
	reach := func(p backup.Point) int64 { return min(p.LogEnd, s.begin()) }
	for _, p := range s.point.Points {
		if p.BrokerGroupID != s.point.Generation() || p.LogMin >= reach(p) {
			continue
		}
		if reach(p) > reach(best) || reach(p) == reach(best) && p.LogMin <= best.LogMin {
			best = p
		}
	}
	return best
}

// earlierGeneration returns the newest restore point of another generation whose log begins before the source.
func (s *source) earlierGeneration() (backup.Point, bool) {
	for _, p := range slices.Backward(s.point.Points) {
		if p.BrokerGroupID != s.point.Generation() && p.LogMin < s.begin() {
			return p, true
		}
	}
	return backup.Point{}, false
}

// gap is a time from which no restore point has the log: the cluster had deleted that part before the next backup.
type gap struct {
	BrokerGroup string    `json:"brokerGroup"`
	From        time.Time `json:"from"`
	To          time.Time `json:"to"`
}

// gaps returns the gaps that touch the times [from, to).
func (s *source) gaps(ctx context.Context, from, to int64) (list []gap, err error) {
	for i, after := range s.spans[1:] {
		before := s.spans[i]
		if before.to == after.from || before.to == after.from-s.fillerBefore(ctx, after.from) {
			continue
		}
		end, err := s.timeAt(ctx, after.from)
		if err != nil {
			return nil, err
		}
		if end == noEnd {
			end = after.Time.UnixMilli()
		}
		if end >= from && before.Time.UnixMilli() < to {
			list = append(list, gap{s.point.BrokerName, before.Time.UTC(), time.UnixMilli(end).UTC()})
		}
	}
	return list, nil
}

// fillerBefore returns how many bytes before a segment are known to have had no messages.
func (s *source) fillerBefore(ctx context.Context, segment int64) (size int64) {
	// A record that cannot be read proves nothing, so the gap is reported.
	_ = s.scan(ctx, segment, func(_ int64, v record.View) error {
		size = commitlog.FillerBefore(v)
		return errEnough
	})
	return size
}

// queuesOf returns how many queues of a topic have ever had a message, and how many messages were stored before it
// was last deleted.
func queuesOf(b *backup.Backup, topic string) (queues int32, deleted int64) {
	for _, q := range b.Saved.Position.QueueOffsets {
		if q.Topic == topic && q.Next > 0 {
			queues = max(queues, q.QueueID+1)
			deleted += b.Saved.Tables.QueueFloor([]byte(topic), q.QueueID)
		}
	}
	return queues, deleted
}

// settings returns a topic as it was before its last deletion, since a producer may have created it again at once with
// the defaults. If no point has that, they are the point's own settings, or only the number of queues that were used.
func (s *source) settings(ctx context.Context, topic string) (t metadata.Topic, known, guessed bool) {
	t, known = s.point.Saved.Tables.DescribeTopic(topic)
	_, deleted := queuesOf(s.point, topic)
	if known && deleted == 0 {
		return t, true, false
	}
	if before := s.beforeDeletion(ctx, topic, deleted); before != nil {
		t, known = before.DescribeTopic(topic)
		return t, known, false
	}
	for _, part := range s.spans {
		if used, _ := queuesOf(part.Backup, topic); used > t.ReadQueueNums {
			t.ReadQueueNums, t.WriteQueueNums, known = used, used, true
		}
	}
	return t, known, known
}

// beforeDeletion returns the tables of the newest point that has a topic and not its last deletion, or nil. There may
// be thousands of points, so it goes back in growing steps, and then halves the last step.
func (s *source) beforeDeletion(ctx context.Context, topic string, deleted int64) (found *metadata.Tables) {
	points := s.point.Points
	has := func(i int) bool {
		b, err := backup.Open(ctx, s.place, backup.Choice{Point: points[i].Name})
		if err != nil {
			return false // The messages do not depend on this point.
		}
		_, exists := b.Saved.Tables.Topic(topic)
		if _, before := queuesOf(b, topic); !exists || deleted > 0 && before >= deleted {
			return false
		}
		found = b.Saved.Tables
		return true
	}
	lacks := slices.IndexFunc(points, func(p backup.Point) bool { return p.Name == s.point.Point })
	for step := 1; lacks > 0; step *= 2 {
		older := max(lacks-step, 0)
		if has(older) {
			sort.Search(lacks-older-1, func(i int) bool { return !has(older + 1 + i) })
			break
		}
		lacks = older
	}
	return found
}
