package processtest

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func writeText(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestApplyAndExport(t *testing.T) {
	t.Parallel()
	n := startSecuredNode(t)
	says := func(got string, wants ...string) {
		t.Helper()
		for _, want := range wants {
			if !strings.Contains(got, want) {
				t.Errorf("%q is missing:\n%s", want, got)
			}
		}
	}
	refusal := func(user, line string) string {
		t.Helper()
		_, errOut, err := runPatiently(t, "", n.args(user, line)...)
		if err == nil {
			t.Errorf("%s is not refused", line)
		}
		return errOut + fmt.Sprint(err)
	}
	const admin, everyKey = "security/tools", "../applytool/testdata/every-key.yaml"
	says(refusal(admin, "apply "+everyKey), "every-key.yaml:63: user billing-app does not exist", "nothing was changed")
	says(n.admin("export"), "topics: {}")

	says(runApplyPage(t, n), "dry run: 6 to create")
	says(n.admin("apply --prune "+everyKey), "- topic logs_web", "~ topic orders: order false -> true")
	if want, _ := os.ReadFile(everyKey); n.admin("export") != string(want) {
		t.Errorf("the export differs from the file:\n%s", n.admin("export"))
	}
	asJSON := writeText(t, n.path("all.json"), n.admin("export --json"))
	says(n.admin("apply --prune --json "+asJSON), `"changes": []`, `"unchanged": 15`)

	mustRunRaftmq(t, "a\nb\nc\nd\n", n.args(admin, "produce --topic 007")...)
	wrong := writeText(t, n.path("wrong.yaml"), "topics:\n  new:\n  long:\n    retention: 9d\n  007: {queues: 0}\n")
	says(refusal(admin, "apply "+wrong), `wrong.yaml:4: topic long: retention is "9d"`, "wrong.yaml:5: topic 007")
	says(n.admin("apply --prune "+everyKey), "0 created, 0 changed, 0 deleted")

	// A team may do with a file what it may do with single commands.
	n.newUser("team")
	n.admin("acl set team --topic team* --allow create,get")
	teamFile := writeText(t, n.path("team.yaml"), "topics: {team1: }")
	says(n.as("team", "apply --prune "+teamFile), "1 created, 0 changed, 0 d")
	for _, text := range []string{"topics: {other: }", "topics: {team1: {retention: 1h}}", "topics: {}"} {
		says(refusal("team", "apply --prune "+writeText(t, n.path("team.yaml"), text)), "nothing was changed")
	}
	says(refusal("team", "topic purge team1")+refusal("team", "topic set team1 --retention 1h"), "team1")
	if own := n.as("team", "export"); strings.Contains(own, "orders") || strings.Contains(own, "billing") {
		t.Errorf("the team sees others:\n%s", own)
	}
	n.admin("topic purge 007")
	eventually(t, n.stderr.String, `audit: .*CHANGE_CATALOG.*deleted-topic=logs_web`)
	eventually(t, n.stderr.String, `audit: .*PURGE_TOPIC.*007`)
	n.admin("topic create audited --queues 3")
	n.admin("group set auditors --retry-max-times 3")
	eventually(t, n.stderr.String, `audit: .*UPDATE_AND_CREATE_TOPIC.*topic=audited perm=6 readQueueNums=3`)
	eventually(t, n.stderr.String, `audit: .*UPDATE_AND_CREATE_SUBSCRIPTIONGROUP.*group=auditors`)

	says(n.admin("apply --prune "+writeText(t, n.path("none.yaml"), "{topics: {}, groups: {}, quotas: {}}")), "13 deleted")
	says(n.admin("topic list --all")+n.admin("user list")+n.admin("acl list"), "TBW102", "billing-app", "Topic:team*")
}

// runApplyPage runs the commands of the manual, and returns what they print.
func runApplyPage(t *testing.T, n *securedNode) (printed string) {
	page, err := os.ReadFile("../../../docs/operations/apply.md")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```.*```bash\n(.*?)```.*```bash\n(.*?)```").
		FindStringSubmatch(string(page))
	commands := blocks[2] + blocks[3]
	writeText(t, n.path("mq.yaml"), blocks[1])
	for line := range strings.Lines(regexp.MustCompile(`[\w-]+\.ya?ml`).ReplaceAllStringFunc(commands, n.path)) {
		line, comment, _ := strings.Cut(strings.TrimPrefix(line, "raftmq "), " #")
		line, to, redirected := strings.Cut(line, ">")
		out := n.admin(line)
		if printed += out; redirected {
			writeText(t, strings.TrimSpace(to), out)
		}
		if strings.Contains(comment, "changes nothing") && !strings.HasPrefix(out, "0 created, 0 changed, 0 deleted") {
			t.Errorf("%s: %s", line, out)
		}
	}
	return printed
}

func TestApplyOfManyTopicsTakesFewEntries(t *testing.T) {
	t.Parallel()
	s, file := newShell(t), "topics:\n"
	for i := range 1200 {
		file += fmt.Sprintf("  t%d: {retention: 1h}\n", i)
	}
	s.run(file[:strings.Index(file, "  t700:")], "apply -", "700 created") // as after an interruption
	before := nodeStatusOf(s.address).AppliedIndex
	s.run(file, "apply -", "500 created, 0 changed, 0 deleted, 700 unchanged")
	if entries := nodeStatusOf(s.address).AppliedIndex - before; entries > 50 {
		t.Errorf("it took %d entries", entries)
	}
	s.refused("permissions: {u: [{topic: t1, allow: pub}]}", "apply -", "standard input:1: ")
	s.run(s.run("", "export"), "apply - --prune", "0 created, 0 changed, 0 deleted, 1200 unchanged")
}
