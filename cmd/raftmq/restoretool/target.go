package restoretool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

const (
	// readStep is how many messages of the target are read within one timeout.
	readStep = 1024
	// clockRoom is how far the cluster's clock may be behind the one that has stamped the originals.
	clockRoom = time.Hour
)

// target is the topic that gets the copies.
type target struct {
	session *cli.Session
	admin   *adminclient.Client
	topic   string
	timeout time.Duration // of each step; 0: none

	placement *api.Placement
	holders   []string // the broker groups that have the topic
	shares    []share  // the open ones, by name
	queues    []*queue // those for writing, of one share after the other
	gathered  int      // bytes of the messages that wait in them
}

// share is the target's part in a broker group.
type share struct {
	messaging.Placement
	queues []*queue
}

// queue is a queue of the target.
type queue struct {
	broker  string
	id      int32
	end     int64 // the copies that are not known to be stored can only be from this offset on
	waiting []message
}

func (q *queue) is(r adminclient.QueueRange) bool { return r.Broker == q.broker && r.Queue == q.id }

// step runs requests that may be repeated.
func (t *target) step(ctx context.Context, do func(ctx context.Context) error) error {
	return t.session.Begin(ctx, t.timeout, do)
}

// open reads the topic's settings.
func (t *target) open(ctx context.Context) (exists bool, err error) {
	err = t.step(ctx, func(ctx context.Context) (err error) {
		if t.placement, err = t.admin.Placement(ctx, t.topic); err != nil {
			return cli.PlainError(err)
		}
		p := t.placement
		if t.holders = slices.Sorted(maps.Keys(p.Shares)); len(t.holders) == 0 {
			t.holders = []string{cmp.Or(p.From, p.Home)}
		}
		t.shares, t.queues = nil, nil
		for _, broker := range t.holders {
			if p.Shares[broker].State == command.ShareOpen && err == nil {
				err = t.openShare(ctx, broker)
			}
		}
		if err == nil && len(t.shares) == 0 && len(p.Shares) > 0 {
			return fmt.Errorf("topic %s has no open share: open one with raftmq topic set --on", t.topic)
		}
		return err
	})
	return len(t.shares) > 0, err
}

// openShare adds a broker group's share, if it has one.
func (t *target) openShare(ctx context.Context, broker string) error {
	config, exists, err := t.admin.TopicSettings(ctx, broker, t.topic)
	if err != nil || !exists {
		return cli.PlainError(err)
	}
	attributes, err := t.admin.Attributes(ctx, broker, t.topic)
	if err != nil {
		return cli.PlainError(err)
	}
	const both = int(remoting.PermRead | remoting.PermWrite)
	if config.Perm&both != both || config.WriteQueues < 1 || config.ReadQueues < config.WriteQueues {
		return fmt.Errorf("topic %s has %d write and %d read queues, %s: the copies must be written and read "+
			"there; change that with raftmq topic set", t.topic, config.WriteQueues, config.ReadQueues,
			cli.PermText(config.Perm))
	}
	s := share{Placement: messaging.Placement{MessageType: attributes.MessageType, Queues: int32(config.WriteQueues)}}
	for id := range s.Queues {
		s.queues = append(s.queues, &queue{broker: broker, id: id})
	}
	t.shares, t.queues = append(t.shares, s), append(t.queues, s.queues...)
	return nil
}

func (t *target) shape() string { return shapeText(int(t.shares[0].Queues), t.shares[0].MessageType) }

// create creates the topic in those of some broker groups that take new ones, and opens it.
func (t *target) create(ctx context.Context, like metadata.Topic, on []string) error {
	on = slices.DeleteFunc(on, func(name string) bool { g := t.placement.Group(name); return g == nil || g.Retiring })
	if like.DedupWindow > 0 { // It has moved, and can be in only one of them.
		on = on[:min(len(on), 1)]
	}
	defaults := settings.NewTopic(t.topic)
	like.On = strings.Join(on, ",")
	like.Perm = defaults.Perm // The copies must be written and read.
	like.WriteQueueNums = cmp.Or(like.WriteQueueNums, like.ReadQueueNums, defaults.WriteQueueNums)
	like.ReadQueueNums = max(like.ReadQueueNums, like.WriteQueueNums)
	change := adminclient.TopicChange{Topic: t.topic, Values: settings.OfTopics.Changes(&defaults, &like.Topic)}
	if err := t.step(ctx, func(ctx context.Context) error {
		_, err := t.admin.ChangeTopic(ctx, change)
		return err
	}); err != nil {
		return err
	}
	exists, err := t.open(ctx)
	if err == nil && !exists {
		err = fmt.Errorf("topic %s was deleted again", t.topic)
	}
	return err
}

// eachTimer calls f for the timer messages that wait for the topic.
func (t *target) eachTimer(ctx context.Context, f func(identity)) (err error) {
	for i := 0; i < len(t.holders) && err == nil; i++ {
		err = t.eachTimerIn(ctx, t.holders[i], f)
	}
	return err
}

func (t *target) eachTimerIn(ctx context.Context, broker string, f func(identity)) error {
	for page := (api.TimerPage{More: true}); page.More; {
		if err := t.step(ctx, func(ctx context.Context) (err error) {
			page, err = t.admin.Timers().ListAfter(ctx, broker, t.topic, page.Next)
			return err
		}); errors.Is(err, adminclient.ErrOldNode) {
			return fmt.Errorf("%w; upgrade the cluster, or leave waiting timer messages out with --to now", err)
		} else if err != nil {
			return fmt.Errorf("list the timer messages of %s: %w", t.topic, cli.PlainError(err))
		}
		for _, m := range page.Messages {
			f(timerIdentity(m.DueMillis, m.UniqueKey, m.BodyCRC))
		}
	}
	return nil
}

func (t *target) ranges(ctx context.Context) (list []adminclient.QueueRange, err error) {
	err = t.step(ctx, func(ctx context.Context) error {
		list, err = t.admin.Ranges(ctx, t.topic)
		return cli.PlainError(err)
	})
	return list, err
}

// eachMessage calls f for the topic's messages, at least for those from a store time on, and notes the queues' ends.
func (t *target) eachMessage(ctx context.Context, from int64, f func(*record.Message)) error {
	ranges, err := t.ranges(ctx)
	for _, q := range ranges {
		if i := slices.IndexFunc(t.queues, func(own *queue) bool { return own.is(q) }); i >= 0 {
			t.queues[i].end = q.Max
		}
		if from > 0 && q.Min < q.Max {
			err = t.step(ctx, func(ctx context.Context) (err error) {
				q.Min, err = t.admin.Offsets().At(ctx, q.Broker, t.topic, q.Queue, time.UnixMilli(from).Add(-clockRoom))
				return err
			})
		}
		if err == nil {
			err = t.read(ctx, q, f)
		}
		if err != nil {
			break
		}
	}
	return err
}

func (t *target) read(ctx context.Context, q adminclient.QueueRange, f func(*record.Message)) error {
	for end := q.Max; q.Min < end; q.Min = q.Max {
		q.Max = min(q.Min+readStep, end)
		if err := t.step(ctx, func(ctx context.Context) error {
			return t.admin.Messages().ReadRecords(ctx, t.topic, q, func(m *record.Message) error {
				f(m)
				return nil
			})
		}); err != nil {
			return err
		}
	}
	return nil
}
