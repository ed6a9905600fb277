package e2e

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// produce sends lines with raftmq produce and returns what it prints.
func (s *scriptCluster) produce(lines string, flags ...string) (string, error) {
	cmd := s.command(append([]string{"produce"}, flags...)...)
	cmd.Stdin = strings.NewReader(lines)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *scriptCluster) mustProduce(lines string, flags ...string) string {
	s.t.Helper()
	out, err := s.produce(lines, flags...)
	if err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	return out
}

func (s *scriptCluster) timers(flags ...string) (page api.TimerPage) {
	s.t.Helper()
	out := s.tool(append([]string{"timer", "list", "--json"}, flags...)...)
	if err := json.Unmarshal([]byte(out), &page); err != nil {
		s.t.Fatalf("%v: %s", err, out)
	}
	return page
}

// A timer of a year outlives its segment and reaches a node that is filled from a snapshot. Its recall does too.
func TestTimersOutliveRetentionAndReachANewNode(t *testing.T) {
	long(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: steadyFlags(catchUpFlags("--timer-max-delay", "365d",
		"--file-reserved-time", "1s", "--clean-resource-interval", "1s", "--delete-when",
		"00;01;02;03;04;05;06;07;08;09;10;11;12;13;14;15;16;17;18;19;20;21;22;23")...)})
	topic := topicName(t)
	createTopic(t, c, topic, 2)
	send := func(key, delay string) *remoting.Command {
		return invoke(t, dial(t, serving(t, c).Addrs.Client),
			sendRequest(topic, 0, key, "UNIQ_KEY\x01"+key+"\x02TIMER_DELAY_SEC\x01"+delay))
	}
	send("kept", "31536000")
	handle := send("recalled", "31536000").GetString("recallHandle")
	newcomer := followerOf(t, c)
	recall := request(remoting.RequestRecallMessage, nil, "topic", topic, "recallHandle", handle)
	if resp := invoke(t, dial(t, newcomer.Addrs.Client), recall); resp.GetString("msgId") != "recalled" {
		t.Fatalf("a follower answers the recall with %d %s", resp.Code, resp.Remark)
	}
	if err := newcomer.Kill(); err != nil {
		t.Fatal(err)
	}
	fill(t, c, topic, 10<<20)
	eventually(t, 2*time.Minute, "the first segments are deleted", func() bool {
		st, err := serving(t, c).Status(t.Context())
		return err == nil && st.LogMin >= 8<<20
	})
	compact(t, c)
	if err := newcomer.Wipe(); err != nil {
		t.Fatal(err)
	}
	if err := newcomer.Start(); err != nil {
		t.Fatal(err)
	}
	waitCaughtUp(t, c, newcomer, 2*time.Minute)
	eventually(t, 2*time.Minute, "the new node leads", func() bool {
		_ = serving(t, c).Admin(withTimeout(t, time.Minute), api.TransferLeadership.Code,
			api.TransferRequest{To: newcomer.ID}, nil)
		return serving(t, c) == newcomer
	})
	var page api.TimerPage
	err := newcomer.Admin(withTimeout(t, time.Minute), api.ListTimers.Code,
		api.TimersRequest{Limit: 9}, &page)
	if err != nil || len(page.Messages) != 1 || page.Messages[0].UniqueKey != "kept" {
		t.Fatalf("waiting are %+v: %v", page, err)
	}
	before := maxOffset(t, dial(t, newcomer.Addrs.Client), topic, 0)
	send("soon", "1")
	eventually(t, 2*time.Minute, "the short timer is delivered", func() bool {
		return maxOffset(t, dial(t, serving(t, c).Addrs.Client), topic, 0) == before+1
	})
	eventually(t, time.Minute, "two are pending in the metrics", func() bool {
		return metric(t, newcomer, "raftmq_timer_pending_messages") == 2
	})
}

// Whether a timer was delivered before the backup or not, the restored cluster has its message once.
func TestTimersInABackup(t *testing.T) {
	nightly(t)
	t.Parallel()
	flags := []string{"--mapped-file-size-commit-log", "1MiB", "--max-hash-slot-num", "1000", "--max-index-num", "2000"}
	s := startScript(t, serverBin(t), flags...)
	topic := topicName(t)
	s.tool("topic", "create", topic, "--queues", "1")
	var want []string
	for _, delay := range []string{"1ms", "500ms", "15s"} {
		want = append(want, delay)
		s.mustProduce(delay+"\n", "--topic", topic, "--delay", delay)
	}
	s.mustProduce("tomorrow\n", "--topic", topic, "--at", time.Now().Add(24*time.Hour).Format(time.RFC3339))
	s.tool("topic", "create", "limited")
	s.mustProduce("waits\n", "--topic", "limited", "--property", "DELAY=18")
	quota := s.tool("quota", "set", "limited", "--max-stored", "1")
	dir := filepath.Join(t.TempDir(), "backup")
	s.tool("cluster", "backup", dir)
	s.cluster("down")
	s.must(s.bin, "store", "verify", filepath.Join(s.dir, "n1", "data"), "--strict")

	r := s.restored(dir, 1, flags)
	eventually(t, 2*time.Minute, "only one timer waits", func() bool { return len(r.timers().Messages) == 1 })
	if got := r.tool("quota", "list"); strings.Fields(got)[9] != strings.Fields(quota)[9] {
		t.Errorf("the quota was\n%sand is restored as\n%s", quota, got)
	}
	r.tool("timer", "recall", "--topic", topic, r.timers().Messages[0].RecallHandle)
	if got := bodies(pullAll(t, r.node(1), topic, 1))[0]; !slices.Equal(got, want) || len(r.timers().Messages) > 0 {
		t.Errorf("delivered are %q, and %+v wait", got, r.timers())
	}
}

// While a node may be rolled back to a release without timer messages, they are refused with the remedy.
func TestTimersAfterAnUpgrade(t *testing.T) {
	nightly(t)
	t.Parallel()
	s := startScript(t, releasedBinary(t, "ac4ea71"), "--mapped-file-size-commit-log", "16MiB")
	topic := topicName(t)
	s.tool("topic", "create", topic, "--queues", "1")
	s.roll(serverBin(t), "1", "2", "3")
	if out, err := s.produce("early\n", "--topic", topic, "--delay", "1s"); err == nil ||
		!strings.Contains(out, "raftmq cluster upgrade") {
		t.Fatalf("before the level is raised: %v, %s", err, out)
	}
	s.tool("cluster", "upgrade")
	s.mustProduce("late\n", "--topic", topic, "--delay", "1s")
	eventually(t, time.Minute, "the delivery", func() bool {
		return fmt.Sprint(bodies(pullAll(t, s.node(1), topic, 1))) == "[[late]]"
	})
	s.tool("cluster", "verify")
}
