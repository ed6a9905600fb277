package layout

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var pipeIntoQuietGrep = regexp.MustCompile(`[^|]\|\s*grep( +-\w+)* +-\w*q`)

// grep -q ends at its first match. The command before it can then die of a broken pipe, and with pipefail the match
// counts as a failure.
func TestScriptsDoNotPipeIntoQuietGrep(t *testing.T) {
	scripts := os.DirFS("..")
	err := fs.WalkDir(scripts, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		content, err := fs.ReadFile(scripts, path)
		if err != nil {
			return err
		}
		text := string(content)
		if !strings.HasSuffix(path, ".sh") && !strings.HasPrefix(text, "#!/usr/bin/env bash") {
			return nil
		}
		for _, match := range pipeIntoQuietGrep.FindAllStringIndex(text, -1) {
			line := 1 + strings.Count(text[:match[1]], "\n")
			t.Errorf("scripts/%s:%d: grep -q can break this pipe; redirect grep's output to /dev/null", path, line)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
