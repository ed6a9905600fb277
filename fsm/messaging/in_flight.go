package messaging

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// InFlight lets an operator list the messages that a consumer group has not finished, release them, or make them dead
// letters.
type InFlight struct{ s *Service }

const (
	// maxFilterReads bounds the reads that look for the first message of a queue that a group's filter accepts.
	maxFilterReads = 16
	// passTime is for how long an operator can repeat an interrupted command without a second dead letter.
	passTime = time.Minute
)

// List lists up to limit messages that a group has begun and not finished; see pop.Engine.Unfinished. Of a queue
// that is pulled in order it has the next message. filter returns what the group's consumers ask for in a topic.
func (fl *InFlight) List(
	of pop.Selection, filter func(topic string) Filter, from int64, limit int,
) (list []pop.Unfinished, next int64, err error) {
	if err := fl.checkGroup(of.Group); err != nil {
		return nil, 0, err
	}
	err = queues.Await(fl.s.ctx, func() (err error) {
		list, next, err = fl.s.Pop.engine.Unfinished(of, from, limit)
		return err
	})
	if err != nil {
		return nil, 0, fl.s.typed(err)
	}
	locks, _ := fl.s.tables.QueueLocks()
	for _, l := range locks {
		if l.Group != of.Group || of.Client != "" && l.Owner != of.Client {
			continue
		}
		for _, q := range l.Queues {
			m, ok, err := fl.blocker(of, q.QueueName, filter)
			if err != nil {
				return nil, 0, err
			}
			if ok && m.Position >= from && (next == 0 || m.Position < next) {
				list = append(list, m)
			}
		}
	}
	slices.SortFunc(list, func(a, b pop.Unfinished) int { return cmp.Compare(a.Position, b.Position) })
	if len(list) > limit {
		list, next = list[:limit], list[limit].Position
	}
	return list, next, nil
}

func (fl *InFlight) checkGroup(group string) error {
	if _, ok := fl.s.tables.Group(group); !ok {
		return failure(ErrInvalid, "group %.255s does not exist", group)
	}
	return nil
}

// blocker returns the message at which a group stands in a queue that one of its consumers has locked.
func (fl *InFlight) blocker(
	of pop.Selection, q command.QueueName, filter func(string) Filter,
) (pop.Unfinished, bool, error) {
	owner := fl.s.tables.QueueLockOwner(of.Group, q)
	committed, entries := fl.s.tables.Pop.Next(inflight.KeyOf(of.Group, q.Topic, q.QueueID))
	if owner == "" || q.Broker != "" || q.QueueID < 0 || entries > 0 || !of.Allows(q.Topic, nil) {
		return pop.Unfinished{}, false, nil
	}
	span := fl.s.Span(q.Topic, q.QueueID)
	req := store.GetRequest{Topic: []byte(q.Topic), QueueID: q.QueueID, Offset: span.Next(committed), MaxMsgs: 1}
	if req.Offset >= span.End {
		return pop.Unfinished{}, false, nil
	}
	f := filter(q.Topic)
	req.Match, req.MatchProperties = f.Tags, f.Properties
	if q.Topic == record.RetryPrefix+of.Group {
		req.MatchProperties = ownedBy(of.Group, q.Topic)
	}
	var got store.GetResult
	defer got.Release()
	for range maxFilterReads {
		err := queues.Await(fl.s.ctx, func() error { return fl.s.Queues.Get(&req, &got) })
		if errors.Is(err, queues.ErrNotYet) && !errors.Is(err, queues.ErrNotDispatched) {
			return pop.Unfinished{}, false, fl.s.typed(fmt.Errorf("queue %s/%d: %w", q.Topic, q.QueueID, err))
		}
		if got.Status != store.NoMatchedMessage {
			break
		}
		req.Offset = got.NextBeginOffset
		got.Release()
	}
	for v := range got.Records {
		m := pop.Describe(q.Topic, v)
		m.State, m.Client, m.Behind, m.Pulled = pop.InFlight, owner, max(span.End-m.Offset-1, 0), true
		return m, of.Allows(q.Topic, v), nil
	}
	return pop.Unfinished{}, false, nil
}

// Intervention is an operator's change of single messages: the one with an ID of Unfinished, or all of a Client.
type Intervention struct {
	pop.Selection
	ID string
	// Filter is as for Unfinished.
	Filter func(topic string) Filter
	// MayPass returns an error if the consumers that pull in order must not be moved past a message.
	MayPass func(m pop.Unfinished) error
}

// locate returns the place of an intervention's message, and the message if it blocks a queue that is pulled.
func (fl *InFlight) locate(in *Intervention) (k inflight.Key, offset int64, pulled *pop.Unfinished, err error) {
	position, err := strconv.ParseInt(in.ID[max(len(in.ID)-16, 0):], 16, 64)
	if err != nil {
		return k, -1, nil, nil
	}
	offset = -1
	fl.s.Queues.AwaitRecord(fl.s.ctx, position)
	err = fl.s.ReadMessage(position, func(v record.View, _ *record.Message) error {
		if m := pop.Describe("", v); strings.EqualFold(m.ID, in.ID) {
			k, offset = fl.s.placeOf(in.Group, v)
		}
		return nil
	})
	if err != nil && !errors.Is(err, ErrNoMessage) {
		return k, -1, nil, err
	}
	if k.Stream != 0 {
		return k, offset, nil, nil
	}
	m, ok, err := fl.blocker(in.Selection, command.QueueName{Topic: k.Stored(), QueueID: k.QueueID}, in.Filter)
	if ok && m.Offset == offset {
		pulled = &m
	}
	return k, offset, pulled, err
}

func (fl *InFlight) mayIntervene(in *Intervention) error {
	switch {
	case (in.ID == "") == (in.Client == ""):
		return failure(ErrInvalid, "name either a message or a client")
	case fl.s.tables.Level() < command.LevelHolders:
		return failure(ErrLevel, "moving single messages needs feature level %d, and the cluster has level %d: "+
			"upgrade all nodes, then run raftmq cluster upgrade", command.LevelHolders, fl.s.tables.Level())
	}
	return cmp.Or(fl.s.Pop.available(), fl.checkGroup(in.Group))
}

// Release lets popped messages come again now, without using an attempt, and returns them.
func (fl *InFlight) Release(ctx context.Context, in Intervention) (released []pop.Unfinished, err error) {
	if err := fl.mayIntervene(&in); err != nil {
		return nil, err
	}
	if in.Client != "" {
		released, err = fl.s.Pop.engine.ReleaseClient(ctx, in.Selection)
	} else if k, offset, pulled, failed := fl.locate(&in); failed != nil {
		return nil, failed
	} else if pulled != nil {
		return nil, failure(ErrInvalid, "the message cannot be released, because its consumer pulls the queue in "+
			"order: stop that consumer, or make the message a dead letter")
	} else {
		released, err = fl.s.Pop.engine.ReleaseMessage(ctx, in.Selection, k, offset)
	}
	fl.noteIntervention(ctx, in.Group, false, released)
	return released, fl.s.Pop.typed(err)
}

// DeadLetter makes an unfinished message a dead letter; see pop.Engine.DeadLetterAt. A group that pulls in
// order continues behind it.
func (fl *InFlight) DeadLetter(
	ctx context.Context, in Intervention,
) (dead, released []pop.Unfinished, err error) {
	if in.ID == "" {
		return nil, nil, failure(ErrInvalid, "name a message")
	} else if err := fl.mayIntervene(&in); err != nil {
		return nil, nil, err
	}
	k, offset, pulled, err := fl.locate(&in)
	if err != nil {
		return nil, nil, err
	} else if pulled != nil {
		if err := in.MayPass(*pulled); err != nil {
			return nil, nil, err
		}
		return []pop.Unfinished{*pulled}, nil, fl.pass(ctx, in.Group, *pulled)
	}
	dead, released, err = fl.s.Pop.engine.DeadLetterAt(ctx, in.Selection, k, offset)
	fl.noteIntervention(ctx, in.Group, true, dead)
	fl.noteIntervention(ctx, in.Group, false, released)
	return dead, released, fl.s.Pop.typed(err)
}

// pass stores a pulled message as a dead letter, and then the offset behind it. A failure in between loses nothing.
func (fl *InFlight) pass(ctx context.Context, group string, m pop.Unfinished) error {
	if !slices.ContainsFunc(fl.s.tables.Interventions(group), func(was metadata.Intervention) bool {
		return was.Dead && was.Position == m.Position && fl.s.Now().Sub(time.UnixMilli(was.Millis)) < passTime
	}) {
		if _, err := pop.Await(ctx, func(done func(struct{}, error)) {
			stored := func(err error) { done(struct{}{}, err) }
			if err := fl.s.ReadMessage(m.Position, func(v record.View, dead *record.Message) error {
				forgetEarlierJourney(dead, group)
				dead.Properties = fl.s.tables.WithAge(dead.Properties, v, true)
				if err := fl.s.Retries.ToDeadLetter(dead, group); err != nil {
					return err
				}
				return fl.s.Retries.storeCopy(dead, 0, m.Topic, group, stored)
			}); err != nil {
				stored(err)
			}
		}); err != nil {
			return fl.s.typed(err)
		}
		fl.noteIntervention(ctx, group, true, []pop.Unfinished{m})
	}
	behind := Offsets{m.StoredIn: {m.QueueID: m.Offset + 1}}
	return fl.s.Offsets.store(ctx, Move{Group: group, Offsets: behind, Online: true})
}

// noteIntervention remembers an intervention for traces. A failure costs only that, so it fails nothing.
func (fl *InFlight) noteIntervention(ctx context.Context, group string, dead bool, messages []pop.Unfinished) {
	if len(messages) == 0 {
		return
	}
	note := metadata.Intervention{Millis: fl.s.Now().UnixMilli(), Dead: dead}
	note.Client, note.Position = messages[0].Client, messages[0].Position
	for _, m := range messages {
		note.UniqueKeys = append(note.UniqueKeys, m.UniqueKey)
	}
	fl.s.Offsets.skipping.Lock()
	defer fl.s.Offsets.skipping.Unlock()
	if err := fl.s.Commit(ctx, fl.s.tables.InterventionChanges(group, note)...); err != nil {
		fl.s.Logger.Warn("could not note which messages an operator has moved", "group", group, "error", err)
	}
}
