package processtest

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"
)

// prints runs a command whose standard output must be exactly some text.
func (s shell) prints(command, want string) {
	s.t.Helper()
	if got := s.run("", command); got != want {
		s.t.Errorf("%s prints %q, want %q", command, got, want)
	}
}

// TestLiteTopicsPage runs the page's commands at a follower, and kills the leader in the middle of the session.
func TestLiteTopicsPage(t *testing.T) {
	t.Parallel()
	c := &sharesCluster{groupsCluster: startGroups(t, []int{3})}
	leader := c.leader("a")
	follower := c.nodes[0]
	if follower == leader {
		follower = c.nodes[1]
	}
	page, err := os.ReadFile("../../../docs/operations/lite-topics.md")
	if err != nil {
		t.Fatal(err)
	}
	lines := regexp.MustCompile(`(?m)^(?:\w+ '?(.*?)'? \| )?raftmq (.*)$`).FindAllStringSubmatch(string(page), -1)
	wants := []string{
		"sessions", "agents created", "3 messages sent", "1 message sent", "^hello\n", "^book a flight\nto Lisbon\n",
		`SUBSCRIBERS\nbob .*\nalice `, `SUBSCRIBERS\nalice +a +0 +3 .* 3 +0 +- .*\n`, "1 without",
		"1 lite topic .* redelivered: 3", "2 lite topics .* skipped: 4;.*\nnothing was changed",
	}
	if len(lines) != len(wants) {
		t.Fatalf("the page has %d commands, want %d", len(lines), len(wants))
	}
	for i, line := range lines {
		c.reads(strings.ReplaceAll(line[1], `\n`, "\n"), line[2]+" --name-servers="+follower.addr(), wants[i])
		if strings.HasSuffix(line[2], "--max 1") {
			leader.kill()
		}
	}
}

func TestLiteCommandsReadAndReset(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.refused("x\n", "produce --topic P --lite-topic a", "needs a topic of type LITE")
	s.run("", "topic create P --message-type lite")
	s.run("", "group set G --lite-parent P")
	s.run("1\n2\n3\n", "produce --topic P --lite-topic a")
	s.run("4\n", "produce --topic P --lite-topic b")
	s.prints("consume P --lite-topic a --max 3", "1\n2\n3\n")
	s.prints("tail P --lite-topic a --last 2 --max 2", "2\n3\n")
	s.prints("consume P --lite-topic a --from last --timeout 1ms", "")
	s.prints("consume P --lite-topic a --group G --no-commit --max 2", "1\n2\n")
	s.prints("consume P --group G --max 2", "1\n2\n")
	s.prints("consume P --group G --max 2", "3\n4\n")
	s.run("", "group reset G --topic P --lite-topic a --shift-by -2", "redelivered: 2")
	s.prints("consume P --group G --max 1", "2\n")
	s.run("", "group reset G --topic P --to 1h", "2 lite topics", "redelivered: 3")
	s.run("", "topic describe P", "G 4")
	for command, want := range map[string]string{
		"group reset G --topic P --to 1":                   "its own offsets",
		"group reset G --topic P --to last --queue 0":      "--queue does not apply",
		"group reset G --topic P --to last --lite-topic c": "has no lite topic c",
		"group reset G --topic P --to last --lite-topic=":  "allowed: ",
		"consume P --lite-topic a --group other":           "is not bound",
		"consume P --group G --from last":                  "does not apply",
		"tail missing --lite-topic a":                      "does not exist",
		"topic lite P --after x":                           "earlier page",
	} {
		s.refused("", command, want)
	}
	s.run("", "group set G --consume-enable=false")
	s.refused("", "consume P --group G", "G")
	s.run("", "topic purge P --json", `"group": "G"`)
	s.run("", "topic lite P --json", `"total": 0`)
}

func TestLiteSettingsWithoutEffectAreNotSilent(t *testing.T) {
	t.Parallel()
	s := newShell(t, "--bucket", t.TempDir())
	s.run("", "topic create P --message-type lite")
	s.run("", "config set tiered-storage true", "does not serve the lite topics of P")
	for name, give := range s.entrances() {
		for i, c := range []struct {
			kind, key, json, value, says string
			accepted                     bool
		}{
			{"group", "lite-wildcard", "liteWildcard", "true", "no effect without lite-parent", true},
			{"topic", "lite-expiration", "liteExpiration", "1h", "no effect until its type is LITE", true},
			{"group", "lite-parent", "liteParent", name, "is a topic of type LITE", true},
			{"topic", "message-type", "messageType", "LITE", "Tiered storage does not serve", true},
			{"topic", "keep-unread", "keepUnread", "true", "also with tiered storage", false},
			{"topic", "retention", "retention", "30d", "also with tiered storage", false},
			{"topic", "message-type", "messageType", "FIFO", "bound to it never get them", true},
			{"topic", "retention", "retention", "30d", "", true},
			{"topic", "message-type", "messageType", "LITE", "cannot have a retention above", false},
		} {
			said, accepted := give(c.kind, name, i < 2, c.key, c.json, c.value)
			if accepted != c.accepted || !strings.Contains(said, c.says) {
				t.Errorf("%s %+v: %s", name, c, said)
			}
		}
	}
}

func TestLiteCommandsInTwoGroups(t *testing.T) {
	c := startShares(t, 2)
	c.does("topic create P --on a --queues 1 --message-type lite")
	c.does("group set G --lite-parent P --lite-exclusive")
	c.group("b")[0].ask(remoting.RequestUpdateAndCreateSubscriptionGroup,
		[]byte(`{"groupName":"G","attributes":{"-lite.bind.topic":""}}`))
	c.reads("old\n", "produce --topic P --lite-topic c")
	c.refuses("topic set P --on a,b", "is of type LITE")
	for _, queues := range []string{"2", "1"} {
		if said, err := c.try("", "topic set P --queues "+queues); err != nil || strings.Contains(said, "overtake") {
			t.Errorf("other queues in a single share: %s", said)
		}
	}
	reset := c.group("a")[0].ask(remoting.RequestInvokeBrokerToResetOffset, nil, "topic", "P", "group", "G",
		"timestamp", "-1", "isForce", "true")
	c.check("mqadmin's reset", reset.Remark, []string{"lite topics"})

	ctx, a := c.admin()
	m, err := a.PlanMove(ctx, "P", []string{"a", "b"}, adminclient.MoveOptions{Pause: true})
	if err == nil {
		err = m.Begin(ctx)
	}
	if err != nil {
		t.Fatal(err)
	}
	c.waitsFor(m, "unconsumed messages: 1 of group G")
	c.does("consume P --group G --max 1", "^old\n")
	c.pass(2 * command.ClosingTime)
	c.waitsFor(m, "")
	if err := m.Finish(ctx); err != nil {
		t.Fatal(err)
	}
	c.check("the move", m.LiteNote(), []string{"interleaved.*topic purge P"})
	c.refuses("topic set P --queues 3 --yes", "raftmq topic set P --queues 3 --pause")

	for i, name := range []string{"c", "d", "e"} { // Their hashes are 99, 100 and 101.
		c.reads(strings.Repeat("new\n", i+1), "produce --topic P --lite-topic "+name)
	}
	c.does("consume P --lite-topic c --max 2", "^old\nnew\n")
	c.does("topic lite P --max 1", `\nc +a .*\nc +b .*\n2 of 4 .* --after 1:c`)
	c.does("topic lite P --after 1:c", `MESSAGE\nd +a .*\ne +b .*\n$`)
	c.does("topic lite P --group G --by-lag --max 2", `\ne +b .*\nd +a .*\n2 of 4 .* --after 2:d`)
	c.does("topic lite P --group G --by-lag --after 2:d", `SUBSCRIBERS\nc +b .*\nc +a .*\n$`)
	c.refuses("group reset G --topic P --lite-topic c --to 0", "--broker-group")
	c.refuses("topic delete P --on b", "4 of group G")
	c.does("group reset G --topic P --to last", "skipped: 6;")
	c.does("group reset G --topic P --lite-topic c --to first --dry-run", "interleaved")
	said, err := c.try("", "group reset G --topic P --lite-topic d --to first --dry-run")
	if err != nil || strings.Contains(said, "moved") {
		t.Errorf("the reset of a name that has one share: %s", said)
	}
	m, err = a.PlanMove(ctx, "P", nil, adminclient.MoveOptions{Pause: true, ReadQueues: 3, WriteQueues: 3})
	if err != nil || !m.Changes() {
		t.Fatalf("other queues with a pause: %v", err)
	}

	c.group("b")[0].kill()
	c.reads("stays\n", "produce --topic P --lite-topic d")
	c.does("consume P --lite-topic c --max 1", "^old\n", "a share cannot be read")
	if said, err := c.try("strays\n", "produce --topic P --lite-topic e --timeout=3s"); err == nil {
		t.Errorf("a name has left its broker group: %s", said)
	}
}

func TestLiteCommandsWithAccessControl(t *testing.T) {
	t.Parallel()
	secured := startSecuredGroups(t)
	c := &sharesCluster{groupsCluster: secured.groupsCluster}
	as := func(file string) string { return " --credentials=" + filepath.Join(secured.dir, file+".yml") }
	c.comesTo("topic create P --on all --message-type lite"+as("s/tools"), "on a, ?b")
	c.does("group set G --lite-parent P" + as("s/tools"))
	secured.user("stranger", "acl set --group H --allow all")
	secured.user("sender", "acl set --topic P --allow pub")
	secured.user("viewer", "acl set --topic P --allow get", "acl set --group G --allow get")
	secured.user("reader", "acl set --topic P --allow sub", "acl set --group G --allow sub")
	c.comesTo("topic lite P --group G"+as("reader"), "SUBSCRIBERS")
	c.reads("1\n2\n", "produce --topic P --lite-topic a"+as("sender"))
	c.does("group set H --retry-max-times 3" + as("stranger"))
	c.refuses("group set H --lite-parent P"+as("stranger"), "may not")
	c.refuses("topic lite P"+as("sender"), "may not")
	c.refuses("tail P --lite-topic a"+as("sender"), "may not")
	c.refuses("topic lite P --group other"+as("reader"), "may not")
	c.refuses("consume P --group G --max 1"+as("viewer"), "may not")
	c.does("consume P --group G --max 1"+as("reader"), "^1\n")
	c.does("group reset G --topic P --to last --dry-run"+as("viewer"), "skipped: 1;")
	c.refuses("group reset G --topic P --to last"+as("reader"), "may not")
	c.does("group reset G --topic P --to last"+as("s/tools"), "skipped: 1;")
	eventually(t, c.nodes[0].stderr.String, "audit: change requested: request=RESET_LITE_TOPICS")
}

func (a apiTour) liteTopics() {
	a.ok(`POST /v1/topics {"topic":"sessions","messageType":"LITE"}`)
	a.ok(`POST /v1/groups/agents {"liteParent":"sessions"}`)
	for _, name := range []string{"alice", "bob"} {
		a.ok(`POST /v1/messages {"topic":"sessions","body":"hi","properties":{"__LITE_TOPIC":"` + name + `"}}`)
	}
	a.await("GET /v1/topics/sessions/lite-topics?group=agents&sort=lag&limit=1", `"next":"1:alice"`)
	a.expect(404, "GET /v1/topics/sessions/lite-topics?liteTopic=carol")
	a.expect(404, "GET /v1/topics/missing/lite-topics")
	a.expect(409, "GET /v1/topics/orders/lite-topics")
	a.expect(409, "GET /v1/groups/agents/reset?topic=sessions&to=first")
	a.expect(400, `POST /v1/groups/agents/lite-reset {"topic":"sessions","liteTopic":"","to":"last"}`)
	a.await(`POST /v1/groups/agents/lite-reset {"topic":"sessions","liteTopic":"bob","to":"1"}`, `"skipped":1`)
	a.await(`POST /v1/groups/agents/lite-reset {"topic":"sessions","liteTopic":"alice","to":1}`, `"skipped":1`)
	a.ok("GET /v1/groups/agents")
}
