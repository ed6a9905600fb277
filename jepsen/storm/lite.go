package storm

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"raftmq/jepsen/ledger"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
	"raftmq/transport/client"

	sdk "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

const (
	liteNames, liteConsumers = 16, 2
	// litePause is the time between two sends.
	litePause = 50 * time.Millisecond
	// liteInvisible and litePoll are the shortest times that the nodes allow.
	liteInvisible, litePoll = 10 * time.Second, 5 * time.Second
)

// moveSDKLog keeps the log of the gRPC SDK out of the user's home folder.
var moveSDKLog = sync.OnceFunc(func() {
	_ = os.Setenv(sdk.CLIENT_LOG_ROOT, filepath.Join(os.TempDir(), "raftmq-storm-sdk")) // The name is valid.
	sdk.ResetLogger()
})

// liteApp uses lite topics through Apache's gRPC SDK, beside the rounds between two checks. Its parent topic and its
// consumer group have the same name. Each lite topic has one subscriber.
type liteApp struct {
	name     string
	config   sdk.Config
	ledger   *ledger.Ledger
	producer sdk.Producer
	clients  []sdkClient
	rest     func() // ends the sends, and waits for that
}

type sdkClient interface {
	Start() error
	GracefulStop() error
}

func liteName(stream int) string { return fmt.Sprint("session-", stream) }

// startLite starts the application of the next rounds.
func (t *trial) startLite(ctx context.Context) error {
	moveSDKLog()
	addrs, user := t.cluster.ClientAddrs(), client.OptionsOf(ctx).Credentials
	a := &liteApp{name: t.load.topic() + "-lite", ledger: ledger.New(liteNames), rest: func() {}}
	a.config = sdk.Config{Endpoint: strings.Join(addrs, ";"), ConsumerGroup: a.name}
	a.config.Credentials = &credentials.SessionCredentials{AccessKey: user.AccessKey, AccessSecret: user.SecretKey}
	t.lite = a
	steps := []func(context.Context) error{func(ctx context.Context) error { return a.create(ctx, addrs) }}
	for number := range liteConsumers {
		steps = append(steps, func(ctx context.Context) error { return a.startConsumer(ctx, number) })
	}
	for _, step := range append(steps, a.startProducer) {
		if err := t.persist(ctx, "the start of "+a.name, step); err != nil {
			return err
		}
	}
	producing, stop := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() {
		for producing.Err() == nil {
			a.sendToAll(producing)
		}
	})
	a.rest = func() {
		stop()
		wg.Wait()
	}
	return nil
}

func (a *liteApp) create(ctx context.Context, addrs []string) error {
	if err := workload.CreateTopic(ctx, addrs, a.name, queues, "+message.type=LITE"); err != nil {
		return err
	}
	settings := fmt.Sprintf(`"retryMaxTimes":1000,"attributes":{"+lite.bind.topic":%q}`, a.name)
	return workload.CreateGroup(ctx, addrs, a.name, settings)
}

// start does not wait beyond the end of ctx. The SDK's own start waits for its settings without a limit.
func (a *liteApp) start(ctx context.Context, c sdkClient) error {
	started := make(chan error, 1)
	go func() { started <- c.Start() }()
	select {
	case err := <-started:
		if err == nil {
			a.clients = append(a.clients, c)
		}
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (a *liteApp) startProducer(ctx context.Context) (err error) {
	a.producer, err = sdk.NewProducer(new(a.config), sdk.WithTopics(a.name))
	if err != nil {
		return err
	}
	return a.start(ctx, a.producer)
}

func (a *liteApp) startConsumer(ctx context.Context, number int) error {
	c, err := sdk.NewLitePushConsumer(new(a.config), sdk.NewLitePushConsumerConfig(a.name, liteInvisible),
		sdk.WithPushAwaitDuration(litePoll), sdk.WithPushMessageListener(&sdk.FuncMessageListener{Consume: a.listen}))
	if err != nil {
		return err
	}
	if err := a.start(ctx, c); err != nil {
		return err
	}
	for stream := number; stream < liteNames && ctx.Err() == nil; time.Sleep(lookEvery) {
		if c.SubscribeLite(liteName(stream)) == nil {
			stream += liteConsumers
		}
	}
	return ctx.Err()
}

func (a *liteApp) listen(view *sdk.MessageView) sdk.ConsumerResult {
	var m ledger.Message
	_, err := fmt.Sscan(string(view.GetBody()), &m.Stream, &m.Number)
	if err != nil || view.GetLiteTopic() != liteName(m.Stream) {
		m.Stream = -1 // Nobody has sent such a message.
	}
	a.ledger.Consume(m)
	return sdk.SUCCESS
}

// sendToAll makes one send to each name. The next call repeats the messages that have failed.
func (a *liteApp) sendToAll(ctx context.Context) {
	for stream := 0; stream < liteNames && ctx.Err() == nil; stream++ {
		m := &sdk.Message{Topic: a.name, Body: fmt.Append(nil, stream, a.ledger.Next(stream).Number)}
		m.SetLiteTopic(liteName(stream))
		if _, err := a.producer.Send(ctx, m); err == nil {
			a.ledger.Acknowledge(stream)
		}
		time.Sleep(litePause)
	}
}

// catchUp sends until the listeners have got the newest message of each name. So a loss cannot hide a stalled stream.
func (a *liteApp) catchUp(ctx context.Context) error {
	a.rest()
	a.sendToAll(ctx)
	for began := time.Now(); ; time.Sleep(lookEvery) {
		totals := a.ledger.Totals()
		if totals.Waiting == 0 && totals.Consumed >= liteNames {
			return nil
		}
		if time.Since(began) > litePoll {
			return fmt.Errorf("the listeners are behind: %+v", totals)
		}
	}
}

// finishLite judges what the listeners have got. They may have missed only as many messages as the cluster reports as
// lost: consumers of lite topics do not read the segments that have moved to the bucket.
func (t *trial) finishLite(ctx context.Context) error {
	a := t.lite
	if err := t.persist(ctx, "the consumers of "+a.name, a.catchUp); err != nil {
		return err
	}
	var lost int64
	err := t.persist(ctx, "the losses of "+a.name, func(ctx context.Context) (err error) {
		lost, err = t.lostBy(ctx, a.name)
		return err
	})
	if err != nil {
		return err
	}
	totals := a.ledger.Totals()
	t.report.Guests["lite"] += totals.Sent
	t.report.Guests["lite that were counted as lost"] += totals.Skipped
	if totals.Disorder != nil {
		return &Violation{Check: LiteDisorder, Detail: fmt.Sprintf("%s: %v", a.name, totals.Disorder)}
	}
	if int64(totals.Skipped) > lost {
		return &Violation{Check: LiteLoss, Detail: fmt.Sprintf("%s has %d reported losses: %+v", a.name, lost, totals)}
	}
	t.lite = nil
	a.close()
	return nil
}

func (t *trial) lostBy(ctx context.Context, group string) (int64, error) {
	leader, err := t.cluster.Leader(ctx)
	if err != nil {
		return 0, err
	}
	var list api.GroupPage
	if err := leader.Admin(ctx, api.ListGroups.Code, api.ListRequest{Group: group}, &list); err != nil {
		return 0, err
	}
	for _, g := range list.Groups {
		if g.Group == group {
			return g.Lost, nil
		}
	}
	return 0, fmt.Errorf("%s does not list the consumer group", leader.ID)
}

// close does nothing if a is nil. It does not wait, because a consumer stops only when its receive has ended.
func (a *liteApp) close() {
	if a == nil {
		return
	}
	a.rest()
	for _, c := range a.clients {
		go func() { _ = c.GracefulStop() }()
	}
}
