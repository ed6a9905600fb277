package processtest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// sharesCluster has broker groups of one node, whose clocks can be set ahead.
type sharesCluster struct {
	*groupsCluster
	clock  string
	ahead  time.Duration
	access client.Options // with which pass asks the nodes
}

func startShares(t *testing.T, groups int, flags ...string) *sharesCluster {
	t.Parallel()
	c := &sharesCluster{groupsCluster: &groupsCluster{t: t}, clock: filepath.Join(t.TempDir(), "clock")}
	c.pass(0)
	c.groupsCluster = startGroups(t, slices.Repeat([]int{1}, groups), append(flags, "--test-clock-offset-file", c.clock,
		"--max-hash-slot-num=1000", "--max-index-num=10000")...)
	return c
}

// pass sets the clocks of all nodes ahead, or back.
func (c *sharesCluster) pass(d time.Duration) {
	c.ahead += d
	text := fmt.Sprintf("raftmq-test-clock %+dms", c.ahead.Milliseconds())
	if err := os.WriteFile(c.clock+".new", []byte(text), 0o600); err != nil {
		c.t.Fatal(err)
	} else if err := os.Rename(c.clock+".new", c.clock); err != nil {
		c.t.Fatal(err)
	}
	for _, n := range c.nodes {
		c.await(func() string {
			select {
			case <-n.done:
				return ""
			default:
			}
			want := time.Now().Add(c.ahead).UnixMilli()
			ctx, cancel := context.WithTimeout(client.With(c.t.Context(), c.access), 30*time.Second)
			defer cancel()
			if s, err := client.NodeStatus(ctx, n.addr()); err != nil || s.ClockMillis < want ||
				s.ClockMillis > time.Now().Add(c.ahead).UnixMilli() {
				return "the clock of " + n.id + " is not set"
			}
			return ""
		})
	}
}

// try runs a command at the name server of group a, unless it names another. It returns all that it has said.
func (c *sharesCluster) try(stdin, line string) (string, error) {
	args := strings.Fields(line)
	if !strings.Contains(line, "--name-servers") {
		args = append(args, c.at("a"))
	}
	if !strings.Contains(line, "--timeout") {
		args = append(args, "--timeout=2m")
	}
	out, errOut, err := runRaftmq(c.t, stdin, args...)
	if err != nil {
		errOut += err.Error()
	}
	return out + errOut, err
}

func (c *sharesCluster) check(line, said string, patterns []string) {
	c.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(said) {
			c.t.Errorf("raftmq %s\nsays nothing like %q:\n%s", line, pattern, said)
		}
	}
}

// does runs a command that must succeed and say some things.
func (c *sharesCluster) does(line string, patterns ...string) string {
	c.t.Helper()
	return c.reads("", line, patterns...)
}

func (c *sharesCluster) reads(stdin, line string, patterns ...string) string {
	c.t.Helper()
	said, err := c.try(stdin, line)
	if err != nil {
		c.t.Fatalf("raftmq %s\n%s", line, said)
	}
	c.check(line, said, patterns)
	return said
}

// refuses runs a command that must fail and say some things.
func (c *sharesCluster) refuses(line string, patterns ...string) {
	c.t.Helper()
	said, err := c.try("", line)
	if err == nil {
		c.t.Fatalf("raftmq %s\nhas succeeded:\n%s", line, said)
	}
	c.check(line, said, patterns)
}

// comesTo repeats a command until it says something.
func (c *sharesCluster) comesTo(line, pattern string) {
	c.t.Helper()
	c.await(func() string {
		if said, _ := c.try("", line); !regexp.MustCompile(pattern).MatchString(said) {
			time.Sleep(100 * time.Millisecond)
			return fmt.Sprintf("raftmq %s\nsays nothing like %q:\n%s", line, pattern, said)
		}
		return ""
	})
}

// routeIs waits until all nodes show a topic's shares with their permissions, and its list if it is ordered.
func (c *sharesCluster) routeIs(topic, want string) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.await(func() string {
			route, _ := n.route(topic)
			var parts []string
			for _, q := range route.QueueDatas {
				parts = append(parts, fmt.Sprint(q.BrokerName, "=", q.Perm))
			}
			if got := strings.TrimSpace(strings.Join(append(parts, route.OrderTopicConf), " ")); got != want {
				return fmt.Sprintf("%s shows %s as %q, want %q", n.id, topic, got, want)
			}
			return ""
		})
	}
}

func sendRequest(topic, broker string, queue int32, body, properties string) *remoting.Command {
	cmd := &remoting.Command{Code: remoting.RequestSendMessageV2, Body: []byte(body)}
	for f := range slices.Chunk([]string{"a", "p", "b", topic, "c", "TBW102", "d", "4", "e", fmt.Sprint(queue),
		"f", "0", "g", "1", "h", "0", "i", properties, "n", broker}, 2) {
		cmd.Set(f[0], f[1])
	}
	return cmd
}

// send sends to queue 0 of a share as a producer with an old route does, and wants an answer with a code.
func (c *sharesCluster) send(group, topic, properties string, want int32) *remoting.Command {
	c.t.Helper()
	cmd, fields := sendRequest(topic, group, 0, "in "+group, properties), []string{}
	for _, f := range cmd.Ext {
		fields = append(fields, f.Key, string(f.Value))
	}
	answer := c.leader(group).ask(cmd.Code, cmd.Body, fields...)
	if answer.Code != want {
		c.t.Fatalf("a send to %s in %s: %d %s, want %d", topic, group, answer.Code, answer.Remark, want)
	}
	return answer
}

// begins gives a consumer group the offset 0 in a queue.
func (c *sharesCluster) begins(brokerGroup, group, topic string, queue int) {
	c.t.Helper()
	if answer := c.leader(brokerGroup).ask(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic",
		topic, "queueId", fmt.Sprint(queue), "commitOffset", "0"); answer.Code != remoting.ResponseSuccess {
		c.t.Fatal(answer.Remark)
	}
}

// beats announces a consumer to a broker group, where it stays until its connection is closed.
func (c *sharesCluster) beats(brokerGroup, clientID string, consumer remoting.ConsumerData) *client.Client {
	c.t.Helper()
	conn, err := client.Dial(c.t.Context(), c.leader(brokerGroup).addr())
	if err == nil {
		beat := remoting.HeartbeatData{ClientID: clientID, ConsumerDataSet: []remoting.ConsumerData{consumer}}
		_, err = conn.Invoke(c.t.Context(), &remoting.Command{Code: remoting.RequestHeartBeat, Body: beat.Encode()})
	}
	if err != nil {
		c.t.Fatal(err)
	}
	return conn
}

func (c *sharesCluster) admin() (context.Context, *adminclient.Client) {
	cluster := client.NewCluster([]string{c.nodes[0].addr()})
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Minute)
	c.t.Cleanup(func() { cancel(); _ = cluster.Close() })
	return ctx, adminclient.New(cluster)
}

// differs checks what cluster status would say.
func (c *sharesCluster) differs(patterns ...string) {
	c.t.Helper()
	ctx, a := c.admin()
	found, err := a.Differences(ctx)
	if err != nil || len(found) != len(patterns) {
		c.t.Fatalf("the differences are %q (%v), want %q", found, err, patterns)
	}
	c.check("cluster status", strings.Join(found, "\n"), patterns)
}
