// Command traffic is the Go client of scripts/test-helm, and the judge of what all its clients have printed.
//
// A client sends 10 plain messages per second to the topic NAME-plain and 10 keyed ones to NAME-keyed, with the
// library's default retries and timeouts, and reads each topic with a push consumer. It prints one line per event:
// milliseconds since 1970, "sent", "failed" or "received", the topic, and the number of the message.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	"raftmq/jepsen/workload"

	rocketmq "github.com/apache/rocketmq-client-go/v2"
	"github.com/apache/rocketmq-client-go/v2/consumer"
	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"
)

const usage = `usage: traffic run NAME NAME-SERVERS LOG-FILE
       traffic judge STEPS-FILE LONGEST-PAUSE EVENT-FILE...`

func main() {
	log.SetFlags(0)
	switch args := os.Args[1:]; {
	case len(args) == 4 && args[0] == "run":
		must(workload.StockLog(args[3]))
		servers := strings.Split(args[2], ";")
		go run(args[1]+"-plain", servers, producer.NewRoundRobinQueueSelector())
		run(args[1]+"-keyed", servers, producer.NewHashQueueSelector())
	case len(args) >= 4 && args[0] == "judge":
		limit, err := time.ParseDuration(args[2])
		must(err)
		must(judgeFiles(args[1], limit, args[3:]))
	default:
		log.Fatal(usage)
	}
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func run(topic string, servers []string, selector producer.QueueSelector) {
	report := func(event string, body []byte) { fmt.Println(time.Now().UnixMilli(), event, topic, string(body)) }
	c, err := rocketmq.NewPushConsumer(consumer.WithNsResolver(primitive.NewPassthroughResolver(servers)),
		consumer.WithGroupName(topic), consumer.WithInstance(topic+"-consumer"),
		consumer.WithConsumeFromWhere(consumer.ConsumeFromFirstOffset))
	must(err)
	must(c.Subscribe(topic, consumer.MessageSelector{},
		func(_ context.Context, messages ...*primitive.MessageExt) (consumer.ConsumeResult, error) {
			for _, m := range messages {
				report("received", m.Body)
			}
			return consumer.ConsumeSuccess, nil
		}))
	must(c.Start())
	p, err := rocketmq.NewProducer(producer.WithNsResolver(primitive.NewPassthroughResolver(servers)),
		producer.WithGroupName(topic), producer.WithInstanceName(topic), producer.WithQueueSelector(selector))
	must(err)
	must(p.Start())
	for n := 0; ; n++ {
		time.Sleep(100 * time.Millisecond)
		m := primitive.NewMessage(topic, []byte(strconv.Itoa(n))).WithShardingKey(fmt.Sprint("key", n%16))
		if result, err := p.SendSync(context.Background(), m); err != nil || result.Status != primitive.SendOK {
			log.Println(time.Now().Format(time.TimeOnly), topic, result, err)
			report("failed", m.Body)
		} else {
			report("sent", m.Body)
		}
	}
}
