package processtest

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

// The stored offset is 10 of 20. A consumer that is not connected has reached 15, which the cluster does not know.
func TestResetToTheStoredOffsetMovesADisconnectedConsumer(t *testing.T) {
	t.Parallel()
	n := newLoneNode(t)
	n.start("--http-address", loopback(n.port+3))
	n.run("", "topic create t --queues 1")
	n.run(numbered(0, 20, 0), "produce --topic t")
	for _, group := range []string{"command", "json", "http", "preview", "checkpoint"} {
		n.run("", "consume --topic t --from first --max 10 --group "+group)
	}

	n.run("", "group reset command --topic t --to 10", "nothing changes: command is there already")
	n.run("", "group reset json --topic t --to 10 --json", `"applied": false`)
	n.run("", "group reset preview --topic t --to 10 --dry-run", "nothing changes")
	n.run("", "group reset checkpoint --topic t --to 10", "nothing changes")
	resp, err := http.Post(fmt.Sprintf("http://%s/v1/groups/http/reset", loopback(n.port+3)), "application/json",
		strings.NewReader(`{"topic":"t","queues":[{"broker":"raftmq-a","queue":0,"to":10}]}`))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("the reset over HTTP has the status %s", resp.Status)
	}
	n.kill() // The reset must wait for its consumer across a restart too.
	n.start()

	const push = remoting.PullFlagCommitOffset
	c := connectTo(t, n.address)
	for _, group := range []string{"command", "json", "http"} {
		c.expectPull(group, 15, push, remoting.ResponsePullOffsetMoved, 10)
		c.expectOffset(group, "10")
		c.expectPull(group, 10, push, remoting.ResponseSuccess, 20)
		c.commit(group, 20)
		c.expectOffset(group, "20")
	}
	c.expectPull("preview", 15, push, remoting.ResponseSuccess, 20)

	// A pull consumer names no consumed offset. If it starts after the reset, it keeps its checkpoint, and can commit.
	atCheckpoint := wire.PullFields("checkpoint", "t", 0, 15, remoting.PullFlagSubscription, 0)
	wire.Want(t, c.ask(remoting.RequestPullMessage, nil, atCheckpoint...), remoting.ResponseSuccess)
	c.commit("checkpoint", 20)
	c.expectOffset("checkpoint", "20")
}

// Just after a restart, a node expects members that it has not heard of. A move would drop this consumer's cache.
func TestResetToTheStoredOffsetMovesNoBroadcasterAfterARestart(t *testing.T) {
	t.Parallel()
	n := newLoneNode(t)
	n.start()
	n.run("", "topic create t --queues 1")
	n.run(numbered(0, 20, 0), "produce --topic t")
	n.run("", "consume --topic t --from first --max 10 --group g")
	n.kill()
	n.start()
	n.run("", "group reset g --topic t --shift-by 0", "nothing changes")

	c := connectTo(t, n.address)
	c.awaitDispatch(19)
	heartbeat := bytes.Replace(wire.HeartbeatBody("app", "g", "t"), []byte("CLUSTERING"), []byte("BROADCASTING"), 1)
	wire.Want(t, c.ask(remoting.RequestHeartBeat, heartbeat), remoting.ResponseSuccess)
	pull := wire.PullFields("g", "t", 0, 15, 0, 0)
	wire.Want(t, c.ask(remoting.RequestPullMessage, nil, pull...), remoting.ResponseSuccess)
}

func TestResetToTheStoredOffsetKeepsPoppedMessagesInFlight(t *testing.T) {
	c := startPairs(t, "a")
	c.does("topic create t --queues 1")
	c.put("t", 0, "first", "")
	c.put("t", 0, "second", "")
	c.pops("g", "t", "first second")
	c.unfinished("g", 2)

	for _, target := range []string{"--to first", "--to 0", "--shift-by 0"} {
		c.does("group reset g --topic t "+target, "nothing changes")
		c.unfinished("g", 2)
	}
	c.put("t", 0, "third", "")
	c.pops("g", "t", "third")
}
