// Command sdk drives a cluster with Apache's gRPC SDK for Go, for scripts/test-sdks and scripts/bench. The cluster's
// addresses are in the environment variable ENDPOINTS.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

const usage = `usage: sdk failover TOPIC CLIENTS          print each send and each delivery until the process is ended
       sdk bench TOPIC THREADS SECONDS     send 1 KiB messages, then receive and acknowledge them; print both rates`

func main() {
	log.SetFlags(0)
	number := func(i int) int {
		n, err := strconv.Atoi(os.Args[i])
		if err != nil || n < 1 {
			log.Fatal(usage)
		}
		return n
	}
	switch {
	case len(os.Args) == 4 && os.Args[1] == "failover":
		failover(os.Args[2], number(3))
	case len(os.Args) == 5 && os.Args[1] == "bench":
		bench(os.Args[2], number(3), time.Duration(number(4))*time.Second)
	default:
		log.Fatal(usage)
	}
}

func config(group string) *rocketmq.Config {
	return &rocketmq.Config{
		Endpoint:      os.Getenv("ENDPOINTS"),
		ConsumerGroup: group,
		Credentials:   &credentials.SessionCredentials{},
	}
}

// started starts a new client, or ends the program.
func started[C interface{ Start() error }](client C, err error) C {
	if err == nil {
		err = client.Start()
	}
	if err != nil {
		log.Fatal(err)
	}
	return client
}

func everything(topic string) map[string]*rocketmq.FilterExpression {
	return map[string]*rocketmq.FilterExpression{topic: rocketmq.SUB_ALL}
}

func failover(topic string, clients int) {
	for client := range clients {
		report := func(event string, body []byte) { fmt.Println(time.Now().UnixMilli(), event, client, string(body)) }
		started(rocketmq.NewPushConsumer(config(topic+strconv.Itoa(client)),
			rocketmq.WithPushSubscriptionExpressions(everything(topic)),
			rocketmq.WithPushMessageListener(&rocketmq.FuncMessageListener{
				Consume: func(m *rocketmq.MessageView) rocketmq.ConsumerResult {
					report("received", m.GetBody())
					return rocketmq.SUCCESS
				},
			})))
		producer := started(rocketmq.NewProducer(config(""), rocketmq.WithTopics(topic)))
		go func() {
			for n := 0; ; n++ {
				time.Sleep(100 * time.Millisecond)
				m := &rocketmq.Message{Topic: topic, Body: fmt.Appendf(nil, "%d-%d", client, n)}
				if _, err := producer.Send(context.Background(), m); err != nil {
					log.Print(err)
					report("failed", m.Body)
				} else {
					report("sent", m.Body)
				}
			}
		}()
	}
	select {}
}

// rate runs a step on some threads until the time is over or the steps have handled enough messages.
func rate(threads int, d time.Duration, enough int64, step func() (int, error)) (messages int64, perSecond float64) {
	var done, failed, last atomic.Int64
	var wg sync.WaitGroup
	begin := time.Now()
	for range threads {
		wg.Go(func() {
			for time.Since(begin) < d && done.Load() < enough {
				n, err := step()
				if n > 0 {
					done.Add(int64(n))
					last.Store(int64(time.Since(begin)))
				}
				if err != nil && done.Load() < enough && failed.Add(1) == 1 {
					log.Print("first error: ", err)
				}
			}
		})
	}
	wg.Wait()
	return done.Load(), float64(done.Load()) / max(time.Duration(last.Load()), 1).Seconds()
}

func bench(topic string, threads int, d time.Duration) {
	ctx, body := context.Background(), make([]byte, 1024)
	consumer := started(rocketmq.NewSimpleConsumer(config(topic), rocketmq.WithSimpleAwaitDuration(5*time.Second),
		rocketmq.WithSimpleSubscriptionExpressions(everything(topic))))
	_, _ = consumer.Receive(ctx, 1, time.Minute) // finds nothing, and fixes where the new group begins
	producer := started(rocketmq.NewProducer(config(""), rocketmq.WithTopics(topic)))
	sent, sends := rate(threads, d, 1<<62, func() (int, error) {
		receipts, err := producer.Send(ctx, &rocketmq.Message{Topic: topic, Body: body})
		return len(receipts), err
	})
	_, receives := rate(threads, d, sent, func() (int, error) {
		messages, err := consumer.Receive(ctx, 32, time.Minute)
		for i, m := range messages {
			if err := consumer.Ack(ctx, m); err != nil {
				return i, err
			}
		}
		return len(messages), err
	})
	fmt.Printf("%.0f %.0f\n", sends, receives)
}
