// Command groups measures clusters of several broker groups on this machine: how the throughput grows with groups that
// have the same share of a processor, and how a large cluster spreads news. scripts/cluster starts the nodes.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

var (
	binary   = flag.String("binary", "bin/raftmq", "the raftmq executable")
	base     = flag.String("base", "", "another raftmq executable, which growth measures by turns with the first")
	script   = flag.String("script", "scripts/cluster", "the script that starts clusters")
	port     = flag.Int("port", 23876, "the first of 320 free ports")
	turns    = flag.Int("turns", 10, "how often each figure is measured")
	duration = flag.Duration("duration", 4*time.Second, "how long each measurement of the throughput takes")
	percent  = flag.Int("percent", 15, "how many percent of one processor the three nodes of a group get together")
	topics   = flag.Int("topics", 100_000, "how many topics the large cluster has")
)

// groupSize is the number of nodes in a broker group.
const groupSize = 3

func main() {
	flag.Parse()
	part := map[string]func(context.Context) error{"growth": growth, "large": large}[flag.Arg(0)]
	if part == nil || *turns < 1 {
		fmt.Fprintln(os.Stderr, "usage: groups [FLAGS] growth|large")
		os.Exit(2)
	}
	if err := part(context.Background()); err != nil {
		fmt.Fprintln(os.Stderr, "groups:", err)
		os.Exit(1)
	}
}

// nodes is a running cluster. Its nodes count from 0 here, and from 1 in the script.
type nodes struct {
	dir    string
	groups int
	server string // the executable
}

func start(ctx context.Context, server string, groups int) (*nodes, error) {
	dir, err := os.MkdirTemp("", "raftmq-groups-")
	if err != nil {
		return nil, err
	}
	n := &nodes{dir, groups, server}
	if err := n.script(ctx, "up", "--groups", fmt.Sprint(groups), "-p", fmt.Sprint(*port), "--",
		"--mapped-file-size-commit-log", "64MiB", "--clean-file-forcibly-enable=false"); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return n, nil
}

func (n *nodes) script(ctx context.Context, args ...string) error {
	cmd := exec.CommandContext(ctx, *script, append([]string{"-d", n.dir}, args...)...)
	cmd.Env = append(os.Environ(), "RAFTMQ_BIN="+n.server)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w: %s", *script, args[0], err, out)
	}
	return nil
}

func (n *nodes) close() {
	for i := range n.count() {
		_ = n.script(context.Background(), "kill", fmt.Sprint(i+1)) // It fails for a node that has ended.
	}
	_ = os.RemoveAll(n.dir)
}

func (n *nodes) count() int { return n.groups * groupSize }

func (n *nodes) addr(i int) string { return fmt.Sprint("127.0.0.1:", *port+10*i) }

func groupName(g int) string { return "raftmq-" + string(rune('a'+g)) }

func (n *nodes) pid(i int) int {
	text, _ := os.ReadFile(filepath.Join(n.dir, fmt.Sprint("n", i+1), "pid"))
	line, _, _ := strings.Cut(string(text), "\n")
	pid, _ := strconv.Atoi(line)
	return pid
}

// raftmq runs a command against the cluster, and returns its output.
func (n *nodes) raftmq(ctx context.Context, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, *binary, append(args, "--name-servers", n.addr(0))...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("raftmq %s: %w: %s", args[0], err, stderr.String())
	}
	return out, err
}

// processorTime adds up what all nodes have used.
func (n *nodes) processorTime() (sum time.Duration) {
	const tick = 10 * time.Millisecond
	for i := range n.count() {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.pid(i)))
		if _, rest, ok := strings.Cut(string(text), ") "); ok {
			for _, field := range strings.Fields(rest)[11:13] {
				ticks, _ := strconv.Atoi(field)
				sum += time.Duration(ticks) * tick
			}
		}
	}
	return sum
}

func median[T float64 | time.Duration](values []T) T {
	return slices.Sorted(slices.Values(values))[len(values)/2]
}
