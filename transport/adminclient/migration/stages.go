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
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/api"
)

// Stage is how far a Topic is.
type Stage int

// These are the stages in their order.
const (
	// StageShow makes the new shares readable, with offsets for all consumer groups.
	StageShow Stage = iota
	// StageFind waits until all consumers have those shares.
	StageFind
	// StageSwitch gives the latest consumer groups their offsets, and begins a pause.
	StageSwitch
	// StagePause waits until producers have stopped and consumers have finished.
	StagePause
	// StageOpen opens the wanted shares, and closes the others.
	StageOpen
	// StageDrain hides each closed share when it is empty.
	StageDrain
	StageDone
)

const (
	// RouteTime is how long clients may keep to a former route. They ask every 30 s. Consumers then need up to 20 s for
	// a rebalance, and RocketMQ's proxy keeps a route for 20 s more.
	RouteTime = adminclient.FindingTime
	// quietTime is how long a closed share must have stored nothing before it is hidden. During a pause, in which every
	// second counts, quietInPause is enough.
	quietTime    = 30 * time.Second
	quietInPause = 5 * time.Second
)

// ErrOvertaken is wrapped by the error of a Topic that must not be continued.
var ErrOvertaken = errors.New("was changed by another command or by a failover")

// stopwatch measures for how long a value has stayed the same.
type stopwatch[T comparable] struct {
	value T
	since time.Time
}

func (w *stopwatch[T]) observe(value T) {
	if w.since.IsZero() || w.value != value {
		*w = stopwatch[T]{value, time.Now()}
	}
}

func (w *stopwatch[T]) elapsed() time.Duration {
	if w.since.IsZero() {
		return 0
	}
	return time.Since(w.since)
}

// Advance reads both sides, and takes the next step of each move that is ready for it. A move goes on after any
// error unless HasFailed. All moves wait together, so many topics take hardly longer than one.
func (g *Migration) Advance(ctx context.Context, moves []*Topic) {
	err := g.host.Discover(ctx)
	if err == nil {
		err = g.refresh(ctx, brokersOf(moves))
	}
	_ = each(moves, func(_ int, t *Topic) error { // Each move keeps its own error.
		if t.HasFailed() {
			return nil
		}
		t.Err = err
		t.Stalled = false
		if err == nil {
			t.WaitsFor, t.Err = t.advance(ctx)
		}
		if t.Err != nil { // Clients may have failed as this command has.
			t.steady = stopwatch[string]{}
		}
		return nil
	})
}

// HasFailed reports whether Err ends the move.
func (t *Topic) HasFailed() bool {
	return errors.Is(t.Err, ErrOvertaken) || errors.Is(t.Err, ErrPauseStuck)
}

// Paused reports whether the topic may take no sends now.
func (t *Topic) Paused() bool { return t.paused && t.Stage < StageDrain }

func (t *Topic) advance(ctx context.Context) (waitsFor string, err error) {
	if len(t.Refusals) > 0 {
		return "", errors.New(t.Refusals[0])
	}
	if t.Stage == StageDone {
		return "", nil
	}
	if err := t.read(ctx); err != nil {
		return "", err
	}
	steps := [...]func(context.Context) (string, error){
		StageShow:   t.show,
		StageFind:   t.awaitConsumers,
		StageSwitch: t.begin,
		StagePause:  t.awaitPause,
		StageOpen:   t.open,
		StageDrain:  t.drain,
	}
	waitsFor, err = steps[t.Stage](ctx)
	if waitsFor == "" && err == nil {
		t.Stage++
		t.Since = time.Now()
		t.steady = stopwatch[string]{}
	}
	return waitsFor, err
}

func (t *Topic) read(ctx context.Context) error {
	m := t.move
	needed := m.Holders()
	if t.Stage > StageShow {
		needed = union(needed, m.To)
	}
	if err := m.Read(ctx, t.brokers); err != nil {
		return err
	}
	if gone := except(needed, m.Holders()); len(gone) > 0 {
		return overtaken(gone[0])
	}
	for broker, s := range m.Shares() {
		if t.stored[broker] == nil {
			t.stored[broker] = &stopwatch[int64]{}
		}
		t.stored[broker].observe(s.Stored)
	}
	return nil
}

func (t *Topic) stall(waitsFor string) string {
	t.Stalled = true
	return waitsFor
}

func overtaken(broker string) error { return fmt.Errorf("its share on %s %w", broker, ErrOvertaken) }

// watchRoutes returns for how long all name servers have shown the shares as they are, with the same masters.
func (t *Topic) watchRoutes(ctx context.Context) (steady time.Duration, err error) {
	t.routes, err = t.g.host.Routes(ctx, t.Name)
	if err != nil {
		return 0, err
	}
	if added := except(t.routedBrokers(), t.brokers); len(added) > 0 {
		return 0, overtaken(added[0])
	}
	var masters []string
	for _, broker := range t.move.Holders() {
		s := t.move.Share(broker)
		if err := checkRoutes(t.routes, broker, rocketmq.PermOf(s.Topic.State, s.Hidden())); err != nil {
			return 0, t.repairRoute(ctx, broker, err)
		}
		master, _ := t.routes[0].Leader(broker)
		masters = append(masters, master)
	}
	t.outdated = ""
	t.steady.observe(strings.Join(masters, " "))
	return t.steady.elapsed(), nil
}

// repairRoute acts only when a route is outdated twice in a row. The first time, the route may be newer than the table
// that was read from the broker, and storing that table's permission would undo an operator's change.
func (t *Topic) repairRoute(ctx context.Context, broker string, outdated error) error {
	if t.outdated != broker {
		t.outdated = broker
		return outdated
	}
	t.outdated = ""
	return t.g.announce(ctx, t.Name, broker, outdated)
}

func (t *Topic) show(ctx context.Context) (string, error) {
	m, own := t.move, t.g.own
	for _, broker := range t.opening() {
		if s := m.Share(broker); !t.isUnseen(broker) && s.Topic.State == command.ShareOpen {
			return "", overtaken(broker)
		}
	}
	if slices.Contains(m.From, own) && !m.Share(own).Moved { // The topic was created here.
		if err := m.Open(ctx, own); err != nil {
			return "", err
		}
	}
	return "", m.Show(ctx, t.opening())
}

// awaitConsumers keeps the new shares empty until broadcasting consumers have them, who begin at a queue's end.
func (t *Topic) awaitConsumers(ctx context.Context) (string, error) {
	if len(t.opening()) == 0 || t.options.Now {
		return "", nil
	}
	steady, err := t.watchRoutes(ctx)
	if err != nil {
		return "", err
	}
	if steady < RouteTime {
		return "consumers to find the queues on " + strings.Join(t.opening(), ", ") + ", which takes a minute", nil
	}
	for _, broker := range t.opening() {
		if t.move.Share(broker).Hidden() {
			return "", overtaken(broker)
		}
		if absent := t.absentConsumers(t.move.From, broker); absent != "" {
			return t.stall(absent), nil
		}
	}
	return "", nil
}

// absentConsumers describes the consumers that some brokers have and another broker lacks, or returns "".
func (t *Topic) absentConsumers(from []string, at string) string {
	var absent []string
	for _, broker := range from {
		for group, ids := range t.move.Share(broker).Members {
			for _, id := range except(ids, t.move.Share(at).Members[group]) {
				absent = append(absent, id+" of "+group)
			}
		}
	}
	if len(absent) == 0 {
		return ""
	}
	return "these consumers to connect to " + at + " (check their network and their users): " + some(union(absent))
}

func (t *Topic) begin(ctx context.Context) (string, error) {
	m := t.move
	if !m.Changes() {
		return "", nil
	}
	if !t.paused {
		if obstacle, err := m.Obstacle(ctx); obstacle != "" || err != nil {
			return t.stall(obstacle), err
		}
	}
	t.paused = t.paused || m.Pauses()
	return "", m.Begin(ctx)
}

func (t *Topic) open(ctx context.Context) (string, error) {
	if err := t.move.Finish(ctx); err != nil {
		return "", err
	}
	return "", t.g.PutOrder(ctx, t.move, false)
}

// drain ends only when it finds all other shares hidden and empty, so it sees a message of the last moment.
func (t *Topic) drain(ctx context.Context) (string, error) {
	m := t.move
	for _, broker := range m.Holders() {
		if isOpen := m.Share(broker).Topic.State == command.ShareOpen; isOpen != slices.Contains(m.To, broker) {
			return "", overtaken(broker)
		}
	}
	steady, err := t.watchRoutes(ctx)
	if err != nil {
		return "", err
	}
	var pending []string
	for _, broker := range t.others() {
		waitsFor, err := t.drainShare(ctx, broker, steady)
		if err != nil {
			return "", err
		}
		if waitsFor != "" {
			pending = append(pending, waitsFor)
		}
	}
	return strings.Join(slices.Compact(pending), ", and for "), nil
}

func (t *Topic) drainShare(ctx context.Context, broker string, steady time.Duration) (string, error) {
	hidden := t.move.Share(broker).Hidden()
	hasWaited := t.paused && t.move.Pauses()
	if !hidden && !hasWaited && steady < RouteTime {
		return "producers to leave " + strings.Join(t.others(), ", ") + ", which takes a minute", nil
	}
	s, held, err := t.g.shareHoldings(ctx, broker, t.Name, t.isRead(), t.options.Abandon)
	if err != nil {
		return "", err
	}
	t.stored[broker].observe(s.Stored)
	change := api.ShareChange{Topic: s.Topic}
	lines := adminclient.HoldingsText(&held)
	switch absent := t.absentConsumers(t.move.To, broker); {
	case s.Topic.State != command.ShareClosed:
		return "", overtaken(broker)
	case len(lines) > 0 && hidden:
		t.steady = stopwatch[string]{}
		return "consumers to find late messages on " + broker, t.g.changeShare(ctx, broker, change)
	case len(lines) > 0:
		return t.stall("what " + broker + " still holds (" + strings.Join(lines, "; ") + ")"), nil
	case hidden:
		return "", nil
	case absent != "" && s.Stored > 0 && !t.options.Abandon: // The broker cannot say what they have read.
		return t.stall(absent), nil
	case t.stored[broker].elapsed() < quietTime:
		t.Stalled = t.Stalled || time.Since(t.Since) > RouteTime+quietTime
		return fmt.Sprintf("%v without a new message on %s", quietTime, broker), nil
	}
	change.Hidden = true
	return "a last check of the hidden share on " + broker, t.g.changeShare(ctx, broker, change)
}

func (t *Topic) isRead() bool { return len(t.groups()) > 0 }
