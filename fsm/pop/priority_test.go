package pop

import (
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
)

// withLevels returns a cluster whose topic T has three levels. The digit of a body is its level.
func withLevels(t testing.TB, bodies string) *cluster {
	c := newCluster(t)
	c.change(command.KindKVPut,
		command.KVPut{Namespace: metadata.AttributesNamespace, Key: "T", Value: "message.type=" + metadata.Priority})
	c.topic("T", 3)
	c.sendLevels(bodies)
	return c
}

func (c *cluster) sendLevels(bodies string) {
	for body := range strings.FieldsSeq(bodies) {
		c.send("T", int32(body[0]-'0'), body)
	}
}

func TestHigherLevelsComeFirstAndRetriesKeepTheirRank(t *testing.T) {
	c := withLevels(t, "0a 1a 2a 0b 2b 1b 0c")
	got := c.expect("2a 2b 1a", atMost(3), limit(2))
	c.ack(false, got[1])
	c.failOver()
	c.pass(invisible)
	c.sendLevels("2c")
	got = c.expect("2a#2 2c 1a#2 1b 0a", atMost(5), limit(2))
	c.ack(false, got[1:]...)
	c.pass(invisible)
	c.wantDead("g", "2a")
	c.expect("0b 0c")
}

func TestNoLevelIsPassedWhileTakesAreUnderWay(t *testing.T) {
	c := withLevels(t, "2a 0a")
	c.expect("2a", atMost(1))
	c.pass(invisible)
	c.sendLevels("2b 2c")
	c.holdProposals()
	first := c.later(t.Context(), atMost(1), waiting)
	c.awaitHeld(1)
	c.expect("", atMost(1))
	c.flush()
	if got := <-first; got != "2a#2" {
		t.Fatalf("the first receive gets %q", got)
	}
	c.holdProposals()
	second := c.later(t.Context(), atMost(1))
	c.awaitHeld(1)
	third := c.later(t.Context(), atMost(1))
	c.awaitHeld(2) // new messages do not wait for each other's commit
	c.flush()
	if got := <-second + " " + <-third; got != "2b 2c" {
		t.Errorf("two receives get %q", got)
	}
}

// One read passes only so many messages that a filter refuses.
func TestNoLevelIsPassedWhileAFilterSkips(t *testing.T) {
	c := withLevels(t, strings.Repeat("2x ", 2000))
	c.send("T", 2, "2a", "wanted", "yes")
	c.send("T", 0, "0a", "wanted", "yes")
	wanted := func(r *Request) {
		r.MatchProperties = func(props []byte) bool { return strings.Contains(string(props), "wanted") }
	}
	if has, err := c.engine.Notify(t.Context(), request(wanted)); err != nil || !has {
		t.Errorf("a notify says %t, %v", has, err)
	}
	c.expect("2a 0a", wanted)
}

func TestThePriorityFactorLetsLowLevelsThrough(t *testing.T) {
	testkit.TooSlowForRace(t)
	const n = 200
	for settings, passes := range map[string]bool{
		`{}`: false, `{"priorityFactor":100}`: false, `{"priorityFactor":50}`: true, `{"priorityFactor":0}`: true,
	} {
		c := withLevels(t, strings.Repeat("2a 0a ", n))
		c.change(command.KindKVPut,
			command.KVPut{Namespace: metadata.GroupSettingsNamespace, Key: "g", Value: settings})
		low := 0
		for range n {
			if got, err := c.receive(t.Context(), atMost(1)); err != nil || got.String() == "0a" {
				low++
			}
		}
		if low > 0 != passes || low == n {
			t.Errorf("with %s, %d of %d messages are of level 0", settings, low, n)
		}
	}
}

func TestALevelAtItsLimitLetsLowerLevelsThrough(t *testing.T) {
	c := withLevels(t, "2a 2b 0a")
	c.engine.cfg.MaxUnfinished = 1
	c.expect("2a")
	c.expect("0a")
}

func TestWithoutLevelsAQueueAtItsLimitDoesNotEndTheBatch(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 2)
	c.engine.cfg.MaxUnfinished = 1
	for queueID := range int32(6) {
		c.send("T", queueID%2, "m")
	}
	b, err := c.engine.Receive(t.Context(), request())
	if err != nil {
		t.Fatal(err)
	}
	defer b.Release()
	if len(b.Messages) != 2 || b.Rest != 4 {
		t.Errorf("the batch has %d messages and a rest of %d, want 2 and 4", len(b.Messages), b.Rest)
	}
}
