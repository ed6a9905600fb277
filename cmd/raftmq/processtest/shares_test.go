package processtest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"raftmq/cmd/raftmq/app"
	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

const (
	codeOK        = remoting.ResponseSuccess
	codeForbidden = remoting.ResponseNoPermission
)

// TestTopicCommandsInTwoGroups checks All-Or-Aloud for the commands about topics, consumer groups and messages.
func TestTopicCommandsInTwoGroups(t *testing.T) {
	c := startShares(t, 2)
	c.placesTopics()
	c.addsUp()
	c.joinsMembers()
	c.appliesPlacement()
	c.restores()
	c.sharesQuotas()

	c.group("a")[0].kill() // The home group is down.
	atB := " " + c.at("b")
	c.does("topic create late --on b"+atB, "on b")
	c.does("topic set second --queues 9"+atB, "9 queues")
	c.reads("x\n", "produce --topic second"+atB)
	c.does("topic describe second"+atB, "second on b")
	c.does("message find --topic second --key none" + atB)
	c.does("timer list --topic second"+atB, "in all topics on b")
	c.does("transaction list --topic second" + atB)
	c.does("topic purge second"+atB, "purged of")
	c.does("topic delete late" + atB)
	ctx := t.Context()
	done := make(chan bool)
	lines := []string{"topic list", "group list", "group describe g", "group set new --retry-max-times 1", "dlq list",
		"topic describe both", "topic set both --perm r", "topic delete both", "topic purge both", "quota list", "export"}
	for _, line := range lines {
		go func() {
			defer func() { done <- true }()
			// A busy machine may need longer for the group that is up.
			for timeout := time.Second; ctx.Err() == nil; timeout *= 2 {
				said, err := c.try("", fmt.Sprint(line, atB, " --timeout=", timeout))
				if err == nil || timeout > time.Minute {
					t.Errorf("raftmq %s, without broker group a: %v\n%s", line, err, said)
				} else if !strings.Contains(said, "broker group a") {
					continue
				}
				return
			}
		}()
	}
	for range lines {
		<-done
	}
	c.group("a")[0].start(t)
	c.awaitGroup("a")
	c.routeIs("both", "a=6 b=6")
	c.refuses("group describe new", "does not exist")
	c.differs()
}

func (c *sharesCluster) placesTopics() {
	c.does("topic create first", "on a\n")
	c.does("topic create second", "on b\n")
	c.does("topic create first --queues 12", "12 queues, rw, on a\n")
	c.does("topic create both --on all --queues 2 --json", `"on": "a,b"`)
	c.refuses("topic create other --on c", `no broker group "c"; allowed: a, b, or all`)
	c.does("topic create sorted --order --queues 3", "on b\n")
	c.routeIs("sorted", "b=6 b:3")
	c.does("topic delete sorted")
	c.does("topic create sorted --order --queues 2 --on b,a")
	c.routeIs("sorted", "a=6 b=6 a:2;b:2")
	c.does("topic set sorted --queues 3")
	c.routeIs("sorted", "a=6 b=6 a:3;b:3")
	c.does("topic delete sorted")
	c.does("topic create sorted --on b")
	c.routeIs("sorted", "b=6")

	// One-Window
	c.refuses("topic set both --dedup-window 1m", "only one broker group")
	c.refuses("topic create once --on all --dedup-window 1m", "only one broker group")
	c.does("topic create once --on b --dedup-window 1m")
	for _, change := range [][]string{{"topic", "once"}, {"topic", "both", "attributes", "+dedup.window=1m"}} {
		answer := c.leader("a").ask(remoting.RequestUpdateAndCreateTopic, nil, append(change, "defaultTopic", "TBW102",
			"readQueueNums", "2", "writeQueueNums", "2", "perm", "6", "topicFilterType", "SINGLE_TAG", "order", "false")...)
		if !strings.Contains(answer.Remark, "only one broker group") {
			c.t.Errorf("the leader answers %v with %d %s", change, answer.Code, answer.Remark)
		}
	}
}

func (c *sharesCluster) addsUp() {
	var ids []string
	for _, group := range []string{"a", "b"} { // Both are the first message of their logs.
		ids = append(ids, c.send(group, "both", "KEYS\x01k\x02UNIQ_KEY\x01u"+group, codeOK).GetString("msgId"))
	}
	c.does("message get --json "+ids[1], `"in b"`, `"broker": "b"`)
	c.does("message get --json "+ids[0], `"in a"`)
	c.comesTo("message find --topic both --key k --json", `(?s)in a.*in b|in b.*in a`)
	c.does("group set g --retry-max-times 5")
	c.does("group reset g --topic both --to first")
	c.begins("a", "g", "first", 0)
	c.begins("b", "g", "second", 0)
	c.does("group list --json", `"topics": 3`, `"lag": 2`)
	c.does("group describe g --json", `"lag": 2`, `"retryMaxTimes": 5`)

	ctx, a := c.admin()
	plan, err := a.Offsets().PlanOffsets(ctx, "g", "both", []adminclient.ResetQueue{{Broker: "b", To: 1}}, false)
	if err != nil || a.Offsets().ApplyReset(ctx, plan) != nil {
		c.t.Fatal(plan, err)
	}
	c.does("message trace --json "+ids[0], `"state": "waiting"`)
	c.does("message trace --json "+ids[1], `"state": "skipped"`)
	c.send("b", "both", "", codeOK)
	c.does("topic purge both --dry-run", "would lose 3 messages", "Group g would lose 2 unconsumed")
	c.does("topic purge second")

	for i, group := range []string{"a", "b"} {
		if answer := c.leader(group).ask(remoting.RequestConsumerSendMsgBack, nil, "group", "g", "offset", "0",
			"delayLevel", "-1", "originMsgId", ids[i], "originTopic", "both"); answer.Code != codeOK {
			c.t.Fatal(answer.Remark)
		}
	}
	c.comesTo("dlq show g --json", `(?s)in a.*in b|in b.*in a`)
	c.does("dlq show g", "a/0", "b/0")
	c.refuses("dlq discard g --offset 0", "several broker groups", "--broker-group")
	c.does("dlq resend g --offset 0 --broker-group b --dry-run", "1 ")
	c.does("dlq resend g", "2 ")
	c.refuses("group reset g --topic both --queue 0 --shift-by 1", "several broker groups", "--broker-group")
	c.does("group reset g --topic both --queue 0 --shift-by 1 --broker-group a", `CHANGE\n.* a/0 .*\nreset`)

	handle := c.send("b", "both", "TIMER_DELAY_SEC\x013600\x02UNIQ_KEY\x01later", codeOK).GetString("recallHandle")
	c.does("timer recall --topic both "+handle, "later")
	half := c.send("b", "both", "TRAN_MSG\x01true\x02PGROUP\x01p\x02UNIQ_KEY\x01half", codeOK).GetString("msgId")
	c.comesTo("transaction list --json --topic both", `(?s)"half".*"open": 1`)
	c.does("transaction commit --topic both " + half)
	c.does("group mode g --topic second pop")
	c.does("group mode g --topic second", "(?i)pop")
}

// joinsMembers has one consumer in both broker groups, and one in each alone.
func (c *sharesCluster) joinsMembers() {
	for _, member := range [][2]string{{"a", "both"}, {"b", "both"}, {"a", "in-a"}, {"b", "in-b"}} {
		defer c.beats(member[0], member[1], remoting.ConsumerData{
			GroupName:           "online",
			MessageModel:        "CLUSTERING",
			SubscriptionDataSet: []remoting.SubscriptionData{{Topic: "both", SubString: "*"}},
		}).Close()
	}
	c.comesTo("group list --json", `"online",\s+"members": 3`)
	c.comesTo("group describe online", "3 consumers")
}

func (c *sharesCluster) appliesPlacement() {
	file := c.does("export", `second:\n +queues: 8\n +"on": \[b\]`, `"on": \[a, b\]`, `modes: \{second: pop\}`)
	c.reads(file, "apply -", "0 created, 0 changed")
	c.putShare("b", "both", 3) // as after a command that has ended halfway
	c.leader("b").ask(remoting.RequestUpdateAndCreateSubscriptionGroup, []byte(`{"groupName":"g"}`))
	c.differs("topic both has other settings in broker group b", "consumer group g has other settings in broker group b")
	c.reads(file, "apply -", "0 created, 2 changed")
	c.differs()

	file = "topics:\n  first: {queues: 12, on: all}\n  both: {queues: 2}\n  filed: {on: [b], order: true, queues: 1}\n"
	c.reads(file, "apply -", "first: on a -> a,b", "1 created, 1 changed, 0 deleted, 1 unchanged")
	c.routeIs("first", "a=6 b=6")
	c.routeIs("filed", "b=6 b:1")
	c.send("b", "filed", "", codeOK)
	for text, want := range map[string]string{"on: [a], order: true": "--pause", "on: [x]": `no broker group "x"`} {
		said, err := c.try("topics:\n  filed: {"+text+"}\n", "apply -")
		if err == nil || !strings.Contains(said, want) {
			c.t.Errorf("apply with %s: %s", text, said)
		}
	}
}

func (c *sharesCluster) restores() {
	c.does("topic create lost --on all --queues 1")
	c.send("a", "lost", "", codeOK)
	c.send("b", "lost", "", codeOK)
	place := c.t.TempDir() + "/backup"
	c.does("cluster backup " + place)
	c.does("topic delete lost")
	c.does("topic restore --json lost "+place, `"copied": 2`)
	c.does("topic describe lost", `a/0 +1 +2`, `b/0 +1 +2`)
	c.does("topic restore --dry-run --json lost "+place, `"copied": 0`, `"present": 2`)
}

func (c *sharesCluster) sharesQuotas() {
	c.does("topic create q1 --on all --queues 2")
	c.does("topic create q2 --on b --queues 2")
	c.does("quota set q* --max-queues 7")
	c.comesTo("quota list", "6 of 7")
	c.refuses("topic create q3 --on a --queues 2", "quota q\\* is used up")
	c.refuses("topic create q3 --on all --queues 1", "quota q\\* is used up")
	c.routeIs("q3", "")
	c.does("quota set q1 --max-stored 1600")
	c.does("quota set q2 --max-stored 2000")
	c.await(func() string { // A list makes each leader measure.
		said, _ := c.try("", "quota list "+c.at("b"))
		if answer := c.leader("b").ask(api.ListQuotas.Code, []byte("{}")); !strings.Contains(string(answer.Body),
			`"q2"`) {
			return "b lacks the quotas: " + said
		}
		return ""
	})
	large := "KEYS\x01" + strings.Repeat("k", 600)
	c.send("a", "q1", large, codeOK)
	c.send("b", "q1", large, codeOK)
	c.await(func() string {
		for _, n := range c.nodes {
			s := nodeStatusOf(n.addr())
			if s == nil || !slices.ContainsFunc(s.Quotas, func(q api.QuotaUse) bool { return q.Name == "q1" }) {
				return n.id + " does not see that the sum of q1 is near its limit"
			}
		}
		return ""
	})
	c.send("b", "q1", large, codeForbidden)
	c.send("b", "q2", large, codeOK)
	c.send("b", "q2", large, codeOK)
	c.send("b", "q2", large, codeForbidden)
	c.comesTo("quota list", `q1 +1\.4 KiB of 1\.6 KiB .* refusing`)

	// An empty topic in another broker group takes nothing from its sibling.
	c.does("topic create team_x --on a")
	c.does("topic create team_y --on b")
	c.does("quota set team_* --max-stored 2000")
	c.send("a", "team_x", large, codeOK)
	c.send("a", "team_x", large, codeOK)
	c.send("a", "team_x", large, codeForbidden)
}

// TestSharesOpenAndClose moves topics between groups, with commands that end halfway and a restart in between.
func TestSharesOpenAndClose(t *testing.T) {
	c := startShares(t, 2)
	c.does("topic create t --on b --queues 2 --retention 24h")
	c.send("b", "t", "", codeOK)
	c.send("b", "t", "TIMER_DELAY_SEC\x01600\x02UNIQ_KEY\x01timer", codeOK)
	c.send("b", "t", "DELAY\x0114", codeOK)
	c.send("b", "t", "TRAN_MSG\x01true\x02PGROUP\x01p\x02UNIQ_KEY\x01half", codeOK)
	c.leader("b").ask(remoting.RequestUpdateAndCreateSubscriptionGroup,
		[]byte(`{"groupName":"away","retryMaxTimes":2}`))
	c.does("group reset away --topic t --to first")
	c.does("group mode away --topic t pop")

	ctx, a := c.admin()
	m, err := a.PlanMove(ctx, "t", []string{"a"}, adminclient.MoveOptions{})
	if err != nil || m.Begin(ctx) != nil { // The command is killed here.
		t.Fatal(err)
	}
	c.routeIs("t", "a=4 b=6")
	c.send("a", "t", "", codeForbidden)
	if answer := c.leader("a").ask(remoting.RequestQueryConsumerOffset, nil, "consumerGroup", "away", "topic", "t",
		"queueId", "1", "setZeroIfNotFound", "false"); answer.GetString("offset") != "0" {
		t.Errorf("the group has no first offset in the new share: %d %s", answer.Code, answer.Remark)
	}
	c.does("topic set t --on a", "on a\nHashed keys", "raftmq topic delete t --on b")
	c.routeIs("t", "a=6 b=4")
	c.differs() // The retention, the group and its mode have come along.

	// The end of the closing survives a restart. The clock goes back, so that a slow machine does not reach it.
	b := c.group("b")[0]
	c.pass(-time.Hour)
	b.kill()
	b.start(t)
	c.awaitGroup("b")
	c.send("b", "t", "", codeOK)
	c.refuses("topic delete t --on b", "it takes sends", "2 of group away", "timer messages that wait: 1",
		"delayed messages and retries that wait: 1", "transactions that have not ended: 1", "--yes")
	c.pass(time.Hour + command.ClosingTime)
	c.send("b", "t", "", codeForbidden)
	c.does("topic set t --queues 3")
	c.does("topic list", `t +b +3 +3 +closed`)

	c.refuses("cluster retire a", "home group")
	c.refuses("cluster retire x", "no broker group")
	c.refuses("cluster retire b", "topics: t\n", "timer messages that wait: 1")
	c.refuses("topic create new --on b", "being retired")
	c.refuses("topic set t --on a,b", "being retired")
	c.does("topic create new", "on a\n")
	if answer := b.ask(remoting.RequestUpdateAndCreateTopic, nil, "topic", "new", "defaultTopic", "TBW102",
		"readQueueNums", "2", "writeQueueNums", "2", "perm", "6", "topicFilterType", "SINGLE_TAG",
		"order", "false"); !strings.Contains(answer.Remark, "being retired") {
		t.Errorf("a group that is being retired answers a new share with %d %s", answer.Code, answer.Remark)
	}
	c.does("cluster retire b --undo", "is open")
	c.pausesAndResumes()

	// The timer message arrives in the closed share.
	c.pass(time.Hour)
	c.comesTo("topic delete t --on b", `in use:\n  unconsumed messages and retries: [34] of group away\n  [dt][er]`)
	if answer := b.ask(remoting.RequestConsumerSendMsgBack, nil, "group", "away", "offset", "0", "delayLevel", "-1",
		"originMsgId", "x", "originTopic", "t"); answer.Code != codeOK {
		t.Fatal(answer.Remark)
	}
	c.does("topic delete t --on b --yes", "deleted")
	c.does("topic delete t --on b", "there is no share")
	c.routeIs("t", "a=6")
	c.refuses("cluster retire b", "dead letters: 1 of group away")
	c.send("b", "%RETRY%away", "", codeForbidden)
	b.kill()
	c.does("cluster retire b --force", "is retired")
	c.does("cluster retire b", "is retired")
	c.comesTo("topic list --all", `TBW102 +a`)
}

// pausesAndResumes moves an ordered topic with a window, and leaves it in group a.
func (c *sharesCluster) pausesAndResumes() {
	c.does("topic create o --on b --queues 1 --order --dedup-window 1h")
	c.send("b", "o", "", codeOK)
	c.does("group set slow")
	c.does("group reset slow --topic o --to first")
	c.refuses("topic set o --on a --perm r", "is ordered", "raftmq topic set o --on a --pause")
	c.routeIs("o", "b=6 b:1")
	c.refuses("topic set o --on a,b --pause", "only one broker group")
	ctx, a := c.admin()
	m, err := a.PlanMove(ctx, "o", []string{"a"}, adminclient.MoveOptions{Pause: true})
	if err != nil || m.Begin(ctx) != nil {
		c.t.Fatal(err)
	}
	waits := func(want string) {
		c.t.Helper()
		if what, err := m.Waiting(ctx); err != nil || what != want {
			c.t.Errorf("the pause waits for %q (%v), want %q", what, err, want)
		}
	}
	c.send("b", "o", "", codeForbidden)
	c.send("a", "o", "", codeForbidden)
	c.differs("topic o is paused")
	c.refuses("topic set o --on b", "is paused")
	c.does("topic set o --on b --yes") // The operator does not want to wait.
	c.routeIs("o", "a=4 b=6 b:1")
	m, err = a.PlanMove(ctx, "o", []string{"a"}, adminclient.MoveOptions{Pause: true})
	if err != nil || m.Begin(ctx) != nil {
		c.t.Fatal(err)
	}
	waits("unconsumed messages: 1 of group slow")
	c.does("group reset slow --topic o --to last")
	waits("the dedup window of 1h to pass")
	c.does("topic set o --dedup-window 0")

	// The command is killed when it has opened one of two shares. Producers must not hash over that one alone.
	change := api.ShareChange{}
	change.Topic.TopicName = "o"
	body, _ := json.Marshal(change)
	if answer := c.leader("a").ask(api.ChangeShare.Code, body); answer.Code != codeOK {
		c.t.Fatal(answer.Remark)
	}
	c.routeIs("o", "a=4 b=4 a:1")
	m, err = a.PlanMove(ctx, "o", []string{"a"}, adminclient.MoveOptions{Pause: true})
	if err != nil || m.Begin(ctx) != nil {
		c.t.Fatal(err)
	}
	c.pass(-time.Hour)
	waits("producers to drop their routes, which takes 35s")
	c.pass(time.Hour + command.ClosingTime)
	waits("")
	if err := m.Finish(ctx); err != nil {
		c.t.Fatal(err)
	}
	c.routeIs("o", "a=6 b=4 a:1")
	c.send("a", "o", "", codeOK)
	c.send("b", "o", "", codeForbidden)
	c.does("topic delete o --on b")
}

// TestShareMovesUnderClients moves a topic away under gRPC clients, produce and consume, with access control.
func TestShareMovesUnderClients(t *testing.T) {
	t.Parallel()
	secured := startSecuredGroups(t)
	c := &sharesCluster{groupsCluster: secured.groupsCluster}
	root, asApp := " --credentials="+secured.dir+"/s/tools.yml", " --credentials="+secured.dir+"/app.yml"
	c.comesTo("topic create up --on b"+root, "on b")
	keys := secured.user("app", "acl set --topic T --allow all", "acl set --group * --allow all",
		"acl set --topic half --allow create,get")
	c.does("topic create T --on b --queues 1"+asApp, "on b")
	c.refuses("topic set T --on a"+asApp, "administrator")
	c.comesTo("topic create half --on a --message-type fifo"+asApp, "on a") // as a command that ends halfway
	c.does("topic create half --on all --message-type fifo"+asApp, "on a,b")
	c.refuses("topic create half --on b"+asApp, "administrator")
	c.refuses("cluster retire b"+asApp, "administrator")

	user := dialGRPC(t, c.nodes[0], "one", keys)
	send := func(body string, want pb.Code) {
		t.Helper()
		if resp, err := user.send(body, pb.MessageType_NORMAL); resp.GetStatus().GetCode() != want {
			t.Fatal(body, resp, err)
		}
	}
	receive := func(want string) { // On a busy machine, produce may have stored a line twice.
		t.Helper()
		for got := ""; got != want; {
			m, code := user.receive("popper", "T")
			if got = string(m.GetBody()); m == nil {
				t.Fatalf("received nothing (%v), want %s", code, want)
			}
			_, _ = user.AckMessage(user.ctx, &pb.AckMessageRequest{
				Group:   &pb.Resource{Name: "popper"},
				Topic:   topicT,
				Entries: []*pb.AckMessageEntry{{ReceiptHandle: m.SystemProperties.GetReceiptHandle()}},
			})
		}
	}
	running, stop := context.WithCancel(t.Context())
	var commands sync.WaitGroup
	defer commands.Wait()
	defer stop()
	start := func(line string, in io.Reader, out io.Writer) {
		cmd := app.NewRoot()
		cmd.SetArgs(strings.Fields(line + asApp + " --timeout=5m " + c.at("a")))
		cmd.SetIn(in)
		cmd.SetOut(out)
		cmd.SetErr(io.Discard)
		commands.Go(func() {
			if err := cmd.ExecuteContext(running); err != nil && running.Err() == nil {
				t.Errorf("%s: %v", line, err)
			}
		})
	}
	lines, write := io.Pipe()
	defer write.Close()
	printed, err := os.Create(t.TempDir() + "/printed")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = printed.Close() })
	start("produce --topic T", lines, io.Discard)
	start("consume --topic T --group printer", nil, printed)
	fmt.Fprintln(write, "one")
	receive("one")
	c.comesTo("group describe printer --json"+asApp, `"consumerOffset": [1-9]`)

	ctx, a := c.admin()
	ctx = client.With(ctx, client.Options{Credentials: secured.credentials("s/tools")})
	m, err := a.PlanMove(ctx, "T", []string{"a"}, adminclient.MoveOptions{Pause: true})
	if err != nil || m.Begin(ctx) != nil {
		t.Fatal(err)
	}
	send("none", pb.Code_FORBIDDEN)
	route, err := user.QueryRoute(user.ctx, &pb.QueryRouteRequest{Topic: topicT, Endpoints: &pb.Endpoints{
		Scheme:    pb.AddressScheme_IPv4,
		Addresses: []*pb.Address{{Host: "127.0.0.1", Port: int32(c.nodes[0].port)}},
	}})
	if err != nil || len(route.MessageQueues) == 0 || route.MessageQueues[0].Permission != pb.Permission_READ_WRITE {
		t.Errorf("a gRPC producer would not send after the pause: %v %v", route, err)
	}
	c.await(func() string {
		what, err := m.Waiting(ctx)
		if time.Sleep(100 * time.Millisecond); err != nil {
			t.Fatal(err)
		} else if strings.Contains(what, "popper") {
			receive("one")
		}
		return what
	})
	if err := m.Finish(ctx); err != nil {
		t.Fatal(err)
	}
	send("two", pb.Code_OK)
	c.does("group describe popper --json"+asApp, `"lag": 1`)
	receive("two")
	c.does("topic delete T --on b" + root)
	fmt.Fprintln(write, "three")
	c.await(func() string {
		if text, _ := os.ReadFile(printed.Name()); !strings.Contains(string(text), "one\ntwo\nthree\n") {
			return fmt.Sprintf("consume has printed %q", text)
		}
		return ""
	})
}

// TestRestoreOfAMovedTopic restores a FIFO topic that went from a to b and back, before and after b is retired.
func TestRestoreOfAMovedTopic(t *testing.T) {
	c := startShares(t, 2, "--mapped-file-size-commit-log=256KiB", "--clean-resource-interval=200ms")
	place := t.TempDir() + "/backup"
	restores := func(into, shares string) {
		t.Helper()
		line := "topic restore moved " + place + " --into " + into
		c.does(line, "(?m)^3 messages copied")
		c.routeIs(into, shares)
		c.does("consume --group readers --from first --max 3 --topic "+into, "in a\nin b\nin a\n")
		c.does(line+" --dry-run", "(?m)^0 messages")
	}
	c.does("topic create moved --on a --queues 1 --message-type fifo")
	ctx, a := c.admin()
	for _, group := range []string{"a", "b", "a"} {
		m, err := a.PlanMove(ctx, "moved", []string{group}, adminclient.MoveOptions{Pause: true})
		if err != nil || m.Begin(ctx) != nil || m.Finish(ctx) != nil {
			t.Fatal("the move to", group, "has failed:", err)
		}
		c.pass(time.Minute)
		c.send(group, "moved", "__SHARDINGKEY\x01k\x02", codeOK)
	}
	c.does("cluster backup " + place)
	restores("copy", "a=6")
	c.does("topic create spread --on all --queues 1")
	restores("spread", "a=6 b=6")

	// From now on a has the copy of an original in b, which must not count twice.
	c.does("topic delete moved")
	c.does("cluster backup " + place)
	c.does("topic restore moved "+place, "(?m)^3 messages copied")

	c.does("cluster retire b --force")
	c.nodes = c.group("a")
	c.does("cluster backup " + place)
	restores("later", "a=6")

	// Nobody prunes the backup of b, so its messages must not come back by themselves when those of a have expired.
	c.pass(time.Minute)
	c.reads(numbered(0, 60, 6000), "produce --topic later")
	c.does("cluster backup " + place)
	c.pass(100 * time.Hour)
	c.reads("keeps the last segment\n", "produce --topic later")
	c.nodes[0].kill() // Only a time without a running node makes messages older: a step of the clock does not.
	c.nodes[0].start(t)
	c.awaitGroup("a")
	c.leader("a").ask(remoting.RequestDeleteExpiredCommitLog, nil)
	testkit.Eventually(t, "the first segment has expired", func() bool {
		s := nodeStatusOf(c.leader("a").addr())
		return s != nil && s.LogMin > 0
	})
	c.does("cluster backup " + place)
	line := "topic restore moved " + place + " --into old --dry-run"
	c.does(line, "b was retired.*only with --from", "(?m)^0 messages")
	c.does(line+" --from 1h", "(?m)^3 messages")
}
