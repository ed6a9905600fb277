package processtest

import (
	"encoding/json"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/adminclient"
)

func TestNobodyGetsExpiredOrPurgedMessages(t *testing.T) {
	t.Parallel()
	s := newShell(t, "--clean-resource-interval", "200ms")
	s.refused("", "topic create logs --retention 4d", `--retention "4d": all topics share one log, so no retention can be above file-reserved-time (3d); to raise that limit, run raftmq config set file-reserved-time=4d`)
	s.refused("", "topic create logs --retention 5", "write 5s, 5m, 5h or 5d")
	s.refused("", "topic create %RETRY%g --retention 1h", "expire with their messages")
	s.refused("", "topic purge TBW102", "belongs to the broker")
	s.refused("", "topic purge missing", "does not exist")
	s.run("", "topic create logs --retention 1h", "retention 1h", "frees no disk")
	s.run("", "topic describe logs", "retention 1h")
	for topic, hide := range map[string]func(){
		"purged": func() {
			s.run("", "topic purge purged --dry-run", "would lose 3 messages", "would lose 2 unconsumed")
			s.run("", "topic purge purged --json", `"messages": 3`, `"group": "purged"`)
			s.run("", "topic purge purged", "purged of 0 messages")
		},
		"expired": func() {
			s.run("", "topic set expired --retention 1s")
			testkit.Eventually(t, "the messages expire", func() bool {
				return strings.Contains(s.run("", "topic describe expired"), "\n0 messages")
			})
			s.run("", "topic set expired --retention off", "no retention")
		},
	} {
		s.run("", "topic create "+topic+" --queues 1")
		s.run("a\nb\nc\n", "produce --key k --topic "+topic)
		consume := "consume --from first --max 1 --topic " + topic + " --group "
		var first adminclient.Message
		if err := json.Unmarshal([]byte(s.run("", consume+topic+" --json")), &first); err != nil {
			t.Fatal(err)
		}
		s.run("", "message get "+first.ID, topic)
		hide()
		s.run("new\n", "produce --key k --topic "+topic)
		for _, id := range []string{first.ID, first.UniqueKey()} {
			s.refused("", "message get "+id, "no such message")
			s.refused("", "message trace "+id, "no such message")
		}
		find := "message find --json --key k --topic " + topic
		eventually(t, s.output(find), `"body": "new"`) // The key index follows a send by a moment.
		if found := s.run("", find); strings.Count(found,
			`"body"`) != 1 {
			t.Errorf("by key: %s", found)
		}
		s.run("", "group describe --json "+topic, `"lost": 2`)
		s.run("", "group describe "+topic, "deleted unread (expired)")
		for _, group := range []string{topic, topic + "-new"} {
			if got := s.run("", consume+group); got != "new\n" {
				t.Errorf("group %s gets %q", group, got)
			}
		}
	}
}
