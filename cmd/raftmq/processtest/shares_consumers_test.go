package processtest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/cmd/raftmq/app"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"
)

// TestMovesKnowTheirConsumers checks for which consumers a move waits, and what views show of them.
func TestMovesKnowTheirConsumers(t *testing.T) {
	c := startShares(t, 2)
	c.waitsForBroadcasting()
	c.waitsOnlyForWhatIsConsumed()
	c.showsSums()
	c.resizesInOrder("--on all")

	c.does("topic create typed --on a --message-type fifo --retention 1h")
	c.putShare("b", "typed", 8)                                      // mqadmin updateTopic -c
	c.does("topic describe typed", "message type FIFO", "retention") // It shows the attributes of the last share.
	c.routeIs("typed", "a=6 b=4")
}

func TestPauseInOneBrokerGroup(t *testing.T) { startShares(t, 1).resizesInOrder("--order") }

// pulls pulls queue 0 from an offset, and commits nothing.
func (c *sharesCluster) pulls(conn *client.Client, group, topic, tags string, offset int) {
	cmd := &remoting.Command{Code: remoting.RequestPullMessage}
	for f := range slices.Chunk([]string{"consumerGroup", group, "topic", topic, "queueId", "0", "maxMsgNums", "32",
		"queueOffset", fmt.Sprint(offset), "sysFlag", fmt.Sprint(remoting.PullFlagSubscription), "commitOffset", "0",
		"suspendTimeoutMillis", "0", "subscription", tags, "subVersion", "0", "expressionType", "TAG"}, 2) {
		cmd.Set(f[0], f[1])
	}
	if _, err := conn.Invoke(c.t.Context(), cmd); err != nil {
		c.t.Fatal(err)
	}
}

// pauses begins a move with a pause, and lets all its fixed times pass.
func (c *sharesCluster) pauses(topic, to string) *adminclient.Move {
	ctx, a := c.admin()
	m, err := a.PlanMove(ctx, topic, []string{to}, adminclient.MoveOptions{Pause: true})
	if err != nil || m.Begin(ctx) != nil {
		c.t.Fatal("the pause has not begun:", err)
	}
	c.pass(time.Minute)
	return m
}

func (c *sharesCluster) waitsFor(m *adminclient.Move, want string) {
	c.t.Helper()
	if what, err := m.Waiting(c.t.Context()); err != nil || what != want {
		c.t.Errorf("the pause waits for %q (%v), want %q", what, err, want)
	}
}

func (c *sharesCluster) waitsForBroadcasting() {
	c.does("topic create news --on b --queues 1")
	var cached atomic.Int64
	var consumers []*client.Client
	for _, id := range []string{"quick", "slow"} {
		conn := c.beats("b", id, consumerOf("all", remoting.Broadcasting, "news"))
		defer conn.Close()
		conn.OnRequest(func(*remoting.Command) *remoting.Command {
			return &remoting.Command{Body: fmt.Appendf(nil,
				`{"mqTable":{{"brokerName":"b","queueId":0,"topic":"news"}:{"cachedMsgCount":%d}}}`, cached.Load())}
		})
		consumers = append(consumers, conn)
	}
	c.send("b", "news", "", codeOK)
	c.send("b", "news", "", codeOK)
	m := c.pauses("news", "a")
	c.pulls(consumers[0], "all", "news", "*", 0)
	c.waitsFor(m, "unconsumed messages: 2 of group all")
	c.refuses("topic delete news --on b", "2 of group all")
	c.pulls(consumers[1], "all", "news", "*", 0)
	c.waitsFor(m, "")
	cached.Store(1)
	c.await(func() string {
		if what, err := m.Waiting(c.t.Context()); what != "unconsumed messages: 1 of group all" {
			return fmt.Sprintf("with a message in a consumer's memory, the pause waits for %q (%v)", what, err)
		}
		return ""
	})
}

func (c *sharesCluster) waitsOnlyForWhatIsConsumed() {
	c.does("topic create tagged --on b --queues 1")
	for _, group := range []string{"lite", "former"} {
		c.does("group set " + group)
		c.begins("b", group, "tagged", 0)
	}
	c.send("b", "tagged", "TAGS\x01other\x02", codeOK)
	c.pass(time.Minute)
	said := c.interrupts("topic set tagged --on a --pause", "would not end")
	c.check("topic set --pause", said, []string{"1 of group former", "was interrupted\ntopic tagged was not paused"})
	c.routeIs("tagged", "b=6")

	defer c.beats("b", "one", consumerOf("former", "CLUSTERING", "news")).Close()
	lite := c.beats("b", "two", consumerOf("lite", "CLUSTERING", "tagged"))
	defer lite.Close()
	m := c.pauses("tagged", "a")
	c.pulls(lite, "lite", "tagged", "other", 1)
	c.waitsFor(m, "unconsumed messages: 1 of group lite")
	c.pulls(lite, "lite", "tagged", "wanted", 1)
	c.waitsFor(m, "")
	if got := m.Abandoned(); got != "1 of group former" {
		c.t.Errorf("the pause leaves %q behind", got)
	}
}

// interrupter cancels a command when it has said something. Commands write their notes one after the other.
type interrupter struct {
	said   strings.Builder
	at     string
	cancel func()
}

func (w *interrupter) Write(text []byte) (int, error) {
	if strings.Contains(string(text), w.at) {
		w.cancel()
	}
	return w.said.Write(text)
}

// interrupts runs a command until it notes something, and returns its notes and its error.
func (c *sharesCluster) interrupts(line, at string) string {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	notes := &interrupter{at: at, cancel: cancel}
	cmd := app.NewRoot()
	cmd.SetArgs(append(strings.Fields(line), c.at("a"), "--timeout=2m"))
	cmd.SetErr(notes)
	err := cmd.ExecuteContext(ctx)
	return fmt.Sprint(notes.said.String(), err)
}

func (c *sharesCluster) showsSums() {
	c.does("topic create sums --on b --queues 1")
	consumer := c.beats("b", "one", consumerOf("stopped", "CLUSTERING", "sums"))
	c.begins("b", "stopped", "sums", 0)
	c.routeIs("%RETRY%stopped", "b=6")
	_ = consumer.Close()
	c.does("topic set sums --on all")
	c.routeIs("%RETRY%stopped", "a=6 b=6") // mqadmin consumerProgress asks these brokers.
	c.send("b", "sums", "", codeOK)
	c.pass(2 * time.Minute)
	c.send("a", "sums", "", codeOK) // This part alone is no trouble.
	c.comesTo("cluster status", "consumer group stopped is behind: its lag is 2,")
	nodes := survey.Ask(c.t.Context(), []string{c.nodes[0].addr()}, time.Minute, true)
	shown := survey.AskGroups(c.t.Context(), nodes, time.Minute).Worst
	if !slices.ContainsFunc(shown, func(g survey.TroubledGroup) bool { return g.Group == "stopped" && g.Lag == 2 }) {
		c.t.Errorf("the console shows %+v", shown)
	}
}

func (c *sharesCluster) resizesInOrder(flags string) {
	c.does("topic create keys --queues 1 --message-type fifo " + flags)
	defer c.beats("a", "one", consumerOf("orderly", "CLUSTERING", "keys")).Close()
	c.begins("a", "orderly", "keys", 0)
	c.send("a", "keys", "", codeOK)
	c.does("topic set keys --queues 2", "keys move to other queues", "--pause")

	const resize = "topic set keys --queues 4 --pause"
	c.check(resize, c.interrupts(resize, "is paused"), []string{"1 of group orderly", "may take no sends"})
	c.send("a", "keys", "", codeForbidden)
	c.does("topic describe keys", "on a: 2 write and 2 read queues")
	c.does("consume --topic keys --group orderly --max 1")
	result := make(chan string, 1)
	go func() {
		said, _ := c.try("", resize)
		result <- said
	}()
	for len(result) == 0 { // The pause lasts until producers have dropped their routes.
		c.pass(10 * time.Second)
	}
	c.check(resize, <-result, []string{"topic keys: 4 queues, rw"})
	route, _ := c.nodes[0].route("keys")
	if slices.ContainsFunc(route.QueueDatas, func(q remoting.QueueData) bool { return q.WriteQueueNums != 4 }) ||
		route.OrderTopicConf != "" && route.OrderTopicConf != "a:4" {
		c.t.Errorf("the route is %+v", route)
	}
	c.send("a", "keys", "", codeOK)
}
