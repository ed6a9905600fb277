package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A place is a line of a file in the work tree.
type place struct {
	path string
	line int
}

var hunkHeader = regexp.MustCompile(`^@@ -\S+ \+(\d+)`)

// onlyChanged keeps the mutations in lines that were added or changed since a commit.
func onlyChanged(all []mutation, since string) ([]mutation, error) {
	git := exec.Command("git", "diff-index", "--unified=0", "--find-renames", "--end-of-options", since, "--", "*.go")
	git.Stderr = os.Stderr
	diff, err := git.Output()
	if err != nil {
		return nil, fmt.Errorf("list the changes since %s: %w", since, err)
	}
	changed := addedLines(string(diff))
	return slices.DeleteFunc(all, func(m mutation) bool { return !changed[place{m.path, m.line}] }), nil
}

// addedLines reads a unified diff that has no lines of context.
func addedLines(diff string) map[place]bool {
	added := map[place]bool{}
	var next place
	for line := range strings.SplitSeq(diff, "\n") {
		if path, ok := strings.CutPrefix(line, "+++ "); ok {
			next.path = strings.TrimPrefix(path, "b/")
		} else if header := hunkHeader.FindStringSubmatch(line); header != nil {
			next.line, _ = strconv.Atoi(header[1]) // The pattern allows only digits.
		} else if strings.HasPrefix(line, "+") {
			added[next] = true
			next.line++
		}
	}
	return added
}
