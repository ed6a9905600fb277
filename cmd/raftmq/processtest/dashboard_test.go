package processtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strconv"
	"testing"

	"raftmq/transport/remoting"
)

// dashboardRequest is a line of testdata/dashboard-2.1.0.jsonl: a request that rocketmq-dashboard 2.1.0, with its
// default settings, sent to a cluster with standby names while its pages were used in turn. Repetitions, heartbeats and
// requests about RocketMQ's own groups are left out, and the times at which queries end are far in the future.
type dashboardRequest struct {
	Page string
	To   string // name server, leader, follower or standby
	VIP  bool   // to that port - 2
	Code int32
	Ext  map[string]string
	Body string
}

// dashboardView is what the dashboard makes of the answers: it merges some by queue, and adds up or appends others.
type dashboardView struct {
	t       *testing.T
	lag     map[string]int64 // by page
	found   map[string]int   // answers with messages, by page
	ends    map[remoting.MessageQueue]int64
	resets  map[string]int // queues that were reset, by page
	counted int64          // messages of today, of all broker names
}

// TestDashboard repeats the dashboard's requests. Each is answered, and the pages show each thing once.
func TestDashboard(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/dashboard-2.1.0.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for _, standby := range []bool{false, true} {
		t.Run(fmt.Sprint("standby=", standby), func(t *testing.T) {
			t.Parallel()
			flags := []string{fmt.Sprint("--standby-names=", standby)}
			c := newRoutedCluster(t).start(func(int) []string { return flags })
			addrs := c.dashboardAddresses(standby)
			v := dashboardView{t: t, lag: map[string]int64{}, found: map[string]int{}, resets: map[string]int{},
				ends: map[remoting.MessageQueue]int64{}}
			for line := range bytes.Lines(text) {
				var r dashboardRequest
				if err := json.Unmarshal(line, &r); err != nil {
					t.Fatal(err)
				}
				if r.To == "standby" && !standby && r.Code == remoting.RequestSendMessageV2 {
					r.To = "leader"
				}
				if addr := addrs[r.To]; addr != "" {
					v.take(&r, c.repeat(addr, &r))
				}
			}
			v.check()
		})
	}
}

// dashboardAddresses looks the brokers up in the cluster table, as the dashboard does.
func (c *routedCluster) dashboardAddresses(standby bool) map[string]string {
	addrs := map[string]string{}
	c.await("all brokers and their VIP channels", func() bool {
		table := c.clusterTable().BrokerAddrTable
		addrs["leader"], addrs["standby"] = table["raftmq-a"].BrokerAddrs[0], table["raftmq-a-standby"].BrokerAddrs[0]
		addrs["name server"] = addrs["leader"]
		for id, addr := range table["raftmq-a"].BrokerAddrs {
			if nodeStatusOf(vipChannel(addr)) == nil {
				return false
			}
			if id != 0 {
				addrs["follower"] = addr
			}
		}
		return addrs["follower"] != "" && standby == (addrs["standby"] != "")
	})
	return addrs
}

func vipChannel(addr string) string {
	_, text, _ := net.SplitHostPort(addr)
	port, _ := strconv.Atoi(text)
	return loopback(port - 2)
}

// repeat sends a request until it succeeds, unless it fails on RocketMQ too. A user is slower than the key index and
// the followers.
func (c *routedCluster) repeat(addr string, r *dashboardRequest) (resp *remoting.Command) {
	if r.VIP {
		addr = vipChannel(addr)
	}
	var fields []string
	for key, value := range r.Ext {
		fields = append(fields, key, value)
	}
	want := remoting.ResponseSuccess
	switch {
	case r.Code == remoting.RequestGetConsumerConnectionList:
		want = remoting.ResponseConsumerNotOnline
	case r.Code == remoting.RequestQueryMessage && r.To == "standby":
		want = remoting.ResponseQueryNotFound
	case r.Code == remoting.RequestViewBrokerStatsData && r.To == "leader" && r.Ext["statsName"] == "GROUP_GET_NUMS":
		want = remoting.ResponseSystemError // the group has not consumed
	}
	c.await(fmt.Sprintf("answer %d to %+v", want, *r), func() bool {
		resp = c.ask(addr, r.Code, r.Body, fields...)
		return resp.Code == want
	})
	return resp
}

func (v *dashboardView) decode(resp *remoting.Command, into interface{ Decode([]byte) error }) {
	if err := into.Decode(resp.Body); err != nil {
		v.t.Fatalf("%s: %v", resp.Body, err)
	}
}

func (v *dashboardView) take(r *dashboardRequest, resp *remoting.Command) {
	switch r.Code {
	case remoting.RequestGetConsumeStats:
		var stats remoting.ConsumeStats
		v.decode(resp, &stats)
		for _, q := range stats.OffsetTable {
			v.lag[r.Page] += q.BrokerOffset - q.ConsumerOffset
		}
	case remoting.RequestGetTopicStatsInfo:
		var stats remoting.TopicStatsTable
		v.decode(resp, &stats)
		for _, q := range stats.OffsetTable {
			v.ends[q.Queue] = q.MaxOffset
		}
	case remoting.RequestInvokeBrokerToResetOffset:
		var offsets remoting.OffsetTable
		v.decode(resp, &offsets)
		v.resets[r.Page] += len(offsets.OffsetTable)
	case remoting.RequestQueryMessage:
		if resp.Code == remoting.ResponseSuccess {
			v.found[r.Page]++
		}
	case remoting.RequestGetBrokerRuntimeInfo:
		var info remoting.KVTable
		v.decode(resp, &info)
		if n, _ := strconv.ParseInt(info.Table["msgPutTotalTodayNow"], 10, 64); r.To == "standby" {
			v.counted += n
		}
	case remoting.RequestGetAllSubscriptionGroupConfig:
		if !bytes.Contains(resp.Body, []byte(`"TOOLS_CONSUMER"`)) {
			v.t.Errorf("the groups of the %s are %s", r.To, resp.Body)
		}
	}
}

// check compares the pages with the topic: it has three queues with a message each.
func (v *dashboardView) check() {
	var stored int64
	for _, end := range v.ends {
		stored += end
	}
	for what, n := range map[string][2]int64{
		"queues in the topic's status":   {int64(len(v.ends)), 3},
		"messages in the topic's status": {stored, 3},
		"lag of the topic's consumers":   {v.lag["topic consumers"], 3},
		"lag in the list of groups":      {v.lag["group list"], 3},
		"lag in the group's detail":      {v.lag["group detail"], 3},
		"lag after the skip":             {v.lag["group after skip"], 0},
		"queues that were reset":         {int64(v.resets["reset offset"]), 3},
		"queues that were skipped":       {int64(v.resets["skip"]), 3},
		"messages found by key":          {int64(v.found["messages by key"]), 1},
		"messages found by id":           {int64(v.found["message by id"]), 1},
		"messages of the standby name":   {v.counted, 0},
	} {
		if n[0] != n[1] {
			v.t.Errorf("%s: %d, want %d", what, n[0], n[1])
		}
	}
}
