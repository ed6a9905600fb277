package e2e

import (
	"archive/tar"
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"raftmq/jepsen/cluster"

	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"
)

// TestMonitoringFiles: each expression of the alert rules and of the dashboard is valid PromQL, asks for metrics that a
// running cluster reports, and the figures by topic and group come from one node only.
func TestMonitoringFiles(t *testing.T) {
	t.Parallel()
	c := startCluster(t, cluster.Config{Nodes: 3, Flags: steady("--bucket", t.TempDir())})
	addrs := strings.Join(c.ClientAddrs(), ";")
	for _, args := range []string{"topic create monitored --queues 2", "produce --topic monitored",
		"consume --topic monitored --group readers --max 4"} {
		cmd := exec.CommandContext(t.Context(), serverBin(t),
			append(strings.Fields(args), "--timeout=1m", "-n", addrs)...)
		cmd.Stdin = strings.NewReader(strings.Repeat("message\n", 10))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("raftmq %s: %v, %s", args, err, out)
		}
	}
	names, sent := map[string]bool{"up": true}, 0 // up is Prometheus's own
	for _, n := range c.Nodes() {
		page := metricsOf(t, n)
		for _, m := range regexp.MustCompile(`(?m)^([a-z_]+)(\{.*\})? `).FindAllStringSubmatch(page, -1) {
			names[m[1]] = true
		}
		for _, m := range regexp.MustCompile(`(?m)^# TYPE (\S+)`).FindAllStringSubmatch(page, -1) {
			names[m[1]] = true
		}
		sent += strings.Count(page, `rocketmq_messages_in_total{cluster="DefaultCluster",node_type="broker",`+
			`node_id="raftmq-a",topic="monitored",is_system="false"} 10`+"\n")
	}
	// The rules record series of their own.
	recorded := regexp.MustCompile(`record: (\S+)`).FindAllSubmatch(monitoringFile(t, "alerts.yaml"), -1)
	for _, m := range recorded {
		names[string(m[1])] = true
	}
	names["raftmq_tls_certificate_expiry_timestamp_seconds"] = true // only with a security folder
	if sent != 1 {
		t.Errorf("%d nodes report the 10 messages of the topic, want 1", sent)
	}
	expressions := append(alertExpressions(t), dashboardExpressions(t)...)
	if len(expressions) < 30 {
		t.Errorf("only %d expressions were found", len(expressions))
	}
	for _, text := range expressions {
		e, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		parser.Inspect(e, func(n parser.Node, _ []parser.Node) error {
			if s, ok := n.(*parser.VectorSelector); ok && !names[s.Name] {
				t.Errorf("%s: no node reports %s", text, s.Name)
			}
			return nil
		})
	}
}

// TestDebugBundle: one archive has the files of all nodes that answer, and says what is wrong with the others.
func TestDebugBundle(t *testing.T) {
	nightly(t)
	t.Parallel()
	c := startCluster(t, cluster.Config{Nodes: 3})
	missing := c.Nodes()[2]
	if err := missing.Kill(); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "report.tar.gz")
	out, err := exec.CommandContext(t.Context(), serverBin(t), "debug", "bundle", "-n",
		strings.Join(c.ClientAddrs(), ";"),
		"-o", file, "--cpu-profile", "200ms").CombinedOutput()
	if err != nil {
		t.Fatalf("%v, %s", err, out)
	}
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	zip, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	found := map[string]string{}
	for archive := tar.NewReader(zip); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(archive)
		if err != nil {
			t.Fatal(err)
		}
		found[strings.TrimPrefix(h.Name, "raftmq-debug/")] = string(b)
	}
	want := map[string]string{
		"README.txt":              "NODE/log.txt",
		"status.json":             missing.ID,
		missing.ID + "/error.txt": "no answer",
	}
	for _, n := range c.Nodes()[:2] {
		for name, text := range map[string]string{
			"version.txt":    "raftmq ",
			"settings.txt":   "data-dir",
			"log.txt":        "caught up",
			"metrics.txt":    "\nraftmq_leader ",
			"goroutines.txt": "goroutine profile",
			"heap.pprof":     "",
			"cpu.pprof":      "",
		} {
			want[n.ID+"/"+name] = text
		}
	}
	for name, text := range want {
		if got := found[name]; got == "" || !strings.Contains(got, text) {
			t.Errorf("%s has no %q: %.300q", name, text, got)
		}
	}
}

func metricsOf(t *testing.T, n *cluster.Node) string {
	t.Helper()
	r, err := http.Get("http://" + n.Addrs.HTTP + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func monitoringFile(t *testing.T, name string) []byte {
	t.Helper()
	source, err := cluster.Source(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(filepath.Join(source, "docs", "monitoring", name))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func alertExpressions(t *testing.T) (list []string) {
	t.Helper()
	var file struct {
		Groups []struct {
			Rules []struct{ Expr string }
		}
	}
	if err := yaml.Unmarshal(monitoringFile(t, "alerts.yaml"), &file); err != nil {
		t.Fatal(err)
	}
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			list = append(list, r.Expr)
		}
	}
	return list
}

// dashboardExpressions are those of panels, and the selectors of variables, with Grafana's variables filled in.
func dashboardExpressions(t *testing.T) (list []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr string }
		}
		Templating struct {
			List []struct{ Definition string }
		}
	}
	if err := json.Unmarshal(monitoringFile(t, "grafana-dashboard.json"), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, p := range dashboard.Panels {
		for _, target := range p.Targets {
			list = append(list, target.Expr)
		}
	}
	for _, v := range dashboard.Templating.List {
		if inner, ok := strings.CutPrefix(v.Definition, "label_values("); ok {
			list = append(list, inner[:strings.LastIndex(inner, ",")])
		}
	}
	for i := range list {
		list[i] = strings.NewReplacer("$__rate_interval", "1m", "$job", "raftmq", "$topic", ".*", "$group", ".*").
			Replace(list[i])
	}
	return list
}
