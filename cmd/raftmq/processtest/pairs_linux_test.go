package processtest

import (
	"path/filepath"
	"testing"
)

func TestPruneSaysThatTimerMessagesWait(t *testing.T) {
	c := startPairs(t, "a")
	c.put("later", 0, "timer", "TIMER_DELAY_SEC=3600;UNIQ_KEY=timer")
	none := writeText(t, filepath.Join(t.TempDir(), "none.yaml"), "topics: {}")
	shell{t, c.nodes[0].addr()}.terminal("apply --prune "+none).
		shows("holds 0 messages", "Timer messages wait for it: raftmq timer list --topic later").answer("n\n").ends(1)
}
