package processtest

import (
	"context"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

var realRoutes = flag.Bool("real-routes", false,
	"TestManualOfBrokerGroups leaves the clocks alone, and its clients ask for routes every 30 s")

const loadKeys = 12

// keyedLoad is a producer that hashes keys and a slow consumer, which keep their routes as RocketMQ's clients do.
type keyedLoad struct {
	topic    string
	cluster  *client.Cluster
	routeAge time.Duration

	sending sync.Mutex // guards asked, and keeps the clocks from jumping during a send
	asked   time.Time  // when the producer has got its route

	mu       sync.Mutex
	acked    [loadKeys]int // the messages of a key are numbered from 1
	consumed [loadKeys][]int
	storedIn map[string]int
}

type loadQueue struct {
	broker string
	id     int32
}

func (l *keyedLoad) queues(ctx context.Context, perm int32) (list []loadQueue) {
	route, err := l.cluster.Route(ctx, l.topic)
	for i := 0; err == nil && i < len(route.QueueDatas); i++ {
		for q, id := route.QueueDatas[i], int32(0); id < q.WriteQueueNums && q.Perm&perm != 0; id++ {
			list = append(list, loadQueue{q.BrokerName, id})
		}
	}
	return list
}

// invoke returns nil if the request has failed.
func (l *keyedLoad) invoke(ctx context.Context, cmd *remoting.Command) *remoting.Command {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if answer, err := l.cluster.InvokeLeader(ctx, cmd); err == nil && answer.Code == remoting.ResponseSuccess {
		return answer
	}
	return nil
}

func (l *keyedLoad) produce(ctx context.Context) {
	var queues []loadQueue
	for key := 0; ctx.Err() == nil; key = (key + 1) % loadKeys {
		time.Sleep(10 * time.Millisecond)
		l.sending.Lock()
		if len(queues) == 0 || time.Since(l.asked) > l.routeAge {
			queues, l.asked = l.queues(ctx, remoting.PermWrite), time.Now()
		}
		if len(queues) > 0 {
			l.send(ctx, key, queues[key%len(queues)])
		}
		l.sending.Unlock()
	}
}

func (l *keyedLoad) send(ctx context.Context, key int, q loadQueue) {
	if l.invoke(ctx, sendRequest(l.topic, q.broker, q.id, fmt.Sprint(key, " ", l.acked[key]+1), "")) != nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.acked[key]++
		l.storedIn[q.broker]++
	}
}

// consume reads the last queues first, and would begin at the end of one in which its group has no offset.
func (l *keyedLoad) consume(ctx context.Context) {
	var queues []loadQueue
	for asked := (time.Time{}); ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
		if time.Since(asked) > l.routeAge {
			queues, asked = l.queues(ctx, remoting.PermRead), time.Now()
		}
		for _, q := range slices.Backward(queues) {
			l.pull(ctx, q)
		}
	}
}

func (l *keyedLoad) pull(ctx context.Context, q loadQueue) {
	ask := func(code int32, fields ...string) *remoting.Command {
		cmd := &remoting.Command{Code: code}
		for f := range slices.Chunk(append(fields, "consumerGroup", "of-"+l.topic, "topic", l.topic, "queueId",
			fmt.Sprint(q.id), "bname", q.broker), 2) {
			cmd.Set(f[0], f[1])
		}
		return l.invoke(ctx, cmd)
	}
	at := ask(remoting.RequestQueryConsumerOffset, "setZeroIfNotFound", "false")
	if at == nil {
		return // Without its first offsets, the group never gets these messages.
	}
	got := ask(remoting.RequestPullMessage, "queueOffset", at.GetString("offset"), "maxMsgNums", "256", "sysFlag", "4",
		"commitOffset", "0", "suspendTimeoutMillis", "0", "subscription", "*", "subVersion", "0", "expressionType", "TAG")
	if got == nil {
		return
	}
	messages, _ := adminclient.DecodeMessages(got.Body)
	l.mu.Lock()
	for _, m := range messages {
		keyText, numberText, _ := strings.Cut(m.Body, " ")
		key, _ := strconv.Atoi(keyText)
		if number, _ := strconv.Atoi(numberText); !slices.Contains(l.consumed[key], number) {
			l.consumed[key] = append(l.consumed[key], number)
		}
	}
	l.mu.Unlock()
	ask(remoting.RequestUpdateConsumerOffset, "commitOffset", got.GetString("nextBeginOffset"))
}

// missing names an acknowledged message that has not arrived.
func (l *keyedLoad) missing() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, last := range l.acked {
		for number := 1; number <= last; number++ {
			if !slices.Contains(l.consumed[key], number) {
				return fmt.Sprintf("message %d of key %d in %s has not arrived", number, key, l.topic)
			}
		}
	}
	return ""
}

// awaitSends waits until a broker group has taken further messages.
func (l *keyedLoad) awaitSends(c *sharesCluster, group string) {
	count := func() int { l.mu.Lock(); defer l.mu.Unlock(); return l.storedIn[group] }
	before := count()
	c.await(func() string {
		if count() < before+loadKeys {
			return fmt.Sprintf("%s takes no messages in %s", l.topic, group)
		}
		return ""
	})
}

// followUnderLoad runs a block of the page. Time passes while a command waits, and one that finds a share in use is
// repeated, as the page says.
func (c *sharesCluster) followUnderLoad(block string, loads []*keyedLoad) {
	passTime := func() {
		if *realRoutes {
			return
		}
		for _, l := range loads {
			l.sending.Lock()
			defer l.sending.Unlock()
			l.asked = time.Time{}
		}
		c.pass(command.ClosingTime)
	}
	for line := range strings.Lines(strings.TrimSpace(block)) {
		c.await(func() string {
			ended := make(chan string, 1)
			go func() {
				said, err := c.try("", strings.TrimPrefix(line, "raftmq "))
				if err == nil {
					said = ""
				}
				ended <- said
			}()
			for {
				select {
				case said := <-ended:
					if said != "" && !strings.Contains(said, "is in use") {
						c.t.Fatalf("%s\n%s", line, said)
					} else if said != "" {
						passTime()
					}
					return said
				case <-time.After(time.Second):
					passTime()
				}
			}
		})
	}
}

// TestManualOfBrokerGroups follows the page from one group to two and back, while messages are sent and consumed.
func TestManualOfBrokerGroups(t *testing.T) {
	c, page := startShares(t, 1), &manual{t: t}
	c.does("topic create events --queues 2")
	c.does("topic create orders --queues 2 --message-type FIFO")
	sending, stopSending := context.WithCancel(t.Context())
	consuming, stop := context.WithCancel(t.Context())
	var producers, consumers sync.WaitGroup
	defer func() { stopSending(); stop(); producers.Wait(); consumers.Wait() }()
	var loads []*keyedLoad
	for _, topic := range []string{"events", "orders"} {
		c.does("group set of-" + topic)
		c.begins("a", "of-"+topic, topic, 0)
		c.begins("a", "of-"+topic, topic, 1)
		_, a := c.admin()
		l := &keyedLoad{topic: topic, cluster: a.Cluster(), routeAge: time.Second / 5, storedIn: map[string]int{}}
		if loads = append(loads, l); *realRoutes {
			l.routeAge = 30 * time.Second
		}
		producers.Go(func() { l.produce(sending) })
		consumers.Go(func() { l.consume(consuming) })
		l.awaitSends(c, "a")
	}
	c.launch("b", 1)
	c.awaitGroup("b")
	c.followUnderLoad(page.blocks("operations/broker-groups.md", "Place new topics")[0], loads)
	c.routeIs("audit", "b=6")
	c.does("topic delete audit")
	c.does("topic delete clicks")
	c.followUnderLoad(page.blocks("operations/broker-groups.md", "Spread or move a topic")[0], loads)
	for _, l := range loads {
		l.awaitSends(c, "b")
	}
	for _, block := range page.blocks("operations/broker-groups.md", "Remove a broker group") {
		c.followUnderLoad(block, loads)
	}
	c.await(func() string {
		select {
		case <-c.group("b")[0].done:
			return ""
		default:
			return "the node of the retired group still runs"
		}
	})
	for _, l := range loads {
		l.awaitSends(c, "a")
	}
	stopSending()
	producers.Wait()
	for _, l := range loads {
		c.await(l.missing)
	}
	stop()
	consumers.Wait()
	for key, numbers := range loads[1].consumed {
		if !slices.IsSorted(numbers) {
			t.Errorf("key %d of orders has arrived in the order %v", key, numbers)
		}
	}
}
