package replica

import (
	"testing"
	"time"
)

func TestHowLongADeletionWaitsForAnAbsentVoter(t *testing.T) {
	seen := time.Date(2024, 5, 6, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		absence                      time.Duration
		follows, takesMessages, want bool
	}{
		"a restart":              {restartPatience, false, true, true},
		"a long outage":          {restartPatience + time.Second, false, true, false},
		"the voter has no space": {time.Second, true, true, false},
		"messages are refused":   {time.Second, false, false, false},
	} {
		voter := spareVoter{"n3", seen}
		if got := voter.isAwaited(seen.Add(c.absence), c.follows, c.takesMessages); got != c.want {
			t.Errorf("%s: the deletion waits: %t, want %t", name, got, c.want)
		}
	}
	voter := spareVoter{"n3", seen}
	voter.isAwaited(seen, true, true)
	if voter.isAwaited(seen, false, true) {
		t.Error("the deletion waits for a voter that had no space when it last responded")
	}
}
