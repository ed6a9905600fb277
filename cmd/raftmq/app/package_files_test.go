package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/cmd/raftmq/cli/clitest"
)

// TestFilesOfThePackages: the command line of the systemd unit and the configuration file that packages install are
// accepted, and so is every example in that file.
func TestFilesOfThePackages(t *testing.T) {
	files := filepath.Join("..", "..", "..", "scripts", "packaging", "files")
	unit, err := os.ReadFile(filepath.Join(files, "raftmq.service"))
	if err != nil {
		t.Fatal(err)
	}
	settings, err := os.ReadFile(filepath.Join(files, "raftmq.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	_, command, _ := strings.Cut(string(unit), "\nExecStart=/usr/bin/raftmq server ")
	command, _, _ = strings.Cut(command, "\n")
	const installed = "/etc/raftmq/raftmq.yaml"
	if !strings.Contains(command, installed) {
		t.Fatalf("the unit runs raftmq server %q", command)
	}
	lines := strings.Split(string(settings), "\n")
	examples := 0
	for i, line := range append([]string{""}, lines...) {
		example, ok := strings.CutPrefix(line, "#")
		if i > 0 && (!ok || example == "" || example[0] == ' ') {
			continue
		}
		text := string(settings) + "\n" + example + "\n"
		args := strings.Fields(strings.ReplaceAll(command, installed, clitest.SettingsFile(t, text)))
		if _, err := parse(t, args...); err != nil {
			t.Errorf("with %q: %v", example, err)
		}
		examples++
	}
	if examples < 4 {
		t.Errorf("only %d examples were found", examples)
	}
}
