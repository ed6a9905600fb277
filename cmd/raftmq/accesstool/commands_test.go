package accesstool

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/cli/clitest"
	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func run(t *testing.T, stdin string, args ...string) (string, error) {
	t.Helper()
	root := cli.AsRoot(&cobra.Command{Use: "raftmq"}, append(Commands(), NewSecurityCommand())...)
	out, _, err := clitest.Run(t, clitest.Patient(root, args), stdin, args...)
	return out, err
}

// leader starts a node that has the user billing, and responds to one kind of request with nil or an error. It returns
// the flag that names the node, and the bodies of those requests.
func leader(t *testing.T, code int32, response any) (at string, bodies chan []byte) {
	bodies = make(chan []byte, 100)
	script := fakecluster.Script{
		remoting.RequestAuthListUser: func(string, []byte) any { return []remoting.UserInfo{{Username: "billing"}} },
		code: func(_ string, body []byte) any {
			bodies <- bytes.Clone(body)
			return response
		},
	}
	return "--name-servers=" + fakecluster.Scripted(t, script, "a"), bodies
}

func TestACLSetSendsOneEntryForEachResource(t *testing.T) {
	for flags, want := range map[string]string{
		"--topic a,b* --allow pub":                  "Topic:a Allow [pub] [] true; Topic:b* Allow [pub] [] true; ",
		"--group g --allow sub --additive":          "Group:g Allow [sub] [] false; ",
		"--cluster --deny all --source 127.0.0.0/8": "Cluster:* Deny [all] [127.0.0.0/8] false; ",
	} {
		at, bodies := leader(t, remoting.RequestAuthUpdateACL, nil)
		if _, err := run(t, "", strings.Fields("acl set billing "+flags+" "+at)...); err != nil {
			t.Fatal(err)
		}
		var sent remoting.ACLInfo
		if err := json.Unmarshal(<-bodies, &sent); err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, e := range sent.Policies[0].Entries {
			got += fmt.Sprintf("%s %s %v %v %t; ", e.Resource, e.Decision, e.Actions, e.SourceIPs, e.Exclusive)
		}
		if got != want || sent.Subject != "User:billing" {
			t.Errorf("%s: %s gets %s", flags, sent.Subject, got)
		}
	}
}

func TestTheFileOfOutputHasTheSecretThatTheClusterHas(t *testing.T) {
	file := filepath.Join(t.TempDir(), "billing.yml")
	at, bodies := leader(t, remoting.RequestAuthCreateUser, nil)
	out, err := run(t, "", "user", "create", "billing", "--output", file, at)
	if err != nil {
		t.Fatal(err)
	}
	var sent remoting.UserInfo
	if err := json.Unmarshal(<-bodies, &sent); err != nil || strings.Contains(out, sent.Password) {
		t.Fatalf("the secret is empty or was printed: %s%v", out, err)
	}
	at, _ = leader(t, remoting.RequestAuthUpdateUser, errors.New("refused"))
	if _, err := run(t, "", "user", "set", "billing", "--new-secret", "--output", file, at); err == nil {
		t.Error("a refused change succeeds")
	}
	if saved, err := keys.ReadCredentials(file); err != nil || saved.SecretKey != sent.Password {
		t.Errorf("the file has another secret: %v", err)
	}
}

func TestASecretIsReadAsEditorsSaveIt(t *testing.T) {
	for _, text := range []string{"s3cret-key", "\ufeffs3cret-key\r\n", "accessKey: other\nsecretKey: s3cret-key\n"} {
		at, bodies := leader(t, remoting.RequestAuthUpdateUser, nil)
		if _, err := run(t, text, "user", "set", "billing", "--secret-file=-", at); err != nil {
			t.Fatal(err)
		}
		if body := <-bodies; !bytes.Contains(body, []byte(`"password":"s3cret-key"`)) {
			t.Errorf("%q is sent as %s", text, body)
		}
	}
}

func TestMistakesAreExplained(t *testing.T) {
	at, _ := leader(t, remoting.RequestAuthUpdateUser, errors.New("refused"))
	for line, want := range map[string]string{
		"user set biling --enabled":              "user biling does not exist; did you mean billing?",
		"user set billing --enabled":             "change user billing: refused",
		"user set billing":                       "nothing to change",
		"user set billing --keep-old-secret":     "need --new-secret or --secret-file",
		"user set billing --secret-file=-":       "it is empty",
		"acl set billing --allow pub":            "--topic, --group or --cluster",
		"acl set billing --allow pub --deny sub": "either --allow or --deny",
	} {
		if _, err := run(t, "", strings.Fields(line+" "+at)...); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %q", line, err, want)
		}
	}
}

func TestRenewChangesOnlyTheNamedNode(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "security")
	create := []string{"security", "init", dir, "--node=n1=127.0.0.1", "--node=n2=127.0.0.2"}
	if _, err := run(t, "", create...); err != nil {
		t.Fatal(err)
	}
	certificate := func(node string) string {
		text, err := os.ReadFile(filepath.Join(dir, node, "node.pem"))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	first, second := certificate("n1"), certificate("n2")
	if _, err := run(t, "", create...); !strings.Contains(fmt.Sprint(err), "raftmq security add-node") {
		t.Errorf("a second init: %v", err)
	}
	_, err := run(t, "", "security", "renew", dir, "n2")
	if err != nil || certificate("n1") != first || certificate("n2") == second {
		t.Errorf("another certificate than that of n2 was renewed: %v", err)
	}
}
