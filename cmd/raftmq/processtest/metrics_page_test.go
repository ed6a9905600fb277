package processtest

import (
	"flag"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
	"raftmq/transport/gateway"
)

const metricsPageHead = `<!-- Written by go test ./cmd/raftmq/processtest -run TestMetricsPage -update; do not edit. -->

# Metrics

[Monitoring](../operations/monitoring.md) says how to collect these, and describes their labels.
A node also reports the metrics of
Go, of its process, and of the libraries for Raft and gossip. Those of certificates and access control need a
[security folder](../operations/security.md),
and those of the backup need ` + "`--bucket`" + `. With ` + "`--raft-dir`" + `,
` + "`raftmq_raft_disk_usable_bytes`" + ` is the space on that disk.
`

var update = flag.Bool("update", false, "write docs/reference/metrics.md")

var metricFamily = regexp.MustCompile(`(?m)^# HELP ((?:raftmq|rocketmq)_\w+) (.*)\n# TYPE \w+ (\w+)$`)

// metricRows returns a table's row for each of the product's own metrics in a scrape, by name.
func metricRows(scrape string) map[string]string {
	rows := map[string]string{}
	for _, m := range metricFamily.FindAllStringSubmatch(scrape, -1) {
		if name, help, kind := m[1], m[2], m[3]; help != name { // A library's metric has its name as its help.
			rows[name] = fmt.Sprintf("| `%s` | %s | %s |\n", name, kind, help)
		}
	}
	return rows
}

func metricTable(heading string, rows map[string]string) string {
	table := "\n## " + heading + "\n\n| name | type | meaning |\n|---|---|---|\n"
	for _, name := range slices.Sorted(maps.Keys(rows)) {
		table += rows[name]
	}
	return table
}

// scrapeWithToken returns a node's metrics, or nothing if it does not answer yet.
func scrapeWithToken(t *testing.T, port int, token string) string {
	req, err := http.NewRequest(http.MethodGet, fmt.Sprintf("http://127.0.0.1:%d/metrics", port+3), nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		return ""
	}
	return string(page)
}

func gatewayRows(t *testing.T, node int) map[string]string {
	g, err := gateway.Start(gateway.Config{
		NameServers: []string{fmt.Sprint("127.0.0.1:", node)},
		Address:     "127.0.0.1:0",
	})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	scrape := ""
	as := func(kind string) func(name, help string, _ float64) {
		return func(name, help string, _ float64) {
			scrape += fmt.Sprintf("# HELP raftmq_%s %s\n# TYPE raftmq_%[1]s %[3]s\n", name, help, kind)
		}
	}
	g.Metrics(as("gauge"), as("counter"))
	return metricRows(scrape)
}

// TestMetricsPage holds that docs/reference/metrics.md lists what a leader, a follower and a gateway report.
func TestMetricsPage(t *testing.T) {
	t.Parallel()
	c, dir := startSecured(t, "--bucket", t.TempDir())
	mustRunRaftmq(t, "", "cluster", "wait", "--timeout", "60s", "--credentials", filepath.Join(dir, "tools.yml"),
		c.nameServers())
	token, err := os.ReadFile(filepath.Join(dir, "n1", "metrics.token"))
	if err != nil {
		t.Fatal(err)
	}
	var leader, follower map[string]string
	testkit.Eventually(t, "a leader and a follower report their metrics", func() bool {
		for _, port := range c.ports {
			rows := metricRows(scrapeWithToken(t, port, strings.TrimSpace(string(token))))
			if rows["rocketmq_topic_number"] != "" && rows["raftmq_backup_age_seconds"] != "" {
				leader = rows
			} else if rows["raftmq_leader"] != "" && rows["rocketmq_topic_number"]+rows["raftmq_backup_age_seconds"] == "" {
				follower = rows
			}
		}
		return leader != nil && follower != nil
	})
	maps.DeleteFunc(leader, func(name, _ string) bool { return follower[name] != "" })
	want := metricsPageHead + metricTable("Only the leader", leader) + metricTable("Every node", follower) +
		metricTable("A gateway", gatewayRows(t, c.ports[0]))

	path := filepath.Join("..", "..", "..", "docs", "reference", "metrics.md")
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("docs/reference/metrics.md is out of date (%v): run go test ./cmd/raftmq/processtest -run TestMetricsPage -update", err)
	}
}
