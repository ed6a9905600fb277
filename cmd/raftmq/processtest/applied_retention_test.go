package processtest

import (
	"strings"
	"testing"
)

func TestDescribeShowsTheRetentionThatApplies(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("", "topic create orders --queues 1")
	s.run("", "topic describe orders", "retention 3d (cluster default)")
	s.run("", "topic set orders --retention 2d")
	s.run("", "topic describe orders --json", `"appliedRetentionMillis": 172800000`)
	s.run("", "config set file-reserved-time=1d --yes")
	s.run("", "topic describe orders", "retention 1d (cluster limit; the topic asks for 2d)")
}

func TestShorterLogNamesTheLossesOfLiteTopicsDespiteTieredStorage(t *testing.T) {
	t.Parallel()
	s := newShell(t, "--bucket", t.TempDir(), "--mapped-file-size-commit-log", "1MiB")
	s.run("", "config set tiered-storage=true --yes")
	s.run("", "topic create sessions --message-type LITE --retention 2d")
	s.run("", "group set agents --lite-parent sessions")
	s.run("a\nb\nc\n", "produce --topic sessions --lite-topic alice")
	s.run("", "topic create filler --queues 1")
	s.run(strings.Repeat(strings.Repeat("x", 3000)+"\n", 400), "produce --topic filler")
	eventually(t, s.output("config set file-reserved-time=1s --dry-run"), "3 of group agents in sessions")
	s.run("", "topic set sessions --message-type NORMAL --yes")
	s.run("", "config set file-reserved-time=1s --dry-run", "3 of group agents in sessions")
	s.run("", "topic set sessions --message-type LITE --yes")
	s.run("", "config set file-reserved-time=1d --yes")
	s.run("", "topic describe sessions", "retention 1d (cluster limit; the topic asks for 2d)")
}
