// Command sdk drives a cluster with Apache's gRPC SDK for Go, for scripts/test-sdks.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
	"github.com/apache/rocketmq-clients/golang/v5/credentials"
)

const usage = `usage: sdk failover TOPIC CLIENTS
       sdk lite SDK DRIVER...
       sdk lite-failover DRIVER... TOPIC CLIENTS
       sdk lite-driver

failover  prints each send and each delivery until the process is ended; the addresses are in ENDPOINTS
lite      runs the cases for lite topics with the driver of an SDK; lite-driver is the driver for Go`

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
		failover(os.Getenv("ENDPOINTS"), os.Args[2], number(3))
	case len(os.Args) > 3 && os.Args[1] == "lite":
		liteChecks(os.Args[2], os.Args[3:])
	case len(os.Args) > 4 && os.Args[1] == "lite-failover":
		last := len(os.Args) - 1
		liteFailover(os.Args[2:last-1], os.Args[last-1], number(last))
	case len(os.Args) == 2 && os.Args[1] == "lite-driver":
		driveGo(os.Getenv("ENDPOINTS"))
	default:
		log.Fatal(usage)
	}
}

func config(endpoints, group string) *rocketmq.Config {
	return &rocketmq.Config{
		Endpoint:      endpoints,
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

func failover(endpoints, topic string, clients int) {
	for client := range clients {
		report := func(event string, body []byte) { fmt.Println(time.Now().UnixMilli(), event, client, string(body)) }
		started(rocketmq.NewPushConsumer(config(endpoints, topic+strconv.Itoa(client)),
			rocketmq.WithPushSubscriptionExpressions(everything(topic)),
			rocketmq.WithPushMessageListener(&rocketmq.FuncMessageListener{
				Consume: func(m *rocketmq.MessageView) rocketmq.ConsumerResult {
					report("received", m.GetBody())
					return rocketmq.SUCCESS
				},
			})))
		producer := started(rocketmq.NewProducer(config(endpoints, ""), rocketmq.WithTopics(topic)))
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
