package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// steadyRate is the number of messages per second at which latencies and pauses are measured.
const steadyRate = 1000

// openFilled returns an application on the nodes in which each name has a message, an offset and a subscriber.
func (b *bench) openFilled(ctx context.Context) (*application, error) {
	a, err := b.openOwn(ctx, "LITE")
	if err != nil {
		return nil, err
	}
	if err = a.startConsumers(ctx, b.names); err == nil {
		err = a.fill(ctx)
	}
	if err != nil {
		a.close()
		return nil, err
	}
	say("%d lite topics have a message, an offset and a subscriber", b.names)
	return a, nil
}

func (b *bench) againstFIFO(ctx context.Context) error {
	lite, err := b.openFilled(ctx)
	if err != nil {
		return err
	}
	defer lite.close()
	fifo, err := b.openOwn(ctx, "FIFO")
	if err != nil {
		return err
	}
	defer fifo.close()
	if err := fifo.startConsumers(ctx, 0); err != nil {
		return err
	}
	if err := b.byTurns(ctx, "messages/s, lite and FIFO", lite.throughput, fifo.throughput); err != nil {
		return err
	}
	return b.byTurns(ctx, "p99 in ms at 1,000 messages/s, lite and FIFO", lite.p99, fifo.p99)
}

func (b *bench) againstRocketMQ(ctx context.Context) error {
	peer, err := b.open(ctx, "LITE", []string{b.peerNameServer}, []string{b.proxy}, 0)
	if err != nil {
		return fmt.Errorf("the peer: %w", err)
	}
	defer peer.close()
	peer.mayStall = true
	if err := peer.startConsumers(ctx, b.names); err != nil {
		return fmt.Errorf("the peer: %w", err)
	}
	for start := time.Now(); time.Since(start) < b.warmUp || peer.ledger.Totals().Sent < b.names; {
		rate, err := peer.throughput(ctx)
		if err != nil {
			return fmt.Errorf("the peer: %w", err)
		}
		say("RocketMQ warms up: %.0f messages/s", rate)
	}
	own, err := b.openFilled(ctx)
	if err != nil {
		return err
	}
	defer own.close()
	return b.byTurns(ctx, "messages/s, RaftMQ and RocketMQ", own.throughput, peer.throughput)
}

type measure func(context.Context) (float64, error)

// byTurns prints two figures and their ratio. Turn 0 warms both sides up, and the side that begins alternates.
func (b *bench) byTurns(ctx context.Context, what string, first, second measure) error {
	var firsts, seconds, ratios []float64
	for turn := range b.turns + 1 {
		var got [2]float64
		for _, side := range []int{turn % 2, 1 - turn%2} {
			var err error
			if got[side], err = []measure{first, second}[side](ctx); err != nil {
				return err
			}
		}
		say("turn %d: %.1f and %.1f", turn, got[0], got[1])
		if turn > 0 {
			firsts, seconds, ratios = append(firsts, got[0]), append(seconds, got[1]), append(ratios, got[0]/got[1])
		}
	}
	say("%s: medians %.1f and %.1f, ratio %.2f (%.2f to %.2f)", what, median(firsts), median(seconds), median(ratios),
		slices.Min(ratios), slices.Max(ratios))
	return nil
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// turn returns the latency of each message of one turn.
func (a *application) turn(ctx context.Context, rate int) ([]time.Duration, error) {
	a.takeTimings()
	err := a.produce(ctx, rate, func() error {
		sleep(ctx, a.duration)
		return nil
	})
	latencies := a.takeTimings().latencies
	if err == nil && len(latencies) == 0 {
		err = errors.New("a turn was too short for any message")
	}
	return latencies, err
}

// throughput counts the time until a listener has got the last message.
func (a *application) throughput(ctx context.Context) (float64, error) {
	start := time.Now()
	latencies, err := a.turn(ctx, 0)
	return float64(len(latencies)) / (time.Since(start) - a.stalled).Seconds(), err
}

// p99 counts from the scheduled time of a send to the listener.
func (a *application) p99(ctx context.Context) (float64, error) {
	latencies, err := a.turn(ctx, steadyRate)
	if err != nil {
		return 0, err
	}
	slices.Sort(latencies)
	return 1000 * latencies[len(latencies)*99/100].Seconds(), nil
}
