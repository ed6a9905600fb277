package processtest

import "testing"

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
