package processtest

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// loneNode is a cluster of one node with small files, whose data folder a test replaces.
type loneNode struct {
	shell
	port   int
	dir    string
	server *server
}

var smallStore = []string{"--mapped-file-size-commit-log=256KiB", "--max-hash-slot-num=1000", "--max-index-num=10000"}

func newLoneNode(t *testing.T) *loneNode {
	port := freePorts(t, 8)
	return &loneNode{shell: shell{t, loopback(port)}, port: port, dir: t.TempDir()}
}

func (n *loneNode) launch(flags ...string) *server {
	flags = slices.Concat(smallStore, anyDisk, []string{"--bootstrap-expect=1", "--vip-channel-address=off"}, flags)
	n.server = startServer(n.t, serverArgs(n.dir, n.port, flags...)...)
	return n.server
}

func (n *loneNode) start(flags ...string) { n.launch(flags...).ready(n.port) }

func (n *loneNode) kill() {
	_ = n.server.cmd.Process.Kill()
	<-n.server.done
}

// restore gives the node a new data folder, and returns all that the command has printed.
func (n *loneNode) restore(place string, flags ...string) string {
	n.t.Helper()
	n.dir = n.t.TempDir()
	args := []string{"cluster", "restore", place, "--data-dir", n.dir, "--node-id=n1", "--raft-advertise",
		loopback(n.port + 1)}
	stdout, stderr, err := runRaftmq(n.t, "", slices.Concat(args, smallStore, flags)...)
	if err != nil {
		n.t.Fatal(err)
	}
	return stderr + stdout
}

// wireClient is one connection of a stock client. Its consumers read queue 0 of topic t.
type wireClient struct {
	t    *testing.T
	conn *client.Client
}

func connectTo(t *testing.T, address string) wireClient {
	t.Helper()
	conn, err := client.Dial(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return wireClient{t, conn}
}

func (c wireClient) ask(code int32, body []byte, fields ...string) *remoting.Command {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	cmd := wire.Request(code, body, fields...)
	cmd.Language = remoting.LanguageJava
	resp, err := c.conn.Invoke(ctx, cmd)
	if err != nil {
		c.t.Fatal(err)
	}
	return resp
}

// awaitDispatch waits until an acknowledged message can be pulled. The rollback guard ignores the tools' pulls.
func (c wireClient) awaitDispatch(offset int64) {
	c.t.Helper()
	fields := wire.PullFields("TOOLS_CONSUMER", "t", 0, offset, remoting.PullFlagSubscription, 0)
	eventually(c.t, func() string { return fmt.Sprint(c.ask(remoting.RequestPullMessage, nil, fields...).Code) }, "^0$")
}

func (c wireClient) expectPull(group string, offset int64, flags, code int32, next int) {
	c.t.Helper()
	if code == remoting.ResponseSuccess {
		c.awaitDispatch(int64(next - 1))
	}
	resp := c.ask(remoting.RequestPullMessage, nil, wire.PullFields(group, "t", 0, offset,
		flags|remoting.PullFlagSubscription, 0, "commitOffset", fmt.Sprint(offset))...)
	if got := resp.GetString("nextBeginOffset"); resp.Code != code || got != fmt.Sprint(next) {
		c.t.Errorf("%s pulls at %d: code %d and offset %s, want %d and %d", group, offset, resp.Code, got, code, next)
	}
}

func (c wireClient) commit(group string, offset int) {
	c.ask(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic", "t", "queueId", "0",
		"commitOffset", fmt.Sprint(offset))
}

// expectOffset compares the stored offset of a consumer group, which is "" if there is none.
func (c wireClient) expectOffset(group, want string) {
	c.t.Helper()
	resp := c.ask(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", group, "topic", "t", "queueId", "0",
		"setZeroIfNotFound", "false")
	if got := resp.GetString("offset"); got != want {
		c.t.Errorf("%s has the offset %q, want %q", group, got, want)
	}
}

// The cluster goes back to 10 messages and gets 20 new ones. Its consumers had reached the offsets 20 and 50.
func TestConsumersThatRanBeforeARollbackSkipNothing(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"restore", "recover"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			n, place := newLoneNode(t), t.TempDir()
			n.start()
			n.run("", "topic create t --queues 1")
			n.run(numbered(0, 10, 0), "produce --topic t")
			connectTo(t, n.address).commit("push", 7)
			n.run("", "cluster backup "+place)
			n.kill()
			switch way {
			case "restore":
				n.restore(place, "--replace")
			case "recover":
				mustRunRaftmq(t, "", "cluster", "recover", "--data-dir", n.dir, "--rolled-back", "--yes")
			}
			n.start()
			n.run(numbered(10, 30, 0), "produce --topic t")
			n.kill() // The cluster remembers what has happened.
			n.start()
			connectTo(t, n.address).expectPull("first", 20, 0, remoting.ResponsePullRetryImmediately, 10)

			const commits = remoting.PullFlagCommitOffset
			c := connectTo(t, n.address)
			c.expectPull("far", 50, commits, remoting.ResponsePullOffsetMoved, 10)
			c.expectOffset("far", "10")
			c.expectPull("push", 20, commits, remoting.ResponsePullOffsetMoved, 7)
			c.commit("push", 20)
			c.expectOffset("push", "7")
			c.expectPull("push", 7, commits, remoting.ResponseSuccess, 30)
			c.commit("push", 15)
			connectTo(t, n.address).commit("push", 20) // Another member shuts down.
			c.expectOffset("push", "15")
			c.commit("younger", 20)
			c.expectOffset("younger", "10")
			c.expectPull("lite", 20, 0, remoting.ResponsePullRetryImmediately, 10)

			checkLookups(t, n.address)

			n.run("", "cluster status", "rollback: marked")
			n.run("", "cluster end-rollback", "no longer marked")
			c.expectPull("after-the-end", 20, commits, remoting.ResponseSuccess, 30)
		})
	}
}

// announce sends the heartbeat of a process that has a lite pull consumer in each of some consumer groups.
func (c wireClient) announce(groups ...string) {
	var consumers []string
	for _, group := range groups {
		consumers = append(consumers, fmt.Sprintf(
			`{"groupName":%q,"consumeType":"CONSUME_ACTIVELY","messageModel":"CLUSTERING"}`, group))
	}
	body := `{"clientID":"app","consumerDataSet":[` + strings.Join(consumers, ",") + `]}`
	wire.Want(c.t, c.ask(remoting.RequestHeartBeat, []byte(body)), remoting.ResponseSuccess)
}

// seek sends the requests with which Java's client checks the offset of a seek.
func (c wireClient) seek() {
	c.ask(remoting.RequestGetMinOffset, nil, "topic", "t", "queueId", "0")
	c.ask(remoting.RequestGetMaxOffset, nil, "topic", "t", "queueId", "0")
}

func (c wireClient) commitOneWay(group string, offset int) {
	c.t.Helper()
	commit := wire.Request(remoting.RequestUpdateConsumerOffset, nil, "consumerGroup", group, "topic", "t",
		"queueId", "0", "commitOffset", fmt.Sprint(offset))
	if err := c.conn.SendOneWay(commit); err != nil {
		c.t.Fatal(err)
	}
}

// checkLookups expects that a lookup counts only for its own consumer group. The offsets 10 to 29 were used again.
func checkLookups(t *testing.T, address string) {
	const lite, commits = remoting.PullFlagLitePull, remoting.PullFlagCommitOffset
	c := connectTo(t, address)
	c.expectOffset("new", "")
	c.ask(remoting.RequestGetMaxOffset, nil, "topic", "t", "queueId", "0")
	c.expectPull("at-the-end", 30, commits, remoting.ResponsePullOffsetMoved, 10)
	c.expectPull("new", 30, commits, remoting.ResponsePullNotFound, 30)

	c = connectTo(t, address)
	c.announce("seeks")
	c.seek()
	c.commitOneWay("commits-beside", 20)
	c.expectOffset("commits-beside", "10")

	c = connectTo(t, address)
	c.announce("seeks")
	c.seek()
	c.expectPull("push-beside", 20, commits, remoting.ResponsePullOffsetMoved, 10)
	c.expectPull("seeks", 25, lite, remoting.ResponseSuccess, 30)

	c = connectTo(t, address)
	c.announce("seeks", "lite-beside")
	c.seek()
	c.expectPull("lite-beside", 20, lite, remoting.ResponsePullRetryImmediately, 10)

	c = connectTo(t, address)
	c.seek()
	c.expectPull("before-the-heartbeat", 20, lite, remoting.ResponsePullRetryImmediately, 10)
}

// A new message has the physical offset of a lost one, whose clients still end its transaction and send it back.
func TestRequestsForALostMessageSpareItsSuccessor(t *testing.T) {
	t.Parallel()
	n, place := newLoneNode(t), filepath.Join(t.TempDir(), "backup")
	n.start()
	n.run("", "topic create t --queues 1")
	n.run("", "cluster backup "+place)
	n.kill()
	n.restore(place, "--replace")
	n.start()
	c := connectTo(t, n.address)
	send := func(properties string, fields ...string) (phyOffset string) {
		properties = strings.NewReplacer("=", "\x01", ";", "\x02").Replace(properties)
		resp := c.ask(remoting.RequestSendMessage, []byte("new"), wire.SendFields("t", 0, properties, fields...)...)
		_, at, _ := record.ParseMessageID(wire.Want(t, resp, remoting.ResponseSuccess).GetString("msgId"))
		return fmt.Sprint(at)
	}
	half, plain := send("TRAN_MSG=true;PGROUP=pg;UNIQ_KEY=HALF", "sysFlag", "4"), send("UNIQ_KEY=PLAIN")
	end := func(id string, outcome int32) *remoting.Command {
		return c.ask(remoting.RequestEndTransaction, nil, "producerGroup", "pg", "commitLogOffset", half, "msgId", id,
			"tranStateTableOffset", "0", "commitOrRollback", fmt.Sprint(outcome), "fromTransactionCheck", "false")
	}
	sendBack := func(id string) *remoting.Command {
		return c.ask(remoting.RequestConsumerSendMsgBack, nil, "group", "g", "offset", plain, "delayLevel", "-1",
			"originMsgId", id)
	}
	wire.Want(t, end("LOST", remoting.TransactionRollback), remoting.ResponseNoPermission)
	wire.Want(t, end("HALF", remoting.TransactionCommit), remoting.ResponseSuccess)
	wire.Want(t, sendBack("LOST"), remoting.ResponseNoPermission)
	wire.Want(t, sendBack("PLAIN"), remoting.ResponseSuccess)
}

// A busy leader has nearly always some entry that is committed and not yet applied.
func TestConsumersAheadOfABusyLeaderAfterAnEarlierCopy(t *testing.T) {
	t.Parallel()
	n := newLoneNode(t)
	n.start()
	n.run("", "topic create t --queues 1")
	n.run("", "topic create busy --queues 1")
	n.run(numbered(0, 10, 0), "produce --topic t")
	n.kill()
	n.start()
	n.run(numbered(10, 30, 0), "produce --topic t")

	c, producer := connectTo(t, n.address), connectTo(t, n.address)
	sendWithoutWaiting := func() {
		for range 20 {
			send := wire.Request(remoting.RequestSendMessage, []byte("load"), wire.SendFields("busy", 0, "")...)
			if err := producer.conn.SendOneWay(send); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 200 {
		sendWithoutWaiting()
		c.expectPull(fmt.Sprint("ahead-", i), 50, 0, remoting.ResponsePullRetryImmediately, 10)
	}
	sendWithoutWaiting()
	c.commitOneWay("stopping", 50)
	c.expectOffset("stopping", "10")
}
