package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestReleasedCommands: each command and flag of the first release is there, as scripts use them. One that is renamed
// keeps its old name beside the new one.
func TestReleasedCommands(t *testing.T) {
	text, err := os.ReadFile(filepath.Join("testdata", "released-commands.txt"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		words := strings.Fields(line)
		path := words
		for i, w := range words {
			if w[0] == '-' {
				path = words[:i]
				break
			}
		}
		cmd, rest, err := NewRoot().Find(path)
		if err != nil || len(rest) > 0 {
			t.Errorf("there is no command %q: %v", path, err)
			continue
		}
		for _, w := range words[len(path):] {
			name, long := strings.CutPrefix(w, "--")
			if long && cmd.Flag(name) == nil || !long && cmd.Flags().ShorthandLookup(w[1:]) == nil {
				t.Errorf("%s has no flag %s", cmd.CommandPath(), w)
			}
		}
	}
}
