package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"raftmq/cmd/raftmq/benchtool/payload"

	"golang.org/x/sys/unix"
)

const (
	// tick is the step of all schedules. To wake up for each message would take processor time from the servers.
	tick = 500 * time.Microsecond
	// stallLimit is how long nothing may happen before the outstanding messages count as lost.
	stallLimit = time.Minute
)

// schedule says when messages are to be sent.
type schedule struct {
	rate, messages int
	inFlight       int           // the most messages without an acknowledgement; further messages become late
	overtime       time.Duration // how long after the end of the schedule late messages are still sent
}

// due is the scheduled time of the message with an index.
func (s schedule) due(i int) time.Duration {
	return (time.Duration(i) * time.Second / time.Duration(s.rate)).Truncate(tick)
}

func messagesIn(d time.Duration, rate int) int { return int(d * time.Duration(rate) / time.Second) }

// link is the producers and consumers of one protocol. They report to a ledger.
type link interface {
	// send hands messages to a connection without waiting for responses. A body is valid until the next call of body.
	send(connection int, numbers []int, body func(number int) []byte) error
	// consume starts consumers that read all queues from their beginning, and do not store their progress.
	consume(context.Context) error
	close() error
}

// connector creates the topics of a layout, and connects to their leaders.
type connector func(context.Context, layout, *ledger) (link, error)

// generator is the load. Everything but its link is the same for all systems.
type generator struct {
	link        link
	ledger      *ledger
	connections int
	consuming   bool
	fill        func([]byte)
	buffer      []byte
}

func newGenerator(ctx context.Context, connect connector, w workload, purpose string) (*generator, error) {
	g := &generator{
		ledger:      &ledger{size: w.Size},
		connections: w.Connections,
		fill:        payload.New(w.Body),
		buffer:      make([]byte, w.Size),
	}
	var err error
	g.link, err = connect(ctx, w.layout(purpose), g.ledger)
	return g, err
}

func (g *generator) consume(ctx context.Context) error {
	g.consuming = true
	return g.link.consume(ctx)
}

func (g *generator) body(number int) []byte {
	g.fill(g.buffer)
	stamp(g.buffer, number)
	return g.buffer
}

// run sends on a schedule, and returns when every message has arrived.
func (g *generator) run(ctx context.Context, s schedule) error {
	// Go's own timers are up to a millisecond late, which would count as latency.
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return fmt.Errorf("create a timer: %w", err)
	}
	timer := os.NewFile(uintptr(fd), "timer")
	defer timer.Close()
	period := unix.NsecToTimespec(int64(tick))
	began := g.ledger.begin(s)
	if err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: period, Interval: period}, nil); err != nil {
		return fmt.Errorf("set a timer: %w", err)
	}
	var numbers []int
	var expirations [8]byte
	for writes := 0; ctx.Err() == nil; {
		numbers = g.ledger.takeDue(numbers[:0])
		if len(numbers) > 0 {
			if err := g.link.send(writes%g.connections, numbers, g.body); err != nil {
				return fmt.Errorf("send: %w", err)
			}
			writes++
		}
		if done, err := g.ledger.complete(g.consuming, began); done || err != nil {
			return err
		}
		if _, err := timer.Read(expirations[:]); err != nil {
			return err
		}
	}
	return errInterrupted
}

var errInterrupted = errors.New("the run was interrupted")

// drain reads all that was sent without consumers.
func (g *generator) drain(ctx context.Context) error {
	if err := g.consume(ctx); err != nil {
		return err
	}
	for began := time.Now(); ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		if done, err := g.ledger.complete(true, began); done || err != nil {
			return err
		}
	}
	return errInterrupted
}
