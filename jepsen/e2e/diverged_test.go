package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/nemesis"
	"raftmq/jepsen/workload"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"
)

// A follower holds other tables than its peers, each byte with a right checksum: it has applied
// something else. The leader's comparison names it, it moves its data away, joins again as a
// new node, and becomes a voter with the same tables and log as the others. Before that the replicas agree on
// a sealed segment's checksum.
func TestDivergedReplicaIsReplaced(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Flags: jepsen.DefaultFlags()})
	topic := topicName(t)
	createTopic(t, c, topic, 1)
	leader := leaderOf(t, c)
	lc := dial(t, leader.Addrs.Client)
	const messages = 250
	body := strings.Repeat("x", 40_000) // more than a segment of 8 MiB together
	for i := range messages {
		if resp := invoke(t, lc, sendRequest(topic, 0, fmt.Sprint(i, " ", body), "")); resp.Code != 0 {
			t.Fatalf("send: %d %s", resp.Code, resp.Remark)
		}
	}
	for _, n := range c.Nodes() {
		if _, err := n.WaitStatus(withTimeout(t, time.Minute), "a segment's checksum",
			func(st api.NodeStatus) bool {
				return st.Scrub != nil && st.Scrub.Agreed > 0
			}); err != nil {
			t.Fatal(err)
		}
	}
	victim := followerOf(t, c)
	makeDifferent(t, victim, topic)
	if err := victim.Start(); err != nil {
		t.Fatal(err)
	}
	alarm := awaitAlarm(t, c, victim.ID+" differs from")
	if !strings.Contains(alarm, "the tables") {
		t.Errorf("alarm: %s", alarm)
	}
	rejoined(t, c, victim, "raft", "store")
	awaitEqual(t, c)
	read, err := workload.ReadQueue(withTimeout(t, 60*time.Second), dial(t, victim.Addrs.Client), "g", topic, 0,
		func(workload.Delivery) {})
	if err != nil || read != messages {
		t.Errorf("%s has %d of %d messages: %v", victim.ID, read, messages, err)
	}
	sts, err := c.WaitConverged(withTimeout(t, time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	sameLogs(t, sts)
}

// makeDifferent stops a node and changes a topic in its tables.
func makeDifferent(t *testing.T, n *cluster.Node, topic string) {
	t.Helper()
	c := dial(t, n.Addrs.Client)
	eventually(t, time.Minute, n.ID+" has the topic", func() bool {
		return invoke(t, c, request(remoting.RequestGetRouteInfoByTopic, nil, "topic", topic)).Code == 0
	})
	if err := nemesis.MakeDifferent(withTimeout(t, time.Minute), n, topic); err != nil {
		t.Fatal(err)
	}
}

// awaitAlarm returns the leader's alarm when it contains a text.
func awaitAlarm(t *testing.T, c *cluster.Cluster, text string) (alarm string) {
	t.Helper()
	eventually(t, time.Minute, "an alarm with "+text, func() bool {
		for _, r := range c.Statuses(t.Context(), 5*time.Second) {
			if r.Err == nil && r.Status.Replicas != nil && strings.Contains(r.Status.Replicas.Alarm, text) {
				alarm = r.Status.Replicas.Alarm
			}
		}
		return alarm != ""
	})
	return alarm
}

func awaitEqual(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	eventually(t, time.Minute, "a comparison without a difference", func() bool {
		st, err := leaderOf(t, c).Status(withTimeout(t, 5*time.Second))
		return err == nil && st.Replicas != nil && st.Replicas.Alarm == "" && st.Replicas.Equal == 3
	})
}

// rejoined waits until a node is a voter again after it has put its data aside, and checks that the
// parts named, and no others, are there.
func rejoined(t *testing.T, c *cluster.Cluster, n *cluster.Node, parts ...string) {
	t.Helper()
	var folders []string
	eventually(t, 90*time.Second, n.ID+"'s coming back", func() bool {
		folders, _ = filepath.Glob(filepath.Join(n.DataDir, "aside", "*"))
		if len(folders) == 0 {
			return false
		}
		// The node can catch up while the leader still lists its former incarnation as a voter. Only the node's own
		// status tells the two incarnations apart.
		if st, err := n.Status(withTimeout(t, 5*time.Second)); err != nil || !st.CaughtUp || !isVoter(st, n.ID) {
			return false
		}
		for _, o := range c.Nodes() {
			if st, err := o.Status(withTimeout(t, 5*time.Second)); err == nil && st.Ready {
				return isVoter(st, n.ID)
			}
		}
		return false
	})
	if len(folders) != 1 {
		t.Fatalf("%d folders are aside: %v", len(folders), folders)
	}
	for _, part := range []string{"raft", "store"} {
		_, err := os.Stat(filepath.Join(folders[0], part))
		want := false
		for _, p := range parts {
			want = want || p == part
		}
		if (err == nil) != want {
			t.Errorf("%s/ aside: %v, wanted %t", part, err, want)
		}
	}
	if text := n.LogTail(1 << 20); !strings.Contains(text, "rejoining as a new member") {
		t.Errorf("%s's log does not say that it rejoins", n.ID)
	}
}

// isVoter reports whether a status lists a node as a voter.
func isVoter(st api.NodeStatus, nodeID string) bool {
	return (&survey.Status{NodeStatus: st}).Suffrage(nodeID) == "voter"
}
