package tool

import (
	"testing"

	"raftmq/scripts/testkit/fakecluster"
)

func TestConsumeCommitsTheSameOffsetAgainAfterAReset(t *testing.T) {
	c := fakecluster.Start(t, 1)
	c.AddTopic("T", 1)
	at := "--name-servers=" + c.Addrs()
	mustRun(t, "a\nb\n", "produce", "--topic", "T", at)
	consume := func(want string) {
		t.Helper()
		if got := mustRun(t, "", "consume", "T", "--group", "g", "--max", "1", at); got != want {
			t.Fatalf("consumed %q, want %q", got, want)
		}
	}
	consume("a\n")
	c.RewindAt.Store(1)
	consume("a\n")
	consume("b\n")
}
