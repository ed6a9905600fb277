package processtest

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A topic was deleted with its messages and created again, and a group has an offset in one of its queues only. All
// views show the same lag.
func TestAllViewsShowTheSameLag(t *testing.T) {
	t.Parallel()
	port := freePorts(t, 3)
	startServer(t, serverArgs(filepath.Join(t.TempDir(), "data"), port, "--bootstrap-expect", "1")...).ready(port)
	run := func(input string, args ...string) string {
		return mustRunRaftmq(t, input, append(args, fmt.Sprintf("--name-servers=127.0.0.1:%d", port))...)
	}
	run("", "topic", "create", "T", "--queues", "3")
	run(strings.Repeat("old\n", 90), "produce", "--topic", "T")
	run("", "topic", "delete", "T")
	run("", "topic", "create", "T", "--queues", "3")
	run(strings.Repeat("new\n", 12), "produce", "--topic", "T")
	run("", "group", "set", "g", "--retry-max-times", "3")
	run("", "group", "reset", "g", "--topic", "T", "--queue", "1", "--to", "first")

	lastLag := regexp.MustCompile(`(?s).*"lag": ?(\d+)`) // the total follows the queues
	for _, view := range [][]string{{"group", "list"}, {"group", "describe", "g"}, {"topic", "describe", "T"}} {
		out := run("", append(view, "--json")...)
		if found := lastLag.FindStringSubmatch(out); found == nil || found[1] != "12" {
			t.Errorf("%v shows:\n%s", view, out)
		}
	}
	page := httpPage(t, port, "/metrics")
	series := regexp.MustCompile(`(?m)^rocketmq_consumer_lag_messages\{.*topic="T".*\} (\d+)$`).FindSubmatch(page)
	if series == nil || string(series[1]) != "12" {
		t.Errorf("the metric is %q", series)
	}
}
