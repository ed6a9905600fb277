package tier

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/command"

	"github.com/hashicorp/go-hclog"
)

const (
	// One step reads objects until it has stepBytes or stepObjects.
	stepBytes   = objectBytes
	stepObjects = 64
	// All indexes are compared with a list after surveyShare times as long as that takes, but at least daily.
	surveyShare = 400
	day         = 24 * time.Hour
)

// Verifier finds missing and damaged objects, and drops the rows without needed blocks. It runs on the leader, and
// never writes to the bucket.
type Verifier struct {
	*Inspector
	Commit command.Commit
	// GiveUp is retention.Topics.GiveUp.
	GiveUp func(context.Context, command.TierDrop) error
	// Generation is that of the Offloader.
	Generation func(ctx context.Context, logEnd int64) (string, error)
	// Every is the pause between two steps of the background check.
	Every  time.Duration
	Logger hclog.Logger

	mu     sync.Mutex
	faults map[string]Fault // guarded by mu: by object; nil unless Run runs
}

// Cursor is the position of a segment, and the number of an object in it.
type Cursor struct {
	Segment int64
	Object  int
}

// Verified is the result of a step.
type Verified struct {
	Next    Cursor
	Objects int
	Bytes   int64
	Faults  []Fault
}

func (s *Verified) full() bool { return s.Bytes >= stepBytes || s.Objects >= stepObjects }

// Step reads a bounded amount of the needed objects from a cursor on. An outage is an error, and no fault.
func (v *Verifier) Step(ctx context.Context, from Cursor) (Verified, error) {
	step := Verified{Next: from}
	for _, row := range v.tables.Tier().SegmentsFrom(from.Segment) {
		if row.From != step.Next.Segment {
			step.Next = Cursor{Segment: row.From}
		}
		err := v.stepThrough(ctx, row, &step)
		if err != nil || step.full() {
			return step, err
		}
	}
	return step, nil
}

func (v *Verifier) stepThrough(ctx context.Context, row command.TieredSegment, step *Verified) error {
	add := func(f frame, fault *Fault) {
		v.note(f.object, fault)
		step.Objects++
		step.Bytes += f.at + f.length
		if fault != nil {
			step.Faults = append(step.Faults, *fault)
		}
	}
	c, fault, err := v.open(ctx, row)
	if err != nil {
		return err
	}
	var numbers []int
	if fault != nil {
		add(indexFrame(row), fault)
	} else {
		numbers = slices.DeleteFunc(c.neededObjects(), func(number int) bool { return number < step.Next.Object })
	}
	for _, number := range numbers {
		if step.full() {
			step.Next.Object = number
			return nil
		}
		_, fault, err := v.check(ctx, c, number)
		if err != nil {
			return err
		}
		add(c.rest(number), fault)
	}
	step.Next = Cursor{Segment: row.From + 1}
	return nil
}

// round is what the background check keeps between its steps.
type round struct {
	cursor    *Cursor
	surveyDue time.Time
}

// Run checks in the background until ctx, which ends with the leadership.
func (v *Verifier) Run(ctx context.Context) {
	v.setFaults(map[string]Fault{})
	defer v.setFaults(nil)
	var r round
	// The first round comes soon, so that an alert about missing objects outlasts a leader change.
	for pause := time.Second; ; pause = v.Every {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		err := errors.Join(v.recheck(ctx), v.survey(ctx, &r), v.readOn(ctx, &r))
		if err != nil && ctx.Err() == nil {
			v.Logger.Warn("could not check the objects of tiered storage, retrying", "error", err)
		}
		if found := v.Findings(); found.Count > 0 {
			v.Logger.Error("objects of tiered storage cannot be read; run raftmq bucket verify", "objects", found.Count,
				"first", found.First.String())
		}
	}
}

// readOn begins at a random segment, so that leaders that change often cover all segments.
func (v *Verifier) readOn(ctx context.Context, r *round) error {
	tier := v.tables.Tier()
	switch {
	case len(tier.Segments) == 0:
		return nil
	case r.cursor == nil:
		r.cursor = &Cursor{Segment: tier.Segments[rand.N(len(tier.Segments))].From}
	case len(tier.SegmentsFrom(r.cursor.Segment)) == 0:
		r.cursor = &Cursor{}
	}
	step, err := v.Step(ctx, *r.cursor)
	r.cursor = &step.Next
	if err != nil { // An object that always fails must not hide the other objects.
		r.cursor = nil
	}
	return err
}

// survey finds the missing objects and drops the unneeded rows, if that is due.
func (v *Verifier) survey(ctx context.Context, r *round) error {
	began, rows := time.Now(), v.tables.Tier().Segments
	if len(rows) == 0 || began.Before(r.surveyDue) {
		return nil
	}
	sizes, err := v.sizes(ctx)
	if err != nil {
		return err
	}
	found, err := v.compare(ctx, rows, sizes)
	r.surveyDue = began.Add(min(surveyShare*time.Since(began), day))
	for _, fault := range found.faults {
		v.note(fault.Object, &fault)
	}
	if len(found.unneeded) == 0 || ctx.Err() != nil { // A follower's tables may be half replaced by a snapshot.
		return err
	}
	return errors.Join(err, v.Commit(ctx, command.TierDrop{Segments: found.unneeded}))
}

// recheck forgets the faults of objects that are back or no longer needed, until it meets a fault that remains.
func (v *Verifier) recheck(ctx context.Context) error {
	v.mu.Lock()
	names := slices.Collect(maps.Keys(v.faults)) // Their order is random.
	v.mu.Unlock()
	for _, name := range names[:min(len(names), stepObjects)] {
		_, fault, err := v.checkNamed(ctx, name)
		if err != nil || fault != nil {
			return err
		}
		v.note(name, nil)
	}
	return nil
}

func (v *Verifier) setFaults(faults map[string]Fault) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.faults = faults
}

func (v *Verifier) note(name string, fault *Fault) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if fault == nil {
		delete(v.faults, name)
	} else if v.faults != nil {
		v.faults[name] = *fault
	}
}

// Findings sums up the faults that this node has found since it leads.
type Findings struct {
	Count int
	First Fault
}

// Findings never waits for the bucket.
func (v *Verifier) Findings() (found Findings) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for name, fault := range v.faults {
		if found.Count == 0 || name < found.First.Object {
			found.First = fault
		}
		found.Count++
	}
	return found
}

// Metrics reports the findings.
func (f Findings) Metrics(gauge, _ func(name, help string, value float64)) {
	gauge("tier_unreadable_objects", "needed objects of tiered storage that this node has found missing, damaged or "+
		"archived since it leads", float64(f.Count))
}
