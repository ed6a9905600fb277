package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
)

// ErrPauseStuck is wrapped by the error of a Topic whose pause was given up. That Topic must not be continued.
var ErrPauseStuck = errors.New("the pause has made no progress")

// pauseProgress says whether a pause comes closer to its end.
type pauseProgress struct {
	// fewestUnread is the lowest number of unread messages so far. A producer that ignores the routes lets the number
	// rise and fall, which is no progress.
	fewestUnread stopwatch[int64]
	// stuckOn is what the pause has waited for when it was given up, and reopening names the shares that open then.
	stuckOn   string
	reopening []string
}

// awaitPause adds to Move.Waiting that RocketMQ stores the sends of producers with former routes.
func (t *Topic) awaitPause(ctx context.Context) (string, error) {
	m := t.move
	if !m.Pauses() || !m.Changes() {
		return "", nil
	}
	if t.progress.stuckOn != "" { // An error has interrupted the reopening.
		return "", t.giveUpPause(ctx)
	}
	steady, err := t.watchRoutes(ctx)
	if err != nil {
		return "", err
	}
	if steady < RouteTime {
		t.progress = pauseProgress{}
		return "producers to drop their routes, which takes a minute", nil
	}
	waitsFor, err := m.Waiting(ctx)
	if err != nil {
		return "", err
	}
	unread, _ := t.unread()
	needsApplications := unread > 0
	for _, broker := range m.Holders() {
		if t.stored[broker].elapsed() < quietInPause {
			waitsFor = "the last messages to arrive on " + broker
			needsApplications = true
		}
	}
	fewest := &t.progress.fewestUnread
	if fewest.since.IsZero() || unread < fewest.value || !needsApplications {
		*fewest = stopwatch[int64]{unread, time.Now()}
	}
	if fewest.elapsed() < t.pauseLimit() {
		return waitsFor, nil
	}
	t.progress.stuckOn = waitsFor
	t.progress.reopening = t.formerShares()
	return "", t.giveUpPause(ctx)
}

// pauseLimit is at least the time in which consumers complete a rebalance.
func (t *Topic) pauseLimit() time.Duration { return max(t.options.Wait, RouteTime) }

// unread adds up the unread messages of all consumer groups, and names the brokers that have such messages.
func (t *Topic) unread() (total int64, brokers []string) {
	for broker, s := range t.move.Shares() {
		for _, n := range s.Unread {
			total += n
			brokers = append(brokers, broker)
		}
	}
	return total, union(brokers)
}

// formerShares names the shares that can open again while each key with unread messages keeps its queue. It returns
// nothing if they are not known, because RocketMQ does not store which shares an earlier command has paused.
func (t *Topic) formerShares() []string {
	if !t.resumesPause {
		return t.move.From
	}
	_, brokers := t.unread()
	if len(brokers) == 1 && t.formerList == "" { // Without a list, a pause begins on only one broker.
		return brokers
	}
	return nil
}

// giveUpPause lets the topic take sends as before the pause. It always returns an error.
func (t *Topic) giveUpPause(ctx context.Context) error {
	stuck := fmt.Errorf("%w for %v while waiting for %s", ErrPauseStuck, t.pauseLimit(), t.progress.stuckOn)
	former := t.progress.reopening
	if len(former) == 0 {
		return fmt.Errorf("%w; an earlier command has begun it, so the former queues are not known", stuck)
	}
	closing := slices.DeleteFunc(except(t.move.Holders(), former), func(broker string) bool {
		return t.move.Share(broker).Topic.State == command.ShareClosed
	})
	for _, broker := range closing {
		if t.move.Share(broker).Topic.State == command.ShareOpen {
			return overtaken(broker)
		}
	}
	if err := t.move.Show(ctx, closing); err != nil {
		return err
	}
	for _, broker := range former {
		if err := t.move.Open(ctx, broker); err != nil {
			return err
		}
	}
	if t.formerList != "" {
		if err := t.g.host.PutOrder(ctx, adminclient.OrderNamespace, t.Name, t.formerList); err != nil {
			return err
		}
	}
	t.paused = false
	return fmt.Errorf("%w; sends go to %s again", stuck, strings.Join(former, ", "))
}
