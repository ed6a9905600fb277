package tool

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
)

func TestListOfUnfinishedMessages(t *testing.T) {
	const heading = "ID|TOPIC|KEYS|MESSAGE GROUP|STATE|CLIENT|ATTEMPT|DEADLINE|BEHIND\n"
	deadline := time.UnixMilli(1_800_000_000_000)
	two := []api.InFlightMessage{
		{ID: "A1", Topic: "T", Keys: "k", MessageGroup: "m", State: "in flight", Client: "w@1", Attempt: 3,
			DeadlineMillis: deadline.UnixMilli(), Behind: 500, MoreBehind: true},
		{ID: "A2", Topic: "T", State: "waiting"},
	}
	rows := "A1|T|k|m|in flight|w@1|3|" + timeText(deadline) + "|500+\nA2|T|-|-|waiting|-|-|-|0\n"
	for _, c := range []struct {
		messages           []api.InFlightMessage
		next, client, want string
	}{
		{nil, "", "", "no message is popped, or blocks a queue that is pulled in order\n" +
			"raftmq group describe g counts what other consumers have pulled, and the retries\n"},
		{[]api.InFlightMessage{{ID: "A3", Topic: "T", State: "in flight", Pulled: true}}, "", "",
			heading + "A3|T|-|-|in flight|-|-|-|0\n" + pulledNote},
		{two, "", "", heading + rows},
		{two, "7@a", "", heading + rows + "more: raftmq group in-flight g --from 7@a\n"},
		{nil, "7@a", "w 1", "more: raftmq group in-flight g --from 7@a --client 'w 1'\n"},
	} {
		var out strings.Builder
		err := writeInFlight(&out, adminclient.InFlightPage{Group: "g", Messages: c.messages, Next: c.next}, c.client)
		if got := regexp.MustCompile(`  +`).ReplaceAllString(out.String(), "|"); err != nil || got != c.want {
			t.Errorf("error %v, and\n%swant\n%s", err, got, c.want)
		}
	}
}
