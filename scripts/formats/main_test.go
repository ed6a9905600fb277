package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	levelFile = "fsm/command/level.go"
	source    = "package command\nconst Newest Level = 5\nconst (\nKindA = iota + 1\nKindB\n)\nconst timeout = 3\n" +
		"type Put struct {\nName string `json:\"name\"`\n}\n"
)

func put(t *testing.T, root, name, text string) {
	t.Helper()
	path := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// recordedTree returns a small source tree whose formats are recorded for version 1.4.0.
func recordedTree(t *testing.T) string {
	root := t.TempDir()
	for _, folder := range append(folders, filepath.Dir(recordFile)) {
		put(t, root, folder+"/README", "")
	}
	put(t, root, levelFile, source)
	put(t, root, "commitlog/testdata/journal.golden", "01")
	put(t, root, upgradePage, "| 1.4 | this release | 5 |\n| 1.3 | `abc1234` | 4 |\n")
	if err := record(root, "1.4.0"); err != nil {
		t.Fatal(err)
	}
	return root
}

func TestChangedFormatNeedsAnotherVersion(t *testing.T) {
	edit := func(old, with string) string { return strings.Replace(source, old, with, 1) }
	for name, c := range map[string]struct{ file, text, want string }{
		"level":          {levelFile, edit("= 5", "= 6"), "now fsm/command Newest = 6"},
		"order of kinds": {levelFile, edit("KindB", "other\nKindB"), "was fsm/command KindB = 1 + 1"},
		"JSON key":       {levelFile, edit(`"name"`, `"id,omitempty"`), "now fsm/command Put = {id string}"},
		"new file":       {"membership/a.go", "package a\nconst tagsVersion = 2", "now membership tagsVersion = 2"},
		"golden file":    {"commitlog/testdata/journal.golden", "02", "journal.golden"},
		"other constant": {levelFile, edit("= 3", "= 4"), ""},
		"test":           {"fsm/a_test.go", "package a\nconst testVersion = 2", ""},
		"build of tests": {"fsm/a.go", "//go:build raftmq_newer\n\npackage a\nconst Newest = 6", ""},
	} {
		t.Run(name, func(t *testing.T) {
			root := recordedTree(t)
			put(t, root, c.file, c.text)
			err := check(root, "1.4.0")
			if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Fatalf("got %v, want %q", err, c.want)
			}
			if err := check(root, "1.5.0"); err == nil || !strings.Contains(err.Error(), "--record") {
				t.Errorf("a version without a record: %v", err)
			}
			if err := record(root, "1.5.0"); err != nil {
				t.Fatal(err)
			}
			if err := check(root, "1.5.0"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestPublishedVersionIsNotRecordedAgain(t *testing.T) {
	if err := record(recordedTree(t), "1.3.0"); err == nil || !strings.Contains(err.Error(), "abc1234") {
		t.Errorf("got %v", err)
	}
}

// TestListFindsTheRealFormats fails if a move or a rename hides formats from the list.
func TestListFindsTheRealFormats(t *testing.T) {
	lines, err := list("../..")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"Newest", "KindAppend", "TopicPut", "journalVersion", "tagsVersion", "helloVersion"} {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, " "+name+" = ") }) {
			t.Errorf("%s is not in the list", name)
		}
	}
}
