package tool

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/record"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/remoting"
)

// bodies are what a queue holds, in order, without repetitions.
func bodies(t *testing.T, c *fakecluster.Cluster, topic string, queue int32) (list []string) {
	t.Helper()
	c.Mu.Lock()
	defer c.Mu.Unlock()
	seen := map[string]bool{}
	for _, rec := range c.Queues[fakecluster.QueueKey(topic, queue)] {
		var m record.Message
		if _, err := record.Decode(rec, &m); err != nil {
			t.Fatal(err)
		}
		if body := string(m.Body); !seen[body] {
			seen[body] = true
			list = append(list, body)
		}
	}
	return list
}

// TestProduceKeepsOrder: while the leader changes, is silent or gone, each queue gets all its lines in order.
func TestProduceKeepsOrder(t *testing.T) {
	c := fakecluster.Start(t, 3)
	c.AddTopic("t", 3)
	const lines = 30_000
	var in strings.Builder
	for i := range lines {
		fmt.Fprintln(&in, i)
	}
	stored := func(n int) func() bool { return func() bool { return c.Messages("t") >= n } }
	await := func(done func() bool) {
		for !done() && t.Context().Err() == nil {
			time.Sleep(time.Millisecond)
		}
	}
	end := make(chan struct{})
	go func() {
		defer close(end)
		await(stored(1000))
		c.SetLeader(1)
		await(stored(6000))
		c.Nodes[1].Silent.Store(true) // it takes what it gets, or not, and does not answer
		c.SetLeader(2)
		await(stored(15_000))
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		c.SetLeader(0)
		_ = c.Nodes[2].Server.Shutdown(ctx)
	}()
	_, errOut, err := runTool(t, in.String(), "produce", "--topic", "t", "--name-servers="+c.Addrs())
	<-end
	if err != nil || !strings.Contains(errOut, fmt.Sprintf("%d messages sent to t\n", lines)) {
		t.Fatalf("%v, %s", err, errOut)
	}
	for q := range 3 {
		got := bodies(t, c, "t", int32(q))
		if len(got) != lines/3 {
			t.Errorf("queue %d has %d different lines of %d", q, len(got), lines/3)
		}
		for i, body := range got {
			if body != fmt.Sprint(3*i+q) {
				t.Errorf("queue %d has %s at place %d", q, body, i)
				break
			}
		}
	}
	if c.Nodes[0].Asked.Load() > lines/10 {
		t.Errorf("%d requests for %d lines", c.Nodes[0].Asked.Load(), lines)
	}
}

// TestProduceNamesTheLine: a batch with a line that is refused is sent up to that line.
func TestProduceNamesTheLine(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 1)
	c.Nodes[0].Refuse.Store(&fakecluster.Refusal{Text: "bad", Answer: cli.AnswerError{
		Code:   remoting.ResponseMessageIllegal,
		Remark: "too large",
	}})
	_, errOut, err := runTool(t, "a\nb\nc\n\nbad\nd\ne\n", "produce", "--topic", "t", "--name-servers="+c.Addrs())
	if err == nil || !strings.HasPrefix(err.Error(), "line 5: send to t: too large") ||
		errOut != "3 messages sent to t, 1 empty line skipped\n" {
		t.Errorf("%v, %q", err, errOut)
	}
	if got := strings.Join(bodies(t, c, "t", 0), ""); got != "abc" {
		t.Errorf("stored %q", got)
	}
}

// A leader that is slow gets no line twice.
func TestProduceWaitsForASlowLeader(t *testing.T) {
	testkit.Slow(t, "it waits for seconds")
	t.Parallel()
	c := fakecluster.Start(t, 1)
	c.AddTopic("t", 1)
	lines, input := io.Pipe()
	go func() {
		defer input.Close()
		fmt.Fprintln(input, "first")
		fakecluster.Reaches(t, &c.Nodes[0].Stored, 1)
		gate := make(chan struct{})
		defer close(gate)
		c.Nodes[0].Stall.Store(&gate)
		fmt.Fprintln(input, "slow")
		fakecluster.Reaches(t, &c.Nodes[0].Asked, 2)
		time.Sleep(sendTry + time.Second) // the leader's slowness
	}()
	root := toolRoot()
	root.SetIn(lines)
	root.SetErr(io.Discard)
	root.SetArgs([]string{"produce", "--topic", "t", "--timeout=1m", "--name-servers=" + c.Addrs()})
	if err := root.ExecuteContext(t.Context()); err != nil || c.Messages("t") != 2 {
		t.Errorf("%d messages of two lines: %v", c.Messages("t"), err)
	}
}
