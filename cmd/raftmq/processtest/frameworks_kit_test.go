package processtest

import (
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

var withFrameworks = flag.Bool("frameworks", false, "run the tests that need java 25, mvn or prometheus")

// pageBlock returns the first block of a language under a heading of a page in docs/applications, or "".
func pageBlock(t *testing.T, page, heading, language string) string {
	text, err := os.ReadFile("../../../docs/applications/" + page)
	_, section, found := strings.Cut(string(text), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q: %v", page, heading, err)
	}
	section, _, _ = strings.Cut(section, "\n## ")
	_, block, _ := strings.Cut(section, "```"+language+"\n")
	block, _, _ = strings.Cut(block, "```")
	return block
}

// shopCluster has access control, broker group a of three nodes and broker group b of one node. It is prepared as the
// page on frameworks says, and its topic has a share in both broker groups.
type shopCluster struct{ securedGroups }

func startShopCluster(t *testing.T) shopCluster {
	c := shopCluster{securedGroups{&groupsCluster{t: t, flags: []string{"--tls-mode=permissive"}}, t.TempDir()}}
	security := filepath.Join(c.dir, "s")
	mustRunRaftmq(t, "", "security", "init", security,
		"--node=a1=127.0.0.1", "--node=a2=127.0.0.1", "--node=a3=127.0.0.1", "--node=b1=127.0.0.1")
	c.own = func(id string) []string { return []string{"--security-dir", filepath.Join(security, id)} }
	c.launch("a", 3, "--raft-heartbeat-timeout=800ms", "--raft-election-timeout=800ms")
	c.launch("b", 1)
	c.says(true, "cluster wait --timeout=120s"+c.asAdministrator())
	c.says(true, "topic create orders --queues 4 --on a,b"+c.asAdministrator())
	c.follow(pageBlock(t, "frameworks.md", "Prepare the cluster", "sh"))
	return c
}

func (c shopCluster) asAdministrator() string {
	return " " + c.at("a", "b") + " --credentials " + filepath.Join(c.dir, "s", "tools.yml")
}

// run runs a command as the administrator.
func (c shopCluster) run(stdin, line string) string {
	c.t.Helper()
	return mustRunRaftmq(c.t, stdin, strings.Fields(line+c.asAdministrator())...)
}

// follow runs a block of commands from a page.
func (c shopCluster) follow(block string) {
	c.t.Helper()
	local := strings.NewReplacer("raftmq ", "", "'", "", "shop.yml", filepath.Join(c.dir, "shop.yml"))
	for line := range strings.Lines(block) {
		c.run("", local.Replace(line))
	}
}

func (c shopCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// get requests a page from a local port with the token for metrics. Every status but 200 is an error. Like KEDA, it
// waits for 3 s.
func (c shopCluster) get(port int, path string) ([]byte, error) {
	token, err := os.ReadFile(filepath.Join(c.dir, "s", "metrics.token"))
	c.must(err)
	req, err := http.NewRequest(http.MethodGet, "http://"+loopback(port)+path, nil)
	c.must(err)
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := (&http.Client{Timeout: 3 * time.Second}).Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s: %s", path, resp.Status, body)
	}
	return body, err
}

// leader replaces the method of groupsCluster, whose request access control would refuse.
func (c shopCluster) leader(group string) (leader *groupNode) {
	c.t.Helper()
	c.await(func() string {
		for _, leader = range c.group(group) {
			if _, err := c.get(leader.port+3, "/health/leader"); err == nil {
				return ""
			}
		}
		return "broker group " + group + " has no leader"
	})
	return leader
}

// startGateway returns the address of a gateway that is ready.
func (c shopCluster) startGateway() string {
	port := freePorts(c.t, 20)
	gateway := startServer(c.t, "gateway", c.at("a", "b"), "--listen", loopback(port+4), "--http-address",
		loopback(port), fmt.Sprint("--broker-group-ports=b=", port+14))
	c.await(func() string {
		if _, err := c.get(port, "/health/ready"); err != nil {
			return fmt.Sprintf("%v\n%s", err, gateway.stderr.String())
		}
		return ""
	})
	return loopback(port + 4)
}
