package processtest

import (
	"fmt"
	"net/http"
	"path/filepath"
	"testing"

	"raftmq/fsm/objects/bucket/buckettest"
	"raftmq/transport/remoting"
)

// restartedNode has stored 10 messages before a restart and 20 messages after it.
func restartedNode(t *testing.T) *loneNode {
	n := newLoneNode(t)
	n.start()
	n.run("", "topic create t --queues 1")
	n.run(numbered(0, 10, 0), "produce --topic t")
	n.kill()
	n.start()
	n.run(numbered(10, 30, 0), "produce --topic t")
	return n
}

// Suspicion-Stays-Local.
func TestAnOddOffsetMovesOnlyItsConsumer(t *testing.T) {
	t.Parallel()
	const lite, commits = remoting.PullFlagLitePull, remoting.PullFlagCommitOffset
	n := restartedNode(t)
	c := connectTo(t, n.address)
	c.expectPull("healthy", 10, lite, remoting.ResponseSuccess, 30)

	c.expectPull("odd-lite", 77, lite, remoting.ResponsePullRetryImmediately, 10)
	c.expectPull("odd-push", 77, commits, remoting.ResponsePullOffsetMoved, 10)
	c.commitOneWay("odd-commit", 77)
	c.expectOffset("odd-commit", "10")

	c.expectPull("healthy", 30, lite, remoting.ResponsePullNotFound, 30)
	n.run("", "cluster status", "consumer group odd-lite: its consumer at 127.0.0.1 named offset 77")
	n.run("", "cluster end-rollback", "are dismissed")
	if s := nodeStatusOf(n.address); s.Rollback != nil || len(s.GroupProblems) > 0 {
		t.Errorf("the status has the mark %v and the problems %v", s.Rollback, s.GroupProblems)
	}
}

func TestAQueryFollowsAOneWayCommitAfterAStart(t *testing.T) {
	t.Parallel()
	c := connectTo(t, restartedNode(t).address)
	for offset := 11; offset <= 30; offset++ {
		group := fmt.Sprint("g", offset)
		c.commitOneWay(group, offset)
		c.expectOffset(group, fmt.Sprint(offset))
	}
}

// The producers overtake a consumer, which reads and commits before the bucket responds.
func TestTheBackupProvesAnEarlierCopy(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	b := &backedUp{shell: shell{t, loopback(port)}, store: buckettest.Start(t), port: port, dir: t.TempDir()}
	b.start()
	b.run("", "topic create t --queues 1")
	b.run(numbered(0, 10, 0), "produce --topic t")
	b.lose()
	snapshot := copyFolder(t, b.dir, filepath.Join(t.TempDir(), "snapshot"))
	b.start()
	b.run(numbered(10, 30, 0), "produce --topic t")
	b.saved()
	if mark := nodeStatusOf(b.address).Rollback; mark != nil {
		t.Errorf("an ordinary start has left the mark %v", mark)
	}
	b.lose()

	b.dir = snapshot
	b.store.Fail(func(*http.Request) buckettest.Fault { return "403 AccessDenied" })
	b.start()
	b.run(numbered(30, 80, 0), "produce --topic t")
	c := connectTo(t, b.address)
	c.expectPull("g", 30, 0, remoting.ResponseSuccess, 60)
	c.commit("g", 60)
	b.store.Fail(nil)
	eventually(t, b.status, "rollback: marked")
	c.expectPull("g", 60, remoting.PullFlagCommitOffset, remoting.ResponsePullOffsetMoved, 10)
	eventually(t, func() string {
		fields := []string{"consumerGroup", "g", "topic", "t", "queueId", "0"}
		return c.ask(remoting.RequestQueryConsumerOffset, nil, fields...).GetString("offset")
	}, "^10$")
}
