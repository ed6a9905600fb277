package processtest

import (
	"strings"
	"testing"
)

func TestRestoreOfALiteParentWithoutItsSettings(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3))
	bindAgents(r.shell)
	r.run("a0\na1\n", "produce --topic sessions --lite-topic alice")
	r.run("", "topic delete sessions --yes")
	r.backUp()
	r.restore("sessions", "--dry-run", "of type LITE")
	r.restore("sessions", "", "of type LITE", "2 messages copied")
	r.prints("consume sessions --group agents --max 2", "a0\na1\n")

	r.run("", "topic create plain")
	_, said, err := runRaftmq(t, "", r.args(r.restoreCommand("sessions", "--into plain"))...)
	if err != nil || strings.Count(said, "plain is not of type LITE") != 1 {
		t.Errorf("a restore into another type: %s%v", said, err)
	}
	r.run("", "topic set plain --message-type LITE")
	r.restore("sessions", "--into plain", "2 messages copied")
	r.restore("sessions", "--into plain", "0 messages copied")
	r.prints("consume plain --lite-topic alice --max 2", "a0\na1\n")
}
