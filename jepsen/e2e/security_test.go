package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/apache/rocketmq-client-go/v2/primitive"
	"github.com/apache/rocketmq-client-go/v2/producer"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
)

// securityPage has the commands and settings of docs/operations/security.md.
type securityPage struct {
	create   string   // makes the nodes' folders
	settings string   // raftmq.yaml, for turning security on in a running cluster
	export   string   // for tools, once nodes require keys
	modes    []string // enforce TLS between nodes, TLS for clients, and access control
}

var fence = regexp.MustCompile("(?ms)^ *```([a-z]*)\n(.*?)^ *```$")

func readSecurityPage(t *testing.T) (p securityPage) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "docs", "operations", "security.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, ok := strings.Cut(string(text), "\n## A running cluster\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, m := range fence.FindAllStringSubmatch(section, -1) {
		block := strings.TrimSpace(regexp.MustCompile(`(?m)^ +`).ReplaceAllString(m[2], ""))
		if m[1] == "yaml" {
			p.settings = block
		}
		for line := range strings.SplitSeq(block, "\n") {
			if strings.HasPrefix(line, "export RAFTMQ_TLS_CA") {
				p.export = strings.TrimPrefix(line, "export ")
			} else if strings.HasPrefix(line, "raftmq security mode ") {
				p.modes = append(p.modes, line)
			}
		}
	}
	p.create = strings.TrimSpace(regexp.MustCompile(`(?m)^ *raftmq security init .*$`).FindString(string(text)))
	if !ok || p.create == "" || p.settings == "" || p.export == "" || len(p.modes) != 3 {
		t.Fatalf("docs/operations/security.md has not what this test types: %+v", p)
	}
	return p
}

// securedCluster is a cluster whose operator follows the page. /etc/raftmq of each node is a folder of the test.
type securedCluster struct {
	t   *testing.T
	c   *cluster.Cluster
	env []string // of the commands
}

// here puts the test's paths and addresses into a text of the page.
func (s *securedCluster) here(text string, n *cluster.Node) string {
	etc := filepath.Join(s.c.Dir(), n.ID, "etc")
	return strings.NewReplacer("/etc/raftmq/", etc+"/", "./security", filepath.Join(s.c.Dir(), "security"),
		"10.0.0.1", "127.0.0.1", "10.0.0.2", "127.0.0.1", "10.0.0.3", "127.0.0.1").Replace(text)
}

// run types a command line that begins with raftmq, and returns what it prints.
func (s *securedCluster) run(n *cluster.Node, line string) string {
	s.t.Helper()
	args := strings.Fields(s.here(line, n))
	cmd := exec.CommandContext(s.t.Context(), serverBin(s.t), args[1:]...)
	cmd.Env = append(os.Environ(), append(s.env, "RAFTMQ_NAME_SERVERS="+n.Addrs.Client)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s on %s: %v\n%s", line, n.ID, err, out)
	}
	return string(out)
}

// configure writes raftmq.yaml on all nodes and restarts one after the other, the leader last.
func (s *securedCluster) configure(yaml string) {
	s.t.Helper()
	leader := s.c.Node(strings.Fields(s.run(s.c.Node("n1"), "raftmq cluster leader"))[0])
	var nodes []*cluster.Node
	for _, n := range s.c.Nodes() {
		path := filepath.Join(s.c.Dir(), n.ID, "etc", "raftmq.yaml")
		if err := os.WriteFile(path, []byte(s.here(yaml, n)+"\n"), 0o600); err != nil {
			s.t.Fatal(err)
		}
		if n != leader {
			nodes = append(nodes, n)
		}
	}
	for _, n := range append(nodes, leader) {
		s.run(n, "raftmq node drain")
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		err := n.Stop(ctx)
		cancel()
		if err == nil {
			err = n.Start()
		}
		if err != nil {
			s.t.Fatal(err)
		}
		s.run(n, "raftmq cluster wait")
	}
}

// noFailure ends a load, no send of which may have failed.
func (l *rollingLoad) noFailure(t *testing.T, what string) {
	t.Helper()
	l.end()
	t.Logf("%s: sent %v", what, l.sent)
	if len(l.failed) > 0 || len(l.acked) < 50 {
		t.Errorf("%s: %d sends acknowledged, %d failed: %.5q", what, len(l.acked), len(l.failed), l.failed)
	}
}

// TestTurnSecurityOn types what docs/operations/security.md says, in a running cluster under load: no send fails. In
// the end a client without TLS and a node without a folder are refused.
func TestTurnSecurityOn(t *testing.T) {
	nightly(t)
	// WithTls changes a default that all of Apache's clients in this process share. So this test does not run beside
	// others, and sets it back: without a name server, nothing else is done.
	t.Cleanup(func() { _, _ = producer.NewDefaultProducer(producer.WithTls(false), producer.WithNameServer(nil)) })
	page := readSecurityPage(t)
	c := startPrepared(t, cluster.Config{}, func(c *cluster.Cluster) {
		for _, n := range c.Nodes() {
			etc := filepath.Join(c.Dir(), n.ID, "etc")
			if err := os.MkdirAll(etc, 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(etc, "raftmq.yaml"), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			n.Flags = []string{"--config", filepath.Join(etc, "raftmq.yaml")}
		}
	})
	s := &securedCluster{t: t, c: c}
	topic := topicName(t)
	createTopic(t, c, topic, 4)
	s.run(c.Node("n1"), page.create)
	for _, n := range c.Nodes() {
		if err := os.Rename(filepath.Join(c.Dir(), "security", n.ID),
			filepath.Join(c.Dir(), n.ID, "etc", "security")); err != nil {
			t.Fatal(err)
		}
	}

	// These producers ask for routes again as soon as they are refused.
	s.env = []string{"RAFTMQ_CLIENTS_ASK_EVERY=1s"}
	load := startLoad(t, c.ClientAddrs(), topic, 0)
	s.configure(page.settings)
	n1 := c.Node("n1")
	s.env = strings.Fields(s.here(page.export, n1))
	s.run(n1, page.modes[0])
	load.noFailure(t, "plain text")

	load = startLoad(t, c.ClientAddrs(), topic, 2, producer.WithTls(true))
	const quiet = " --quiet-for 3s"
	s.run(n1, page.modes[1]+quiet)
	load.noFailure(t, "TLS")

	_, secret, _ := strings.Cut(s.run(n1, "raftmq user create app"), "secretKey: ")
	s.run(n1, "raftmq topic create signed")
	s.run(n1, "raftmq acl set app --topic signed --allow pub")
	load = startLoad(t, c.ClientAddrs(), "signed", 2, producer.WithTls(true),
		producer.WithCredentials(primitive.Credentials{AccessKey: "app", SecretKey: strings.Fields(secret)[0]}))
	s.run(n1, page.modes[2]+quiet)
	load.noFailure(t, "signed")

	if _, err := c.Node("n1").Status(withTimeout(t, 10*time.Second)); err == nil {
		t.Error("a client without TLS is served")
	}
	s.strangerStaysOut()
}

// strangerStaysOut starts a node that knows all addresses and has no folder.
func (s *securedCluster) strangerStaysOut() {
	s.t.Helper()
	var join []string
	for _, n := range s.c.Nodes() {
		join = append(join, n.Addrs.Gossip)
	}
	other, err := cluster.New(cluster.Config{
		Nodes:  2,
		Expect: 1,
		Dir:    filepath.Join(s.t.TempDir(), "without-certificate"),
		Binary: serverBin(s.t),
		Flags:  append(jepsen.DefaultFlags(), "--node-id", "n9", "--join", strings.Join(join, ",")),
	})
	if err != nil {
		s.t.Fatal(err)
	}
	defer other.Close()
	n := other.Nodes()[1]
	if err := n.Start(); err != nil {
		s.t.Fatal(err)
	}
	eventually(s.t, time.Minute, "the node without a certificate has tried to join", func() bool {
		return strings.Contains(n.LogTail(1<<20), "cannot join yet")
	})
	st, err := n.Status(withTimeout(s.t, 10*time.Second))
	if err != nil || st.LeaderID != "" || len(st.Peers) > 1 || st.LogMax > 0 {
		s.t.Errorf("a node without a folder knows leader %q, peers %+v and %d bytes, %v", st.LeaderID, st.Peers,
			st.LogMax, err)
	}
}
