package processtest

import (
	"regexp"
	"strings"
	"testing"
)

// Two teams send, list and recall timer messages. Neither sees or recalls those of the other.
func TestTimerCommandsKeepTeamsApart(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	id, handle := map[string]string{}, map[string]string{}
	for _, team := range []string{"ours", "theirs"} {
		n.newUser(team)
		n.admin("acl set " + team + " --topic " + team + "-* --group " + team + "-* --allow pub,sub")
		n.admin("topic create " + team + "-t")
		out := mustRunRaftmq(t, "later\n", n.args(team, "produce -v --delay 1d --key k1 --topic "+team+"-t")...)
		found := regexp.MustCompile(`id (\w+) handle (\S+)`).FindStringSubmatch(out)
		if found == nil {
			t.Fatalf("produce prints %q", out)
		}
		id[team], handle[team] = found[1], found[2]
	}
	for line, want := range map[string]string{"timer list": id["ours"], "timer list --handles": handle["ours"],
		"message get " + id["ours"]: "later"} {
		if out := n.as("ours", line); !strings.Contains(out, want) || strings.Contains(out, "theirs") {
			t.Errorf("%s:\n%s", line, out)
		}
	}
	const unknownID = "7F000001000026940000000000FFFFFF"
	for line, want := range map[string]string{
		"timer list --topic theirs-t":                       "access control",
		"message get " + id["theirs"]:                       "access control",
		"timer recall --topic theirs-t " + handle["theirs"]: "access control",
		"timer recall --topic ours-t " + handle["theirs"]:   "another topic",
		"timer recall --topic ours-t " + id["theirs"]:       "access control",
		"timer recall --topic ours-t " + unknownID:          "no timer message",
		"timer list --topic ours-none":                      "does not exist",
		"produce --topic ours-t --delay 4d":                 "timer-max-delay",
		"produce --topic ours-t --at 10m":                   "for a duration use --delay",
	} {
		_, _, err := runPatiently(t, "x\n", n.args("ours", line)...)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", line, err)
		}
	}
	// Behind a gateway, the list's ID names another host than the fetched message does.
	n.as("ours", "timer recall --topic ours-t 0A000001"+id["ours"][8:])
	n.as("ours", "timer recall --topic ours-t "+id["ours"])
	if out := n.admin("timer list"); strings.Contains(out, "ours-t") || !strings.Contains(out, "theirs-t") {
		t.Errorf("after the recall:\n%s", out)
	}
	n.as("ours", "timer recall --topic ours-t "+handle["ours"])
	mustRunRaftmq(t, "soon\n", n.args("ours", "produce --topic ours-t --delay 20ms")...)
	if out := n.as("ours", "consume --topic ours-t --group ours-g --from first --max 1"); out != "soon\n" {
		t.Errorf("the group gets %q", out)
	}
}
