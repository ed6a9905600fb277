package cli

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/commitlog/platform"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"
)

// run runs a command of contexts, or "where", which prints the cluster and the user that it would use.
func run(t *testing.T, command string) (output string) {
	t.Helper()
	var flags Flags
	where := &cobra.Command{Use: "where"}
	where.Run = func(cmd *cobra.Command, _ []string) {
		who := client.OptionsOf(cmd.Context()).Credentials
		fmt.Fprint(cmd.OutOrStdout(), flags.where(), " as ", who.AccessKey, "/", who.SecretKey)
	}
	flags.Register(where, 0, "")
	root := AsRoot(&cobra.Command{Use: "raftmq"}, NewContextCommand(), where)
	out, errOut, err := clitest.Run(t, root, "", strings.Fields(command)...)
	if err != nil {
		errOut += "error: " + err.Error()
	}
	return out + errOut
}

func says(t *testing.T, command, want string) {
	t.Helper()
	if got := run(t, command); !strings.Contains(got, want) {
		t.Errorf("%s: %q, want %q", command, got, want)
	}
}

// ownContexts gives the test the contexts a, with a user, and b.
func ownContexts(t *testing.T) (path string) {
	for _, name := range []string{"RAFTMQ_NAME_SERVERS", "NAMESRV_ADDR", AccessKeyVariable, SecretKeyVariable} {
		t.Setenv(name, "")
	}
	dir := t.TempDir()
	path, user := filepath.Join(dir, "new", "contexts.yaml"), filepath.Join(dir, "user.yml")
	t.Setenv(ContextsFileVariable, path)
	if err := os.WriteFile(user, []byte("accessKey: ann\nsecretKey: '007:#x'\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	says(t, "context add a -n 127.0.0.1:1 --credentials "+user, "ann")
	says(t, "context add b -n 127.0.0.1:2", path)
	return path
}

const goldenContexts = `current: a
contexts:
    a:
        nameServers: 127.0.0.1:1
        accessKey: ann
        secretKey: 007:#x
    b:
        nameServers: 127.0.0.1:2
`

func TestContextPrecedence(t *testing.T) {
	ownContexts(t)
	says(t, "where", "at 127.0.0.1:9876 as /")
	says(t, "context use a", "the current context is a")
	const a, b = "in context a (127.0.0.1:1) as ann/007:#x", "in context b (127.0.0.1:2) as /"
	for _, c := range []struct{ environment, flags, want string }{
		{"", "", a},
		{"", "--context b", b},
		{"RAFTMQ_CONTEXT=b", "", b},
		{"RAFTMQ_CONTEXT=b", "--context a", a},
		{"", "-n 127.0.0.1:3", "at 127.0.0.1:3 as /"},
		{"RAFTMQ_CONTEXT=a", "-n 127.0.0.1:3", "at 127.0.0.1:3 as /"},
		{"", "-n 127.0.0.1:3 --context a", "in context a (127.0.0.1:3) as ann/007:#x"},
		{"RAFTMQ_CONTEXT=a RAFTMQ_NAME_SERVERS=127.0.0.1:3", "", "at 127.0.0.1:3 as /"},
		{"NAMESRV_ADDR=127.0.0.1:3", "", "at 127.0.0.1:3 as /"},
		{"NAMESRV_ADDR=127.0.0.1:3 RAFTMQ_NAME_SERVERS=127.0.0.1:4", "--context a", a},
		{"RAFTMQ_ACCESS_KEY=bob RAFTMQ_SECRET_KEY=s RAFTMQ_CREDENTIALS=missing", "", a},
		{"RAFTMQ_ACCESS_KEY=bob RAFTMQ_SECRET_KEY=s", "--context b", b[:len(b)-1] + "bob/s"},
		{"", "--context=", `error: --context "" needs a name`},
	} {
		t.Run(c.environment+" "+c.flags, func(t *testing.T) {
			for pair := range strings.FieldsSeq(c.environment) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			if got := run(t, "where "+c.flags); got != c.want {
				t.Errorf("%q, want %q", got, c.want)
			}
		})
	}
}

func TestContextCommands(t *testing.T) {
	path := ownContexts(t)
	says(t, "context use a", "127.0.0.1:1")
	if text, err := os.ReadFile(path); string(text) != goldenContexts {
		t.Errorf("%s%v", text, err)
	}
	for _, command := range []string{"context list", "context list --json", "context show", "context show a --json"} {
		got := strings.ReplaceAll(run(t, command), path, "") // A temporary path may have the digits of the secret.
		if !strings.Contains(got, "ann") || strings.Contains(got, "007") {
			t.Errorf("%s: %s", command, got)
		}
	}
	says(t, "__complete where --context a", "a\n:4")
	says(t, "where --context c", "it has a, b")
	says(t, "context add b -n 127.0.0.1:5", "--replace replaces it")
	says(t, "context add b -n 127.0.0.1:5 --replace", "127.0.0.1:5")
	says(t, "context add c", "give the cluster's addresses")
	says(t, "context add c/d -n 127.0.0.1:5", "allowed: letters")
	says(t, "context add c -n 127.0.0.1:5 --tls-ca missing.pem", "error: --tls-ca")
	says(t, "context remove a", "there is no current context now")
	says(t, "where", "at 127.0.0.1:9876")
	t.Setenv("NAMESRV_ADDR", "127.0.0.1:3")
	says(t, "context use b", "commands do not use context b while NAMESRV_ADDR is set")
	if info, err := os.Stat(path); err != nil || platform.Unix && info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	if err := os.Chmod(path, 0o644); err == nil && platform.Unix {
		says(t, "where --context b", "chmod 600")
	}
	if err := os.WriteFile(path, []byte("contexts:\n  b:\n    server: x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	says(t, "where --context b", "line 3: field server")
	says(t, "where", "at 127.0.0.1:3") // a command that has addresses does not read the file
}

func FuzzContextFile(f *testing.F) {
	f.Add([]byte(goldenContexts))
	f.Add([]byte("contexts:\n  a:\n---\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		var read, again contextFile
		if read.parse(text) != nil {
			return
		}
		text, err := yaml.Marshal(&read)
		if err != nil || again.parse(text) != nil || !maps.Equal(read.Contexts, again.Contexts) {
			t.Errorf("%+v is written as %s, %v", read, text, err)
		}
	})
}
