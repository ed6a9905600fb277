package processtest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/app"
	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/scripts/testkit"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const misspelled = "ordrs"

var (
	tooLarge = strings.Repeat("9", 400)
	// jargon matches wire codes, RocketMQ's remarks, and the notation of Go and its libraries.
	jargon = anyOf(`\bcode \d`, `\b[A-Z]+(_[A-Z]+)+:`, `\w\[\w`, `\["`, `\[[a-z]+ [a-z]`, `%!`, `<nil>`, `\dm0s`,
		`\(s\)`, `e\+\d`, `context (canceled|deadline)`, `strconv\.`, `\b(open|l?stat|mkdir) \S+: `,
		`(^|: )(json|time|client|keys|inspect|record|metadata|raftnode|datadir): `)
	// advice matches the ways in which errors say what to do.
	advice = anyOf(`allowed`, `up to \d`, `did you mean`, `raftmq [a-z-]+`, `[;:] (it has|--)`,
		`(^|[;:,] )(give|name|say|write|use|check|choose|start) `)
)

func anyOf(patterns ...string) *regexp.Regexp { return regexp.MustCompile(strings.Join(patterns, "|")) }

// rightArguments has a right value for each word in a command's usage line, or for "PARENT WORD".
var rightArguments = map[string]string{
	"TOPIC": "orders", "GROUP": "billing", "USER": "app", "NAME": "app", "pop|pull": "pull", "NODE": "n1",
	"SETTING": "file-reserved-time", "VALUE": "3d", "ID": "0A", "ID|HANDLE": "0A", "BROKER-GROUP": "raftmq-a",
	"FILE": "empty", "PLACE": "backup", "STORE": "data", "SOURCE": "data", "store DIR": "data", "cluster DIR": "new",
	"DIR": "security",
}

// neededFlags has the flags without which a command does not get as far as its other input.
var neededFlags = map[string]string{
	"acl set": "--topic=orders --allow=pub", "acl delete": "--topic=orders", "bench": "--topic=orders --duration=100ms",
	"produce": "--topic=orders", "group mode": "--topic=orders", "group reset": "--topic=orders --to=first",
	"group release": "--id=0A", "group dead-letter": "--id=0A", "message find": "--topic=orders --key=k",
	"timer recall": "--topic=orders", "topic set": "--perm=rw", "quota set": "--max-queues=99", "user set": "--enabled",
	"transaction check": "--topic=orders", "transaction commit": "--topic=orders", "dlq discard": "--all",
	"transaction rollback": "--topic=orders", "store export-config": "--out=out", "cluster recover": "--data-dir=new",
	"security init": "--node=n2=127.0.0.1", "security add-node": "--node=n2=127.0.0.1",
	"server": "--check --bootstrap-expect=1",
}

// conflictingFlags has the flags that replace a command's neededFlags, with the flags that they need instead.
var conflictingFlags = map[string]string{"acl set --deny": "--topic=orders"}

// freeInput matches "COMMAND INPUT" for which no value is a mistake.
var freeInput = anyOf(
	// These are filters, which may match nothing, and things that a command waits for.
	` --(key|tag|text|client)$`, `^dlq .* --(id|topic)$`, `^(store dump|transaction list) --topic$`,
	`^dlq discard --broker-group$`, // It contradicts --all here. TestChosenDeadLetters tries the flag alone.
	`^acl (list USER|.* --(topic|group))$`, `^cluster wait --(nodes|broker-group)$`, `^topic lite --prefix$`,
	// These name something new, or something that may be gone already.
	` --(out|output)$`, `^(context add|user delete) NAME$`,
	// These are addresses, and no command of this test is to look up a host.
	` --(name-servers|gossip|broker|bucket-.*)$`, `^security .* --node$`,
	// These need a RocketMQ beside the node, as in TestGuestOfRocketMQ.
	`^topic move (TOPIC|--on|--prefix)$`,
	// These have no effect here, or count only with a stopped node, a store of RocketMQ or a pod, as in other tests.
	`^bucket check --config$`, `^cluster recover --raft-`, `^cluster first-start SOURCE$`,
	`^cluster import (DIR|--(broker|cluster)-name)$`)

// newNames matches the inputs that cannot be misspelled, but can be too long.
var newNames = anyOf(`^topic create TOPIC$`, `^group (set|mode) GROUP$`, `^security init DIR$`, `^produce --topic$`,
	`^(user create|quota set|security add-client) NAME$`, `^(cluster backup|bucket check) PLACE$`,
	` --(group|into|commit-log|lite-topic|lite-parent)$`)

// sharedFlags are tried with only one of the many commands that have them.
var sharedFlags = anyOf(`^(tls-.*|credentials|context|timeout|json|yes)$`)

// mistakes runs commands with wrong input against a node.
type mistakes struct {
	t    *testing.T
	node *securedNode
	// tried has the usage texts of the flags that many commands share, so that each is tried once.
	tried map[string]bool
}

// TestEveryCommandExplainsMistakes gives each command, argument and flag a missing, a misspelled and a too large value.
// The error must name what was typed and say what to do, in the user's words.
func TestEveryCommandExplainsMistakes(t *testing.T) {
	testkit.TooSlowForRace(t)
	n := startSecuredNode(t)
	t.Chdir(n.dir)
	t.Setenv("RAFTMQ_CONTEXTS_FILE", n.path("contexts.yaml"))
	writeText(t, "empty", "")
	if err := os.Symlink(n.data, "data"); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"topic create orders", "group set billing", "user create app", "cluster backup backup"} {
		n.admin(line)
	}
	mistakes{t, n, map[string]bool{}}.walk(app.NewRoot())
}

func (m mistakes) walk(cmd *cobra.Command) {
	if cmd.HasSubCommands() {
		m.refused(cmd, misspelled, []string{misspelled})
		for _, sub := range cmd.Commands() {
			m.walk(sub)
		}
		return
	}
	path := strings.TrimPrefix(cmd.CommandPath(), "raftmq ")
	needed := strings.Fields(neededFlags[path])
	if cmd.Flag("broker") != nil {
		needed = append(needed, "--broker="+m.node.addr)
	}
	words, right := m.arguments(cmd)
	if len(words) > 0 && !strings.HasPrefix(strings.Fields(cmd.Use)[1], "[") {
		m.refused(cmd, words[0], needed)
	}
	if len(needed) > 0 && path != "bench" && path != "server" {
		m.refused(cmd, "--", right)
	}
	if !strings.HasSuffix(cmd.Use, "…") {
		m.refused(cmd, misspelled, slices.Concat(right, needed, []string{misspelled}))
	}
	m.refused(cmd, "--"+misspelled, slices.Concat(right, needed, []string{"--" + misspelled}))
	for i, word := range words {
		for _, wrong := range wrongValues(path + " " + word) {
			m.refused(cmd, wrong, slices.Concat(right[:i], []string{wrong}, right[i+1:], needed))
		}
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		isShared := sharedFlags.MatchString(f.Name)
		if isShared && m.tried[f.Usage] || isServerSetting(cmd, f) {
			return
		}
		m.tried[f.Usage] = true
		if f.NoOptDefVal == "" && !isShared {
			m.refused(cmd, "--"+f.Name, slices.Concat(right, []string{"--" + f.Name}))
		}
		needed := needed
		if others, conflicts := conflictingFlags[path+" --"+f.Name]; conflicts {
			needed = strings.Fields(others)
		}
		for _, wrong := range wrongValues(path + " --" + f.Name) {
			m.refused(cmd, wrong, slices.Concat(right, needed, []string{"--" + f.Name + "=" + wrong}))
		}
	})
}

// isServerSetting reports whether a flag comes from a table of settings, whose values package app tests. With a value
// that happens to be right, such a command would start to listen.
func isServerSetting(cmd *cobra.Command, f *pflag.Flag) bool {
	return (cmd.Flag("config") != nil || cmd.Name() == "gateway") && f.Name != "config"
}

// arguments returns the words that stand for a command's arguments, and right values for them.
func (m mistakes) arguments(cmd *cobra.Command) (words, right []string) {
	for _, word := range strings.Fields(cmd.Use)[1:] {
		word = strings.Trim(word, "[].…")
		if word == "|" || strings.HasPrefix(word, "--") {
			break
		}
		value := cmp.Or(rightArguments[cmd.Parent().Name()+" "+word], rightArguments[word])
		if word == "HOST:PORT" {
			value = m.node.addr
		}
		if value == "" {
			m.t.Fatalf("%s: add %s to rightArguments", cmd.CommandPath(), word)
		}
		words = append(words, word)
		right = append(right, value)
	}
	return words, right
}

func wrongValues(input string) []string {
	switch {
	case freeInput.MatchString(input):
		return nil
	case newNames.MatchString(input):
		return []string{tooLarge}
	}
	return []string{misspelled, tooLarge}
}

// refused runs a command, and checks its error. That must have at least the beginning of typed.
func (m mistakes) refused(cmd *cobra.Command, typed string, args []string) {
	line := strings.Fields(cmd.CommandPath())[1:]
	if cmd.Flag("name-servers") != nil {
		line = append(line, "--name-servers="+m.node.addr)
	}
	if cmd.Flag("credentials") != nil {
		line = append(line, "--credentials=security/tools.yml")
	}
	if cmd.Flag("kind") != nil { // Keys are sent only over TLS.
		line = append(line, "--tls-ca=security/n1/ca.pem")
	}
	ctx, cancel := context.WithCancel(m.t.Context())
	defer time.AfterFunc(time.Minute, cancel).Stop() // A command that takes the input may run for ever.
	out, errOut, err := clitest.RunContext(ctx, m.t, app.NewRoot(), "", append(line, args...)...)
	said := fmt.Sprint(err)
	if errors.Is(err, cli.ErrReported) {
		said = out + errOut
	}
	problem := ""
	switch {
	case err == nil:
		problem = "it is accepted"
	case !strings.Contains(said, typed[:min(len(typed), 20)]):
		problem = "it does not name " + typed
	case jargon.MatchString(said):
		problem = "it has jargon"
	case !advice.MatchString(said):
		problem = "it gives no advice"
	}
	report := regexp.MustCompile(`9{20,}`).ReplaceAllString(
		fmt.Sprintf("%s %s: %s: %s", cmd.CommandPath(), strings.Join(args, " "), cmp.Or(problem, "ok"), said), "999…")
	if problem != "" {
		m.t.Error(report)
	} else if testing.Verbose() {
		m.t.Log(report)
	}
}

func TestCommandsTakeTheWordsThatUsersTry(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("", "topic create clicks --queues 1")
	s.run("one\ntwo\n", "produce --topic clicks")
	for range 2 { // Without a consumer group, no offset is stored.
		s.run("", "consume clicks --max 1", "one")
	}
	s.run("", "group list --json", "[]")
	s.run("", "consume clicks --group g --from earliest --max 1", "one")
	s.run("", "group reset g --topic clicks --to latest", "1 2 +1")
	s.run("", "group reset g --topic clicks --to earliest", "2 0 -2")
	s.refused("x\n", "produce --topic clicks --delay 900d", "the message has --delay 900d; ")
	s.refused("", "debug bundle --cpu-profile 2d", `--cpu-profile "2d": allowed`)
	s.refused("", "topic delete TBW102", "belongs to the broker")
	s.refused("", "topic set TBW102 --queues 9", "belongs to the broker")
	for _, command := range []string{"topic describe", "topic purge", "topic delete", "consume", "timer list --topic"} {
		_, _, err := runPatiently(t, "", s.args(command+" clikcs")...)
		if fmt.Sprint(err) != "topic clikcs does not exist; did you mean clicks?" {
			t.Errorf("%s: %v", command, err)
		}
	}
}
