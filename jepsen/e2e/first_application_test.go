package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/jepsen/cluster"
)

// TestFirstApplication runs the Go program of docs/getting-started/first-application.md against one node, and expects
// the output that the page shows. scripts/test-java does the same with the Java program.
func TestFirstApplication(t *testing.T) {
	long(t)
	t.Parallel()
	page, err := os.ReadFile("../../docs/getting-started/first-application.md")
	if err != nil {
		t.Fatal(err)
	}
	block := func(language string) string {
		_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
		text, _, found := strings.Cut(rest, "```")
		if !found {
			t.Fatalf("the page has no block of the language %s", language)
		}
		return text
	}
	source, program := filepath.Join(t.TempDir(), "main.go"), filepath.Join(t.TempDir(), "first")
	if err := os.WriteFile(source, []byte(block("go")), 0o600); err != nil {
		t.Fatal(err)
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-w", "-o", program, source)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}

	c := startCluster(t, cluster.Config{Nodes: 1})
	ctx, address := withTimeout(t, 3*time.Minute), c.ClientAddrs()[0]
	create := exec.CommandContext(ctx, serverBin(t), "topic", "create", "orders", "--queues", "4",
		"--name-servers", address, "--timeout", "1m")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("topic create: %v\n%s", err, out)
	}
	run := exec.CommandContext(ctx, program)
	run.Env = append(os.Environ(), "NAMESRV_ADDR="+address)
	out, err := run.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	printed := slices.Collect(strings.Lines(string(out)))
	for want := range strings.Lines(block("text")) {
		if !slices.Contains(printed, want) {
			t.Errorf("the program did not print %q:\n%s", want, out)
		}
	}
}
