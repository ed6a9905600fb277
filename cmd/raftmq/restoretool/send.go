package restoretool

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/record"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"golang.org/x/sync/errgroup"
)

const (
	// maxGathered is how many bytes of copies are gathered before they are sent.
	maxGathered = 4 << 20
	// queuesAtOnce is how many queues have a request in flight. Each has only one, which keeps its order.
	queuesAtOnce = 16
	// answerTime is how long a send may take. A leader answers sooner, also one that loses its majority.
	answerTime = 10 * time.Second
	// lastSendsTime is how long a leader is given to store a send whose answer was lost. A new leader needs none.
	lastSendsTime = time.Second
)

// add puts the copy of a record into its queue, and reports whether it is time to flush.
func (t *target) add(c message, original *record.Message, origin string) (full bool) {
	q := t.queueFor(original, origin)
	q.waiting = append(q.waiting, c)
	t.gathered += c.size()
	return t.gathered >= maxGathered
}

// flush sends what was gathered, and returns how many messages are known to be stored. After an error it forgets the
// others, so each queue has got the start of its messages.
func (t *target) flush(ctx context.Context) (int64, error) {
	var stored atomic.Int64
	var failed atomic.Bool // The other queues still wait for their answers.
	var g errgroup.Group
	g.SetLimit(queuesAtOnce)
	for _, q := range t.queues {
		list := q.waiting
		if q.waiting = nil; len(list) == 0 {
			continue
		}
		g.Go(func() error {
			for limit := maxBatch; len(list) > 0 && !failed.Load(); {
				batch := list[:min(firstBatch(list), limit)]
				switch err := t.send(ctx, q, batch); {
				case err == nil:
					list = list[len(batch):]
					stored.Add(int64(len(batch)))
				case len(batch) > 1 && cli.AnsweredWith(err, remoting.ResponseMessageIllegal):
					limit = len(batch) / 2 // It is too large for this cluster, or one of its messages is.
				default:
					failed.Store(true)
					return fmt.Errorf("copy of the message that was stored at %s: %w", timeText(batch[0].stored), err)
				}
			}
			return nil
		})
	}
	t.gathered = 0
	err := g.Wait()
	return stored.Load(), err
}

// send stores a batch once. It sends it again only if it is known not to be stored.
func (t *target) send(ctx context.Context, q *queue, batch []message) error {
	t.session.Begins()
	for since := time.Now(); ; cli.Sleep(ctx, cli.RetryPause) {
		unknown, err := t.try(ctx, q, batch)
		if unknown && ctx.Err() == nil {
			if has, failed := t.has(ctx, q, &batch[0]); failed != nil {
				return failed
			} else if has {
				err = nil
			}
		}
		switch {
		case err == nil:
			t.session.Works()
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case cli.AnsweredWith(err, remoting.ResponseSystemBusy): // A quota may take long to let a batch pass.
			since = time.Now()
		case !unknown && !errors.Is(err, cli.ErrRefused):
			return err
		case t.timeout > 0 && time.Since(since) > t.timeout:
			return t.session.GaveUp(ctx, err)
		}
		t.session.Failed(ctx, err)
	}
}

// try sends a batch. unknown says that it may be stored in spite of the error.
func (t *target) try(ctx context.Context, q *queue, batch []message) (unknown bool, _ error) {
	cmd := request(q.broker, t.topic, q.id, batch)
	ctx, cancel := client.WithPatience(ctx, answerTime+remoting.TransferTime(len(cmd.Body)))
	defer cancel()
	resp, err := t.session.Cluster.InvokeLeader(ctx, cmd)
	if err != nil {
		return true, err
	}
	switch resp.Code {
	case remoting.ResponseSuccess, remoting.ResponseFlushDiskTimeout:
		// The answer to a timer message has an offset of the timer queue.
		if first, err := strconv.ParseInt(resp.GetString("queueOffset"), 10, 64); err == nil && !batch[0].timer {
			q.end = first + int64(len(batch))
		}
		return false, nil
	case remoting.ResponseServiceNotAvailable, remoting.ResponseSystemBusy:
		_, err = cli.Invoked("send to "+t.topic, resp, nil)
		return remoting.UnavailableOf(resp.Remark) == remoting.OutcomeUnknown, fmt.Errorf("%w: %w", cli.ErrRefused, err)
	}
	_, err = cli.Invoked("send to "+t.topic, resp, nil)
	return false, err
}

func (t *target) awaitLastSends(ctx context.Context) { cli.Sleep(ctx, lastSendsTime) }

// has asks the leader whether a message is stored whose answer was lost.
func (t *target) has(ctx context.Context, q *queue, m *message) (found bool, err error) {
	t.awaitLastSends(ctx)
	compare := func(id identity) { found = found || id == m.id }
	if m.timer {
		if err := t.eachTimer(ctx, compare); err != nil {
			return false, err
		}
	}
	ranges, err := t.ranges(ctx)
	for _, r := range ranges {
		if q.is(r) {
			r.Min = max(r.Min, q.end)
			err = t.read(ctx, r, func(stored *record.Message) { otherIdentities(stored, compare) })
			q.end = r.Max
		}
	}
	return found, err
}
