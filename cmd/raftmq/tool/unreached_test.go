package tool

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/fakecluster"

	"github.com/spf13/cobra"
)

// clusterCommands are all commands that talk to a cluster, with the arguments that they need.
var clusterCommands = map[string]string{
	"acl delete":     "u --all",
	"acl import":     "ACL",
	"acl list":       "",
	"acl set":        "u --topic t --allow pub",
	"apply":          "../applytool/testdata/every-key.yaml",
	"export":         "",
	"bench":          "",
	"cluster add":    "n9",
	"cluster backup": "DIR",

	"cluster end-rollback": "",

	"cluster leader":   "",
	"cluster peers":    "",
	"cluster remove":   "n9",
	"cluster retire":   "b",
	"cluster scrub":    "",
	"cluster snapshot": "",
	"cluster status":   "",
	"cluster transfer": "",
	"cluster upgrade":  "",
	"cluster verify":   "",
	"cluster wait":     "--timeout 1s",
	"consume":          "--topic t --group g",
	"debug bundle":     "--output DIR/bundle.tar.gz --cpu-profile 0",
	"dlq discard":      "g --all",
	"dlq export":       "g",
	"dlq list":         "",
	"dlq resend":       "g",
	"dlq show":         "g",
	"group delete":     "g",
	"group describe":   "g",
	"group list":       "",
	"group mode":       "g pop --topic t",
	"group reset":      "g --topic t --to first",
	"group set":        "g",
	"message find":     "--topic t --key k",
	"message get":      "00",
	"message trace":    "00",
	"node advertise":   "localhost:9",
	"node drain":       "",
	"node leave":       "",
	"produce":          "--topic t",
	"quota delete":     "t",
	"quota list":       "",
	"quota set":        "t --max-queues 1",
	"tail":             "t",
	"timer list":       "",
	"timer recall":     "djEgdCBiIDE4MDAwMDAwMDAwMDAgaw== --topic t",
	"topic create":     "t",
	"topic delete":     "t",
	"topic describe":   "t",
	"topic list":       "",
	"topic move":       "t --on raftmq-a",
	"topic purge":      "t",
	"topic set":        "t --perm r",
	"user create":      "u",
	"user delete":      "u",
	"user list":        "",
	"user set":         "u --enabled=false",

	"group dead-letter":    "g --id A",
	"topic lite":           "t",
	"group in-flight":      "g",
	"group release":        "g --id A",
	"transaction check":    "A0 --topic t",
	"transaction commit":   "A0 --topic t",
	"transaction list":     "",
	"transaction rollback": "A0 --topic t",
}

// oneNodeWillDo are those that do their work without a majority.
var oneNodeWillDo = []string{"cluster peers", "cluster scrub", "cluster snapshot", "debug bundle",
	"node advertise", "node drain"}

func leafCommands(cmd *cobra.Command, path string) (names []string) {
	for _, sub := range cmd.Commands() {
		if name := strings.TrimSpace(path + " " + sub.Name()); sub.HasSubCommands() {
			names = append(names, leafCommands(sub, name)...)
		} else {
			names = append(names, name)
		}
	}
	return names
}

// Every command says in the words of "cluster status" why it cannot do its work, long before its --timeout.
func TestUnreachedClusterIsExplained(t *testing.T) {
	want := slices.Sorted(slices.Values(leafCommands(toolRoot(), "")))
	if names := slices.Sorted(maps.Keys(clusterCommands)); !slices.Equal(names, want) {
		t.Fatalf("the table has %q, the commands are %q", names, want)
	}
	for _, test := range []struct {
		name    string
		address func(*testing.T) string
		want    []string
		exempt  []string
	}{
		{"nothing listens", closedPort, []string{"no node answers", "connection refused", "start the node"}, nil},
		{"no majority", lastOfThree, []string{"1 of 3 voters answer", "start the others"}, oneNodeWillDo},
		{"HTTP port", httpPort, []string{"speaks HTTP", "client port"}, nil},
		{"unknown host", unknownHost, []string{"unknown host name raftmq..example", "correct the name"}, nil},
	} {
		t.Run(test.name, func(t *testing.T) {
			clitest.Bubble(t, func(t *testing.T) {
				addr := test.address(t)
				for command, args := range clusterCommands {
					if !slices.Contains(test.exempt, command) {
						checkExplained(t, command, args, addr, test.want)
					}
				}
			})
		})
	}
}

func closedPort(t *testing.T) string {
	l := testkit.Listen(t)
	defer l.Close()
	return l.Addr().String()
}

func lastOfThree(t *testing.T) string {
	c := fakecluster.Start(t, 3)
	c.SetLeader(-1)
	c.AddTopic("t", 1)
	c.AddTopic("raftmq-bench", 1)
	for _, n := range c.Nodes[1:] {
		_ = n.Server.Shutdown(t.Context())
	}
	return c.Nodes[0].Addr
}

func httpPort(t *testing.T) string {
	page := &httptest.Server{Listener: testkit.Listen(t), Config: &http.Server{Handler: http.NotFoundHandler()}}
	page.Start()
	t.Cleanup(page.Close)
	return page.Listener.Addr().String()
}

func unknownHost(*testing.T) string { return "raftmq..example:9876" }

func checkExplained(t *testing.T, command, args, addr string, want []string) {
	if args == "ACL" {
		args = filepath.Join(t.TempDir(), "plain_acl.yml")
		if err := os.WriteFile(args, []byte("accounts: [{accessKey: u, secretKey: 12345678}]"), 0o600); err != nil {
			t.Error(err)
		}
	}
	words := strings.Fields(command + " " + strings.ReplaceAll(args, "DIR", t.TempDir()))
	began := time.Now()
	out, errOut, err := runTool(t, "x\n", append(words, "--name-servers="+addr)...)
	if err == nil {
		t.Errorf("%s succeeds: %s", command, out)
		return
	}
	said := out + errOut + err.Error()
	for _, want := range append([]string{"no leader takes writes"}, want...) {
		if !strings.Contains(said, want) {
			t.Errorf("%s: %q is missing:\n%s", command, want, said)
		}
	}
	// It takes less than 3 s. The shortest --timeout is 10 s: what waits for that fails here.
	if took := time.Since(began); took > 9*time.Second {
		t.Errorf("%s took %v", command, took)
	}
}
