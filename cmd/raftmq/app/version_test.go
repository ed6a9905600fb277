package app

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/config"
	"raftmq/fsm/command"
)

func TestVersionFlagAndCommandPrintTheSame(t *testing.T) {
	for _, arg := range []string{"--version", "version"} {
		var out strings.Builder
		root := NewRoot()
		root.SetOut(&out)
		root.SetArgs([]string{arg})
		if err := root.Execute(); err != nil || out.String() != readBuildInfo().String()+"\n" ||
			!strings.HasPrefix(out.String(), "raftmq "+config.Version) {
			t.Errorf("raftmq %s printed %q, %v", arg, out.String(), err)
		}
	}
}

func TestChartHasThisVersion(t *testing.T) {
	chart, err := os.ReadFile("../../../scripts/helm/raftmq/Chart.yaml")
	want := fmt.Sprintf("\nversion: %s\nappVersion: %[1]s\n", config.Version)
	if !strings.Contains(string(chart), want) {
		t.Errorf("Chart.yaml lacks %q: %v", want, err)
	}
}

func TestUpgradePageNamesThisVersionAndItsLevel(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/upgrade.md")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "| "+strings.TrimSuffix(config.Version, ".0")+" |") &&
			strings.Contains(line, fmt.Sprintf("| %d |", command.Newest)) {
			return
		}
	}
	t.Errorf("docs/operations/upgrade.md has no row for version %s with feature level %d", config.Version, command.Newest)
}
