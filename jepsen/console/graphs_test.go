package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// checkTotal returns an error unless the points of a rate add up to about a number of messages. Steps are not all of
// exactly the same length, least of all on a busy machine.
func checkTotal(h *api.History, series string, want float32) error {
	sum := float32(0)
	for _, point := range h.Series[series] {
		if api.Known(point) {
			sum += point * float32(h.Step) / 1000
		}
	}
	if sum < want/4 || sum > want*1.2 {
		return fmt.Errorf("the series %s adds up to %v, want %v", series, sum, want)
	}
	return nil
}

// total waits until checkTotal accepts what the console shows.
func (s *site) total(query, series string, want float32) {
	s.t.Helper()
	eventually(s.t, func() error {
		var h api.History
		_, answer := s.call("/v1/history?"+query, "")
		if err := cmp.Or(json.Unmarshal([]byte(answer), &h), checkTotal(&h, series, want)); err != nil {
			return fmt.Errorf("%q: %w\n%s", query, err, answer)
		}
		return nil
	})
}

// awaitCopy waits until a follower has fetched the samples with the messages of a topic. The console merges the
// histories of all nodes, so it shows a sample up to a second before any follower has it.
func awaitCopy(t *testing.T, follower *cluster.Node, topic string, messages float32) {
	t.Helper()
	c, err := client.Dial(t.Context(), follower.Addrs.Client)
	must(t, err)
	defer c.Close()
	eventually(t, func() error {
		var h api.History
		if err := client.Call(t.Context(), c.Invoke, api.GetHistory, api.HistoryRequest{Topic: topic}, &h); err != nil {
			return err
		}
		return checkTotal(&h, "in", messages)
	})
}

// pullAt has the group reader pull 20 messages at a node, as consumers do at one that led before.
func pullAt(s *site, n *cluster.Node) {
	s.run("", "group set reader")
	c, err := client.Dial(s.t.Context(), n.Addrs.Client)
	must(s.t, err)
	defer c.Close()
	cmd := &remoting.Command{Code: remoting.RequestPullMessage}
	for pair := range slices.Chunk(strings.Fields("consumerGroup reader topic orders queueId 0 queueOffset 0 "+
		"maxMsgNums 20 sysFlag 4 commitOffset 0 suspendTimeoutMillis 0 subscription * subVersion 0"), 2) {
		cmd.Set(pair[0], pair[1])
	}
	eventually(s.t, func() error {
		if resp, err := c.Invoke(s.t.Context(), cmd); err != nil || resp.Code != remoting.ResponseSuccess {
			return fmt.Errorf("pull: %+v, %v", resp, err)
		}
		return nil
	})
}

// TestGraphs: what happened before the leader died is still shown, also by a node that has restarted since.
func TestGraphs(t *testing.T) {
	t.Parallel()
	s := startSite(t, 3)
	first := s.leader()
	second, third := s.Nodes()[first.Index%3], s.Nodes()[(first.Index+1)%3]
	s.base = "http://" + second.Addrs.HTTP
	s.fill()
	// The graph of the day shows the peak of the lag, so this lag is above any that a sample can meet during fill.
	s.run(strings.Repeat("unread\n", 137), "produce --topic orders")
	pullAt(s, third)
	b := openTab(t, consoleOf(second))
	s.total("group=reader", "out", 20)
	s.total("", "in", 260)
	s.total("topic=orders", "in", 257)
	s.total("group=billing", "out", 120)
	b.sees("Lag in messages lag 137", "Disk in use, in % n1", " n2 ", " n3 ")
	b.painted("Send latency in ms", "line0")
	b.visit("topics/orders", "Lag in messages lag 137")
	b.painted("Messages per second", "line1")

	awaitCopy(t, second, "orders", 257)
	must(t, first.Kill())
	next := s.leader()
	b.visit("groups/billing", "Leader changes:", " "+next.ID)
	b.painted("Lag in messages", "warn")
	b.painted("Lag in messages", "line0")
	b.press("Last day")
	b.until(`document.querySelector('[aria-pressed=true]').textContent === 'Last day'`)
	s.await("/v1/history?group=billing&span=day", `"step":600000`)
	b.sees("lag 137")
	b.picture("graphs-day")

	must(t, first.Start())
	s.base = "http://" + first.Addrs.HTTP
	eventually(t, func() error {
		_, err := s.try("", "cluster leader --all")
		return err
	})
	s.total("topic=orders", "in", 257)
	s.await("/v1/history", `"`+third.ID+`":[`)
	s.await("/v1/history", `"leader":"`+next.ID+`"`)
}
