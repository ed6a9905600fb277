package adminclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

// States of a dead letter.
const (
	LetterWaiting   = "waiting"
	LetterResent    = "resent"
	LetterDiscarded = "discarded"
)

// DeadLetter is a message of a dead letter topic, and what has become of it.
type DeadLetter struct {
	Message
	State string `json:"state"`
}

// Selection chooses dead letters. A dead letter must meet all conditions that are set.
type Selection struct {
	Filter
	// IDs are ids of clients or brokers, of the dead letter or of its original.
	IDs []string
	// Offsets are offsets in the dead letter queue.
	Offsets command.Stretches
	// Broker is the broker group that has the dead letter.
	Broker string
	// Topic is where the message was sent first.
	Topic string
	// From and To bound the time at which the message became a dead letter. To is excluded.
	From, To time.Time
}

// byContent reports whether the messages must be read.
func (s *Selection) byContent() bool {
	return s.Filter != Filter{} || len(s.IDs) > 0 || s.Topic != "" || !s.From.IsZero() || !s.To.IsZero()
}

// All reports whether no condition is set.
func (s *Selection) All() bool { return !s.byContent() && s.Offsets == nil && s.Broker == "" }

// idsOf returns the ids of the selection that name a message.
func (s *Selection) idsOf(m *Message) (ids []string) {
	for _, id := range s.IDs {
		if slices.ContainsFunc([]string{m.UniqueKey(), m.ID, m.Properties[record.PropertyOriginMessageID]},
			func(has string) bool { return strings.EqualFold(has, id) }) {
			ids = append(ids, id)
		}
	}
	return ids
}

func (s *Selection) matches(m *Message) bool {
	return (s.Topic == "" || m.FirstTopic() == s.Topic) && !m.Stored.Before(s.From) &&
		(s.To.IsZero() || m.Stored.Before(s.To)) && (len(s.IDs) == 0 || len(s.idsOf(m)) > 0) && s.Matches(m)
}

// among returns the parts of a broker group's queue that the selection's offsets allow.
func (s *Selection) among(broker string, all command.Stretches) command.Stretches {
	if s.Broker != "" && s.Broker != broker {
		return nil
	}
	if s.Offsets == nil {
		return all
	}
	return all.Without(all.Without(s.Offsets))
}

// LetterSearch is what DeadLetterService.Read looks for.
type LetterSearch struct {
	Selection
	States []string
	// Newest, if it is not 0, allows leaving out all but so many dead letters of each queue.
	Newest int64
	// Progress, if it is set, is called with the number of messages that were read.
	Progress func(done, of int64)
}

// inState returns the dead letters of a queue that are in one of the states.
func inState(q QueueRange, state command.DeadLetterQueue, states []string) (found command.Stretches) {
	waiting, discarded := state.Waiting(), state.Discarded()
	for name, part := range map[string]command.Stretches{
		LetterWaiting:   waiting,
		LetterDiscarded: discarded,
		LetterResent:    command.Stretches{{From: state.First, To: state.End}}.Without(waiting).Without(discarded),
	} {
		if slices.Contains(states, name) {
			found = found.With(part)
		}
	}
	return found.Within(q.Min, q.Max)
}

func stateAt(state command.DeadLetterQueue, offset int64) string {
	switch r, settled := state.Settled.At(offset); {
	case r.Discarded:
		return LetterDiscarded
	case settled || offset < state.Next:
		return LetterResent
	}
	return LetterWaiting
}

// letterQueue is a queue of a dead letter topic, and the parts of it that are wanted.
type letterQueue struct {
	QueueRange
	state  command.DeadLetterQueue
	wanted command.Stretches
}

func (svc DeadLetterService) letterQueues(
	ctx context.Context, group string, search *LetterSearch,
) ([]letterQueue, error) {
	_, queues, err := svc.Queues(ctx, group)
	if err != nil {
		return nil, err
	}
	list := make([]letterQueue, len(queues))
	for i, q := range queues {
		state := command.DeadLetterQueue{First: q.Min, Next: q.Min, End: q.Max}
		if q.Queue == 0 {
			// A user may be allowed to read the topic and not to see the group. He gets every message, as waiting.
			answer, err := svc.deadLetterQueue(ctx, q.Broker, group)
			if err == nil {
				state = answer.DeadLetterQueue
			} else if !errors.Is(err, ErrOldNode) && !answered(err, remoting.ResponseNoPermission) {
				return nil, err
			}
		}
		wanted := search.among(q.Broker, inState(q, state, search.States))
		if search.Newest > 0 && !search.byContent() {
			wanted = wanted.Without(wanted.Oldest(wanted.Count() - search.Newest))
		}
		list[i] = letterQueue{q, state, wanted}
	}
	return list, nil
}

// readLetters emits the wanted dead letters of some queues that match.
func (svc DeadLetterService) readLetters(
	ctx context.Context, group string, queues []letterQueue, search *LetterSearch, emit func(DeadLetter) error,
) error {
	var done, of int64
	for _, q := range queues {
		of += q.wanted.Count()
	}
	for _, q := range queues {
		for _, r := range q.wanted {
			part := q.QueueRange
			part.Min, part.Max = r.From, r.To
			if err := svc.client.Messages().Read(ctx, record.DLQPrefix+group, part, func(m Message) error {
				done++
				if search.Progress != nil {
					search.Progress(done, of)
				}
				if !search.matches(&m) {
					return nil
				}
				return emit(DeadLetter{m, stateAt(q.state, m.Offset)})
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

// Read calls emit with the dead letters of a group that a search finds, queue by queue, oldest first.
func (svc DeadLetterService) Read(
	ctx context.Context, group string, search *LetterSearch, emit func(DeadLetter) error,
) error {
	queues, err := svc.letterQueues(ctx, group, search)
	if err != nil {
		return err
	}
	return svc.readLetters(ctx, group, queues, search, emit)
}

// Chosen are waiting dead letters of a group.
type Chosen struct {
	Group string
	// Waiting counts all dead letters of the group that wait, chosen or not.
	Waiting int64
	// Settled are the ids of the selection that name only dead letters that were resent or discarded before.
	Settled []string

	byBroker map[string]command.Stretches
}

// Count is how many were chosen.
func (c *Chosen) Count() (n int64) {
	for _, s := range c.byBroker {
		n += s.Count()
	}
	return n
}

// Choose returns the oldest waiting dead letters that are selected, at most most of them (0: all). An id
// that names no selected dead letter is an error, ErrNoMessage.
func (svc DeadLetterService) Choose(
	ctx context.Context, group string, s *Selection, most int64, progress func(done, of int64),
) (*Chosen, error) {
	brokers, err := svc.client.cluster.BrokerNames(ctx)
	if err != nil {
		return nil, err
	}
	c := &Chosen{Group: group, byBroker: map[string]command.Stretches{}}
	var queues []letterQueue
	for _, broker := range brokers {
		state, err := svc.deadLetterQueue(ctx, broker, group)
		if err != nil {
			return nil, err
		}
		wanted := state.Waiting()
		c.Waiting += wanted.Count()
		if len(s.IDs) > 0 { // to tell a mistyped id from one that was settled
			wanted = command.Stretches{}.Append(command.Stretch{From: state.First, To: state.End})
		}
		wanted = s.among(broker, wanted)
		queues = append(queues, letterQueue{QueueRange{Broker: broker}, state.DeadLetterQueue, wanted})
		if !s.byContent() {
			c.byBroker[broker] = wanted
		}
	}
	if s.Offsets != nil && len(slices.DeleteFunc(slices.Clone(queues),
		func(q letterQueue) bool { return len(q.wanted) == 0 })) > 1 {
		return nil, fmt.Errorf("several broker groups have such dead letters of %s: %w", group, ErrAmbiguous)
	}
	if s.byContent() {
		if err := svc.chooseByContent(ctx, c, queues, &LetterSearch{Selection: *s, Progress: progress}); err != nil {
			return nil, err
		}
	}
	if most > 0 {
		for _, broker := range brokers {
			c.byBroker[broker] = c.byBroker[broker].Oldest(most)
			most -= c.byBroker[broker].Count()
		}
	}
	return c, nil
}

func (svc DeadLetterService) chooseByContent(
	ctx context.Context, c *Chosen, queues []letterQueue, search *LetterSearch,
) error {
	waits := map[string]bool{} // by id
	if err := svc.readLetters(ctx, c.Group, queues, search, func(d DeadLetter) error {
		for _, id := range search.idsOf(&d.Message) {
			waits[id] = waits[id] || d.State == LetterWaiting
		}
		if d.State == LetterWaiting {
			c.byBroker[d.broker] = c.byBroker[d.broker].Append(command.Stretch{From: d.Offset, To: d.Offset + 1})
		}
		return nil
	}); err != nil {
		return err
	}
	for _, id := range search.IDs {
		if waiting, found := waits[id]; !found {
			return fmt.Errorf("%w among the selected dead letters of %s: %q", ErrNoMessage, c.Group, id)
		} else if !waiting {
			c.Settled = append(c.Settled, id)
		}
	}
	return nil
}
