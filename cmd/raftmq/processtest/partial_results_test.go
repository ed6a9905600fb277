package processtest

import (
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// showsPart runs a command with its default timeout. It must print a pattern, fail, and name broker group a.
func (c *sharesCluster) showsPart(line, pattern string) {
	out, errOut, err := runRaftmq(c.t, "", strings.Fields(line)...)
	if said := fmt.Sprint(errOut, err); err == nil || !strings.Contains(said, "broker group a does not answer") ||
		strings.Contains(said, "does not exist") {
		c.t.Errorf("raftmq %s ends with: %s", line, said)
	}
	c.check(line, out, []string{pattern})
}

// TestPartialResults checks that commands serve the healthy broker group while the home group is down.
func TestPartialResults(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "security")
	hosts := []string{"127.0.0.1"}
	if err := keys.Create(dir, []keys.Node{{ID: "a1", Hosts: hosts}, {ID: "b1", Hosts: hosts}}); err != nil {
		t.Fatal(err)
	}
	flags := []string{"--tls-mode=permissive", "--access-control=permissive"}
	c := &sharesCluster{groupsCluster: &groupsCluster{t: t, flags: flags}}
	a := c.launch("a", 1, "--security-dir", filepath.Join(dir, "a1"))[0]
	b := c.launch("b", 1, "--security-dir", filepath.Join(dir, "b1"))[0]
	c.does("cluster wait " + c.at("b"))
	c.awaitGroup("b")
	admin := " --credentials " + filepath.Join(dir, "tools.yml")
	c.does("user create anna" + admin)
	c.does("acl set anna --topic wide --allow sub" + admin)
	c.does("quota set wide --max-queues 77" + admin)
	c.does("topic create wide --on all --queues 1")
	c.does("group set billing")
	c.putShare("a", "%DLQ%billing", 1)
	c.send("a", "wide", "UNIQ_KEY\x01A1", codeOK)
	id := c.send("b", "wide", "UNIQ_KEY\x01B1", codeOK).GetString("msgId")
	c.send("b", "wide", "UNIQ_KEY\x01B2", codeOK)
	c.send("b", "wide", "UNIQ_KEY\x01B3\x02TIMER_DELAY_SEC\x013600", codeOK)
	c.comesTo("message get B2", "in b")
	b.ask(remoting.RequestPopMessage, nil, "consumerGroup", "billing", "topic", "wide", "queueId", "-1", "maxMsgNums",
		"2", "invisibleTime", "3600000", "pollTime", "0", "bornTime", "1", "initMode", "0")

	a.kill()
	c.nodes = c.group("b")
	atB := " " + c.at("b")
	c.routeIs("wide", "b=6")
	c.does("message get "+id+atB, "in b")
	c.does("group mode billing --topic wide"+atB, "pull")
	c.does("group dead-letter billing --id B2"+atB, "is a dead letter")
	var commands sync.WaitGroup
	for line, pattern := range map[string]string{
		"topic list":                          `wide +b`,
		"topic describe wide":                 `2 messages`,
		"group list":                          `billing`,
		"group describe billing":              `1 dead letter`,
		"group in-flight billing":             id,
		"dlq list":                            `billing +1`,
		"dlq show billing":                    `B2`,
		"message find --topic wide --from 1h": `B1`,
		"message get B1":                      `in b`,
		"message trace B1":                    `billing +in flight`,
		"timer list":                          `1 listed`,
		"transaction list":                    `0 listed`,
		"quota list":                          `77`,
		"config get":                          `file-reserved-time`,
		"user list" + admin:                   `anna`,
		"acl list" + admin:                    `anna.*wide`,
		"group describe unknown":              `^$`,
		"message get A1":                      `^$`,
		"group dead-letter billing --id A1":   `^$`,
	} {
		commands.Go(func() { c.showsPart(line+atB, pattern) })
	}
	commands.Wait()
	for _, line := range []string{"topic list --json", "user list --json", "export"} {
		commands.Go(func() {
			out, _, err := runRaftmq(t, "", strings.Fields(line+atB+admin+" --timeout 2s")...)
			if err == nil || out != "" {
				t.Errorf("raftmq %s ends with %v, and prints:\n%s", line, err, out)
			}
		})
	}
	commands.Wait()
	stranger := b.ask(remoting.RequestAuthListUser, nil, remoting.UsersCopyField, "true")
	if stranger.Code != remoting.ResponseNoPermission {
		t.Errorf("without credentials, the copy of the users gives %d %s", stranger.Code, stranger.Body)
	}
	c.does("group release billing --id B1"+atB, "1 message released")

	a.start(t)
	c.does("topic list"+atB, `wide +a`) // A command with --timeout waits for the broker group.
}
