package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"

	"raftmq/jepsen/cluster"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Consumers read feedTopic, which this program fills directly at whichever node leads, so their pauses do not depend on
// any producer. Producers write to sentTopic. scripts/java/peer/Pauses.java has the same constants.
const (
	feedTopic, sentTopic = "feed", "sent"
	queues               = 4
	sendEvery            = 50 * time.Millisecond
	feedEvery            = 25 * time.Millisecond
)

// startClients starts one application for each client library. Each producer and consumer has its own connections.
func (o *options) startClients(ctx context.Context, c *cluster.Cluster, seen *events) error {
	for _, n := range c.Nodes() {
		go feed(ctx, n.Addrs.Client, seen)
	}
	for i, version := range o.java {
		if err := o.startJava(ctx, version, c.NameServersOf(i+1), seen); err != nil {
			return fmt.Errorf("the Java client %s: %w", version, err)
		}
	}
	var err error
	for _, kind := range []string{"sync", "async", "keyed", "batch"} {
		err = errors.Join(err, startProducer(ctx, kind, c.NameServersOf(0), seen))
	}
	for _, kind := range []string{"push", "orderly", "broadcasting"} {
		err = errors.Join(err, startConsumer(kind, c.NameServersOf(0), seen))
	}
	return err
}

// feed sends to one node all the time. The successes of all nodes together show the cluster's own pauses.
func feed(ctx context.Context, address string, seen *events) {
	conns := client.NewCluster(nil)
	defer conns.Close()
	for i := 0; sleep(ctx, feedEvery); i++ {
		cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: []byte("feed")}
		for key, value := range map[string]any{
			"a": "feeder", "b": feedTopic, "c": "TBW102", "d": queues, "e": i % queues, "f": 0, "g": i, "h": 0,
		} {
			cmd.Set(key, fmt.Sprint(value))
		}
		brief, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		if conn, err := conns.Client(brief, address); err == nil {
			resp, err := conn.Invoke(brief, cmd)
			if err != nil {
				_ = conn.Close()
			} else if resp.Code == remoting.ResponseSuccess {
				seen.success(stream{client: theCluster}, time.Now())
			}
		}
		cancel()
	}
}

func startProducer(ctx context.Context, kind string, nameServers []string, seen *events) error {
	name := "go-" + kind
	options := []producer.Option{
		producer.WithNameServer(nameServers), producer.WithGroupName(name), producer.WithInstanceName(name),
	}
	if kind == "keyed" {
		options = append(options, producer.WithQueueSelector(producer.NewHashQueueSelector()))
	}
	p, err := rocketmq.NewProducer(options...)
	if err != nil {
		return err
	}
	if err := p.Start(); err != nil {
		return err
	}
	message := func(n int) *primitive.Message {
		return primitive.NewMessage(sentTopic, fmt.Appendf(nil, "%s %d|", name, n))
	}
	go func() {
		for n := 0; sleep(ctx, sendEvery); n += 2 {
			ended := func(_ context.Context, _ *primitive.SendResult, err error) { seen.sent(name, n, time.Now(), err) }
			var err error
			switch kind {
			case "async":
				err = p.SendAsync(ctx, ended, message(n))
			case "batch":
				_, err = p.SendSync(ctx, message(n), message(n+1))
			default:
				_, err = p.SendSync(ctx, message(n).WithShardingKey(strconv.Itoa(n)))
			}
			if kind != "async" || err != nil {
				ended(ctx, nil, err)
			}
		}
	}()
	return nil
}

func startConsumer(kind string, nameServers []string, seen *events) error {
	name := "go-" + kind
	unique := fmt.Sprint(name, "-", time.Now().UnixNano()) // A broadcasting consumer keeps its offsets in a file.
	options := []consumer.Option{
		consumer.WithNameServer(nameServers), consumer.WithGroupName(unique), consumer.WithInstance(unique),
		consumer.WithConsumerOrder(kind == "orderly"),
	}
	if kind == "broadcasting" {
		options = append(options, consumer.WithConsumerModel(consumer.BroadCasting))
	}
	c, err := rocketmq.NewPushConsumer(options...)
	if err != nil {
		return err
	}
	err = c.Subscribe(feedTopic, consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			seen.success(stream{name, messages[0].Queue.QueueId}, time.Now())
			return consumer.ConsumeSuccess, nil
		})
	if err != nil {
		return err
	}
	return c.Start()
}

// startJava runs Pauses.java until ctx ends, and returns when its clients have started.
func (o *options) startJava(ctx context.Context, version string, nameServers []string, seen *events) error {
	jars, err := exec.CommandContext(ctx, filepath.Join(o.root, "scripts/test-java"), "--print-jars", version).Output()
	if err != nil {
		return fmt.Errorf("scripts/test-java --print-jars: %w", err)
	}
	cmd := exec.CommandContext(ctx, "java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xms256m", "-Xmx512m",
		"-Duser.home="+filepath.Join(o.dir, version), "-cp", strings.TrimSpace(string(jars))+"/*",
		filepath.Join(o.root, "scripts/java/peer/Pauses.java"), strings.Join(nameServers, ";"), "java"+version[:1])
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	started := make(chan error, 2)
	go func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var event, name string
			var number int
			var millis int64
			_, _ = fmt.Sscan(lines.Text(), &event, &name, &number, &millis) // Other lines are the client's log.
			switch event {
			case "started":
				started <- nil
			case "received":
				seen.success(stream{name, number}, time.UnixMilli(millis))
			case "sent":
				seen.sent(name, number, time.UnixMilli(millis), nil)
			case "failed":
				seen.sent(name, number, time.UnixMilli(millis), errors.New(lines.Text()))
			}
		}
		started <- errors.Join(errors.New("it has ended"), cmd.Wait())
	}()
	return <-started
}
