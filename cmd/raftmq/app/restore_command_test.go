package app

import (
	"strings"
	"testing"
)

// TestRestoreNamesUnknownFlags: the value of a mistyped flag is no second argument, and nothing is read or written.
func TestRestoreNamesUnknownFlags(t *testing.T) {
	for _, args := range [][]string{
		{"backup", "--data-dri", "data"},
		{"--data-dri", "data", "backup"},
		{"--check", "--data-dri", "backup"},
		{"--check", "--data-dri=backup"},
	} {
		_, _, err := runRaftmq(t, "", append([]string{"cluster", "restore"}, args...)...)
		if err == nil || err.Error() != "there is no flag --data-dri: did you mean --data-dir?" {
			t.Errorf("%q: %v", args, err)
		}
	}
	_, _, err := runRaftmq(t, "", "cluster", "restore", "a", "b")
	if err == nil || !strings.Contains(err.Error(), "takes PLACE") {
		t.Errorf("two folders: %v", err)
	}
}
