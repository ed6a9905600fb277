// Package liteapp is an application that uses lite topics through Apache's gRPC SDK. It has a producer and two push
// consumers, and keeps a ledger of what reaches their listeners. Each lite topic has one subscriber.
package liteapp

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/jepsen/ledger"
	"raftmq/jepsen/workload"
	"raftmq/transport/client"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

const (
	// Names is the number of lite topics in a turn.
	Names             = 16
	consumers, queues = 2, 4
	// pause is the time between two sends.
	pause = 50 * time.Millisecond
	// invisible and poll are the shortest times that the nodes allow.
	invisible, poll = 10 * time.Second, 5 * time.Second
)

// App works in turns, and each turn has new names. Call Start, then BeginTurn and CatchUp for each turn, and then
// Close. A call that has failed can be repeated.
type App struct {
	Parent, Group string
	// Nodes create the parent and the consumer group, and the SDK connects to Endpoints.
	Nodes, Endpoints []string

	producer  sdk.Producer
	consumers [consumers]sdk.LitePushConsumer
	turn      atomic.Pointer[turn] // nil before the first turn
	moved     int                  // streams whose subscriptions are already those of the next turn
	sending   sync.WaitGroup
}

type turn struct {
	number    int
	ledger    *ledger.Ledger
	stopSends context.CancelFunc
}

func (a *App) name(turn, stream int) string { return fmt.Sprint(a.Group, "-", turn, "-", stream) }

// Start creates the parent and the consumer group, and starts the clients as the user of ctx.
func (a *App) Start(ctx context.Context) error {
	prepareSDK()
	if err := workload.CreateTopic(ctx, a.Nodes, a.Parent, queues, "+message.type=LITE"); err != nil {
		return err
	}
	settings := fmt.Sprintf(`"retryMaxTimes":1000,"attributes":{"+lite.bind.topic":%q}`, a.Parent)
	if err := workload.CreateGroup(ctx, a.Nodes, a.Group, settings); err != nil {
		return err
	}
	results := make(chan error)
	for number := range consumers {
		go func() { results <- a.startConsumer(ctx, number) }()
	}
	err := a.startProducer(ctx)
	for range consumers {
		err = errors.Join(err, <-results)
	}
	return err
}

func (a *App) config(ctx context.Context) *sdk.Config {
	user := client.OptionsOf(ctx).Credentials
	return &sdk.Config{
		Endpoint:      strings.Join(a.Endpoints, ";"),
		ConsumerGroup: a.Group,
		Credentials:   &credentials.SessionCredentials{AccessKey: user.AccessKey, AccessSecret: user.SecretKey},
	}
}

func (a *App) startProducer(ctx context.Context) error {
	if a.producer != nil {
		return nil
	}
	p, err := sdk.NewProducer(a.config(ctx), sdk.WithTopics(a.Parent))
	if err != nil {
		return err
	}
	if err := start(ctx, p); err != nil {
		return err
	}
	a.producer = p
	return nil
}

func (a *App) startConsumer(ctx context.Context, number int) error {
	if a.consumers[number] != nil {
		return nil
	}
	c, err := sdk.NewLitePushConsumer(a.config(ctx), sdk.NewLitePushConsumerConfig(a.Parent, invisible),
		sdk.WithPushAwaitDuration(poll), sdk.WithPushMessageListener(&sdk.FuncMessageListener{Consume: a.listen}))
	if err != nil {
		return err
	}
	if err := start(ctx, c); err != nil {
		return err
	}
	a.consumers[number] = c
	return nil
}

// BeginTurn replaces the subscriptions by new names, and sends to these names until CatchUp or Close.
func (a *App) BeginTurn(ctx context.Context) error {
	next := &turn{ledger: ledger.New(Names)}
	if former := a.turn.Load(); former != nil {
		next.number = former.number + 1
	}
	for ; a.moved < Names; a.moved++ {
		c := a.consumers[a.moved%consumers]
		err := c.SubscribeLite(a.name(next.number, a.moved))
		if err == nil && next.number > 0 {
			err = c.UnSubscribeLite(a.name(next.number-1, a.moved))
		}
		if err != nil {
			return err
		}
	}
	a.moved = 0
	ctx, next.stopSends = context.WithCancel(context.WithoutCancel(ctx))
	a.turn.Store(next)
	a.sending.Go(func() {
		for ctx.Err() == nil {
			a.sendToAll(ctx)
		}
	})
	return nil
}

func (a *App) listen(view *sdk.MessageView) sdk.ConsumerResult {
	var m ledger.Message
	var sentIn int
	t := a.turn.Load()
	_, err := fmt.Sscan(string(view.GetBody()), &sentIn, &m.Stream, &m.Number)
	switch {
	case t == nil: // The message comes again when there is a ledger that can judge it.
		return sdk.FAILURE
	case err != nil || view.GetLiteTopic() != a.name(sentIn, m.Stream):
		t.ledger.Consume(ledger.Message{Stream: -1}) // Nobody has sent such a message.
	case sentIn == t.number: // Earlier turns have been judged.
		t.ledger.Consume(m)
	}
	return sdk.SUCCESS
}

// sendToAll makes one send to each name. The next call repeats the messages that have failed.
func (a *App) sendToAll(ctx context.Context) {
	t := a.turn.Load()
	for stream := 0; stream < Names && ctx.Err() == nil; stream++ {
		m := &sdk.Message{Topic: a.Parent, Body: fmt.Append(nil, t.number, stream, t.ledger.Next(stream).Number)}
		m.SetLiteTopic(a.name(t.number, stream))
		if _, err := a.producer.Send(ctx, m); err == nil {
			t.ledger.Acknowledge(stream)
		}
		time.Sleep(pause)
	}
}

// rest ends the sends, and waits for that.
func (a *App) rest() {
	if t := a.turn.Load(); t != nil {
		t.stopSends()
	}
	a.sending.Wait()
}

// CatchUp sends a last message to each name, and fails unless the listeners get it soon. So a loss cannot hide a
// stalled stream.
func (a *App) CatchUp(ctx context.Context) error {
	a.rest()
	a.sendToAll(ctx)
	for began := time.Now(); ; time.Sleep(pause) {
		totals := a.Totals()
		if totals.Waiting == 0 && totals.Consumed >= Names {
			return nil
		}
		if time.Since(began) > poll {
			return fmt.Errorf("the listeners of %s are behind: %+v", a.Group, totals)
		}
	}
}

// Totals returns the sums of the latest turn.
func (a *App) Totals() ledger.Totals { return a.turn.Load().ledger.Totals() }

// Close ends the sends, and does nothing if a is nil. A consumer stops only when its receive has ended, so Close
// returns a function that waits for the clients.
func (a *App) Close() (wait func()) {
	var stopping sync.WaitGroup
	if a == nil {
		return stopping.Wait
	}
	a.rest()
	if a.producer != nil {
		stopping.Go(func() { _ = a.producer.GracefulStop() })
	}
	for _, c := range a.consumers {
		if c != nil {
			stopping.Go(func() { _ = c.GracefulStop() })
		}
	}
	return stopping.Wait
}
