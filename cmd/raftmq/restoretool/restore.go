package restoretool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
	"raftmq/transport/api"
)

// progressEvery is how often the progress is printed without a terminal.
const progressEvery = 5 * time.Second

// restore is one run of the command.
type restore struct {
	options
	parts  []*part
	target *target
	out    io.Writer
	bar    *result.Bar

	began   bool // all was prepared
	outcome outcome
	present identities // what the target had at the start
	printed time.Time  // when the progress last was

	intoLite      bool       // the target has the type LITE
	presentLinked identities // the part of present that is in lite topics
	warnedOfType  bool
}

// part is the reading of one broker group's backup.
type part struct {
	*source
	from, to int64          // where the scan begins, and about where it ends
	timers   *waitingTimers // nil if none are copied
	hidden   identities     // the originals so far that the point no longer serves; they ascend only within a log

	rows []command.TieredSegment // whose messages the scan reads from the tier

	lacksSettings bool // no restore point has the topic as it was before its deletion

	next   func() (int64, record.View, bool)
	at     int64
	record record.View // the next one, or nil after the last
	err    error       // that has ended the scan
}

func (r *restore) run(ctx context.Context, sources []*source) (err error) {
	r.outcome = outcome{Topic: r.topic, Into: r.into, Point: sources[0].point.Point, DryRun: r.dryRun}
	for _, s := range sources {
		fmt.Fprintf(r.out, "reading %s%s in the point of %s, of cluster %s\n", r.topic, r.rangeText(),
			timeText(s.point.Time.UnixMilli()), s.point.BrokerGroupID)
		p := &part{source: s}
		if queues, _ := queuesOf(s.point, record.TimerTopic); queues > 0 && r.to == noEnd {
			p.timers = newWaitingTimers()
		}
		if p.from, p.to, err = r.bounds(ctx, p); err != nil {
			return err
		}
		p.rows = s.tieredRows(&r.options)
		r.warnOfDroppedTier(s)
		r.parts = append(r.parts, p)
	}
	if err := r.prepareTarget(ctx); err != nil {
		return err
	}
	if err := r.placeReaders(ctx); err != nil {
		return err
	}
	r.began, r.printed = true, time.Now()
	err = r.merge(ctx)
	// What was read before an object that cannot be read is still copied.
	err = cmp.Or(r.flush(ctx), err)
	for i := 0; i < len(r.parts) && err == nil; i++ {
		err = r.copyTimers(ctx, r.parts[i])
	}
	return err
}

// merge takes the records of all parts by their store times, so that a topic that has moved keeps its order.
func (r *restore) merge(ctx context.Context) error {
	var done, total int64
	for _, p := range r.parts {
		next, stop := iter.Pull2(func(yield func(int64, record.View) bool) {
			p.err = p.scanWithTier(ctx, r.topic, func(at int64, v record.View) error {
				if v.StoreTimestamp() >= r.to || !yield(at, v) {
					return errEnough
				}
				return nil
			})
		})
		defer stop()
		p.next, total = next, total+p.to-p.from+p.tieredBytes(r.topic)
		p.at, p.record, _ = next()
	}
	for {
		var first *part
		for _, p := range r.parts {
			if p.err != nil {
				return p.err
			} else if p.record != nil && (first == nil || p.record.StoreTimestamp() < first.record.StoreTimestamp()) {
				first = p
			}
		}
		if first == nil {
			return nil
		}
		done += int64(len(first.record))
		r.progress(done, total)
		if err := r.take(ctx, first, first.at, first.record); err != nil {
			return err
		}
		first.at, first.record, _ = first.next()
	}
}

// lastShape returns the topic's settings, and the broker groups in which it took sends last, as far as is known.
func (r *restore) lastShape(ctx context.Context) (like metadata.Topic, on []string) {
	best := 0
	for _, p := range r.parts {
		t, known, guessed := p.settings(ctx, r.topic)
		p.lacksSettings = guessed
		rank := 1 // a closed share; 2 is one that was open until its deletion, and 3 one that is open
		if _, exists := p.point.Saved.Tables.Topic(r.topic); t.Closing.State == command.ShareOpen && exists {
			rank = 3
		} else if t.Closing.State == command.ShareOpen {
			rank = 2
		}
		if known && rank > best {
			best, like, on = rank, t, nil
		}
		if known && rank == best {
			on = append(on, p.point.BrokerName)
		}
	}
	return like, on
}

// bounds returns where the scan begins, and about where it ends.
func (r *restore) bounds(ctx context.Context, s *part) (from, to int64, err error) {
	from, to = s.begin(), s.point.LogEnd
	if r.from > 0 {
		begins, err := s.reachBack(ctx, r.from)
		if err != nil {
			return 0, 0, err
		}
		if begins > r.from && begins != noEnd && s.begin() > 0 && len(s.tieredRows(&r.options)) == 0 {
			r.printBeginning(s, begins)
		}
		gaps, err := s.gaps(ctx, r.from, r.to)
		if err != nil {
			return 0, 0, err
		}
		r.outcome.Gaps = append(r.outcome.Gaps, gaps...)
		if from, err = s.seek(ctx, r.from); err != nil {
			return 0, 0, err
		}
	}
	if s.timers != nil { // They may have been sent long before their time.
		from = min(from, s.point.LogMin)
	}
	if r.to != noEnd {
		last, err := s.seek(ctx, r.to)
		return from, min(s.nextSegment(last), to), err
	}
	return from, to, nil
}

// printBeginning says that the messages begin later than --from, and where older messages are.
func (r *restore) printBeginning(s *part, begins int64) {
	older, exists := s.earlierGeneration()
	if !exists {
		fmt.Fprintf(r.out, "the backup has nothing from before %s\n", timeText(begins))
		return
	}
	fmt.Fprintf(r.out, "messages from before %s are only in another generation of the backup: to copy them too, run "+
		"the command again with --at %s\n", timeText(begins), timeText(older.Time.UnixMilli()+1))
}

// prepareTarget creates the target if it is missing, or else notes the messages that it has.
func (r *restore) prepareTarget(ctx context.Context) error {
	like, on := r.lastShape(ctx)
	if err := ctx.Err(); err != nil {
		return err
	} else if len(on) == 0 {
		return fmt.Errorf("this point does not know topic %s; if it was deleted long ago, choose an earlier point "+
			"with --at", r.topic)
	}
	t := r.target
	exists, err := t.open(ctx)
	if err != nil {
		return err
	}
	if exists {
		r.intoLite = t.shares[0].MessageType == settings.Lite
	} else if like.MessageType == settings.Lite {
		r.intoLite = true
	} else if r.findsLiteMessage(ctx) {
		r.intoLite = true
		like.MessageType = settings.Lite
	}
	switch {
	case !exists && r.dryRun:
		fmt.Fprintf(r.out, "%s would be created with %s\n", r.into, shapeOf(like))
		return nil
	case !exists:
		if err := t.create(ctx, like, on); err != nil {
			return err
		}
		r.outcome.Created = true
		fmt.Fprintf(r.out, "%s was created with %s\n", r.into, shapeOf(like))
	case t.shape() != shapeOf(like):
		fmt.Fprintf(r.out, "%s has %s, and %s in the backup %s\n", r.into, t.shape(), r.topic, shapeOf(like))
	}
	if exists && !r.dryRun {
		t.awaitLastSends(ctx) // of a run that was killed
	}
	// A timer message moves from the list into a queue, so the list comes first.
	if slices.ContainsFunc(r.parts, func(p *part) bool { return p.timers != nil }) {
		if err := t.eachTimer(ctx, r.present.add); err != nil {
			return err
		}
	}
	var read int64
	r.printed = time.Now()
	return t.eachMessage(ctx, r.from, func(m *record.Message) {
		if read++; r.due() {
			fmt.Fprintf(r.bar.Above(r.out), "looking for what %s has: %d messages read\n", r.into, read)
		}
		r.notePresent(m)
	})
}

func shapeOf(t metadata.Topic) string {
	return shapeText(int(t.WriteQueueNums), t.MessageType)
}

func shapeText(queues int, messageType string) string {
	if !slices.Contains(settings.MessageTypes, messageType) {
		return result.Counted(queues, "queue")
	}
	return result.Counted(queues, "queue") + " of type " + messageType
}

// take handles the next record of the log.
func (r *restore) take(ctx context.Context, p *part, at int64, v record.View) error {
	if !record.AssignsQueueOffset(v.SysFlag()) {
		return nil
	}
	if string(v.Topic()) != r.topic {
		r.takeWaiting(p, at, v)
		return nil
	}
	var m record.Message
	if _, err := record.Decode(v, &m); err != nil {
		return fmt.Errorf("the backup's record at offset %d: %w", at, err)
	}
	if p.timers != nil {
		p.timers.arrived(&m)
	}
	if !r.inRange(m.StoreTimestamp) {
		return nil
	}
	r.checkLiteTarget(v)
	if !r.lacks(p, &m, r.presentFor(v)) {
		return nil
	}
	stored := time.UnixMilli(m.StoreTimestamp).UTC()
	r.outcome.Oldest, r.outcome.Newest = cmp.Or(r.outcome.Oldest, stored), stored
	return r.copy(ctx, p, copyOf(&m), &m)
}

// takeWaiting notes a record of another topic, if it is a message that waits for this one.
func (r *restore) takeWaiting(p *part, at int64, v record.View) {
	where := string(v.Topic())
	if where != record.TimerTopic && where != record.ScheduleTopic && where != record.HalfTopic {
		return
	}
	if topic, _, ok := record.RealQueue(v.Properties()); !ok || string(topic) != r.topic {
		return
	}
	switch tables := p.point.Saved.Tables; {
	case where == record.TimerTopic:
		if m := v.Message(); p.timers != nil && m.QueueID == record.TimerQueueID {
			p.timers.sent(at, &m, r.from)
		}
	case !r.inRange(v.StoreTimestamp()):
	case where == record.ScheduleTopic && v.QueueOffset() >= tables.DelayProgress(int(v.QueueID())+1):
		r.outcome.Delayed++
	case where == record.HalfTopic && !tables.HalfEnded(v.QueueOffset()):
		r.outcome.Open++
	}
}

// lacks reports whether a message of the topic is to be copied, and counts it if not.
func (r *restore) lacks(p *part, m *record.Message, inTarget *identities) bool {
	own := ownIdentity(m)
	present := inTarget.has(own)
	otherIdentities(m, func(id identity) { present = present || inTarget.has(id) })
	if m.QueueOffset < p.point.Saved.Tables.QueueFirst(m.Topic, m.QueueID) {
		p.hidden.add(own)
	}
	switch original, isCopy := originalOf(m); {
	case isCopy && slices.ContainsFunc(r.parts, func(p *part) bool { return p.hidden.has(original) }):
		// The topic was restored before, and this run has met the original.
	case present:
		r.outcome.Present++
	case len(m.Body) == 0:
		r.outcome.Empty++
	default:
		return true
	}
	return false
}

// copy has the copy of a record sent, sooner or later.
func (r *restore) copy(ctx context.Context, p *part, c message, original *record.Message) error {
	if r.dryRun {
		r.outcome.Copied++
		return nil
	}
	if r.target.add(c, original, p.point.BrokerName) {
		return r.flush(ctx)
	}
	return nil
}

func (r *restore) flush(ctx context.Context) error {
	stored, err := r.target.flush(ctx)
	r.outcome.Copied += stored
	return err
}

// copyTimers reads the timer messages again that have turned out not to have arrived.
func (r *restore) copyTimers(ctx context.Context, p *part) error {
	if p.timers == nil {
		return nil
	}
	offsets := p.timers.offsets(func(id identity) bool {
		present := r.present.has(id)
		if present {
			r.outcome.Present++
		}
		return !present
	})
	if len(offsets) == 0 {
		return nil
	}
	first, last, before := offsets[0], offsets[len(offsets)-1], r.outcome.Copied
	defer func() { r.outcome.Timers += r.outcome.Copied - before }()
	err := p.scan(ctx, first, func(at int64, v record.View) error {
		if r.progress(at-first, last-first); at < offsets[0] {
			return nil
		}
		var m record.Message
		if _, err := record.Decode(v, &m); err != nil {
			return fmt.Errorf("the backup's record at offset %d: %w", at, err)
		}
		_, m.QueueID, _ = record.RealQueue(m.Properties)
		if err := r.copy(ctx, p, copyOfTimer(&m), &m); err != nil {
			return err
		}
		if offsets = offsets[1:]; len(offsets) == 0 {
			return errEnough
		}
		return nil
	})
	return cmp.Or(r.flush(ctx), err)
}

func (r *restore) progress(done, total int64) {
	if r.bar.Set(done, total); r.bar == nil && r.due() {
		fmt.Fprintf(r.out, "read %s of %s; messages so far: %d\n", api.FormatBytes(done),
			api.FormatBytes(max(done, total)), r.outcome.Copied)
	}
}

// due reports whether it is time for the next line about the progress.
func (r *restore) due() bool {
	if time.Since(r.printed) < progressEvery {
		return false
	}
	r.printed = time.Now()
	return true
}
