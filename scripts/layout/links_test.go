package layout

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	codeBlock    = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	codeSpan     = regexp.MustCompile("`[^`]*`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN_ -]`)
	// manualPath matches a path into the manual. A heading can precede it in quotes, or follow it as an anchor.
	manualPath = regexp.MustCompile(`(?:"([A-Z][\w ]+)\\?" in )?\b(docs/[\w/-]+\.(?:md|yaml|json|png)(?:#[\w-]+)?)`)
)

// anchorOf returns the anchor that GitHub gives to a heading.
func anchorOf(title string) string {
	title = markdownLink.ReplaceAllString(strings.ToLower(title), "")
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(title, ""), " ", "-")
}

// leadsSomewhere reports whether the file of a target exists, and has a heading or an element for its anchor.
func leadsSomewhere(root fs.FS, target string) bool {
	file, anchor, _ := strings.Cut(target, "#")
	if anchor == "" {
		_, err := fs.Stat(root, file)
		return err == nil
	}
	text, err := fs.ReadFile(root, file)
	if err != nil {
		return false
	}
	prose := codeBlock.ReplaceAllString(string(text), "")
	if strings.Contains(prose, `<a id="`+anchor+`">`) {
		return true
	}
	headings := heading.FindAllStringSubmatch(prose, -1)
	return slices.ContainsFunc(headings, func(m []string) bool { return anchorOf(m[1]) == anchor })
}

// targetsOf returns what a file refers to within the repository, as paths from its root.
func targetsOf(file, text string) []string {
	var targets []string
	for line := range strings.Lines(text) {
		if !strings.Contains(line, "docs/") {
			continue
		}
		for _, m := range manualPath.FindAllStringSubmatch(line, -1) {
			target := m[2]
			if m[1] != "" {
				target += "#" + anchorOf(m[1])
			}
			targets = append(targets, target)
		}
	}
	if path.Ext(file) != ".md" {
		return targets
	}
	prose := codeSpan.ReplaceAllString(codeBlock.ReplaceAllString(text, ""), "")
	for _, m := range markdownLink.FindAllStringSubmatch(prose, -1) {
		switch {
		case strings.HasPrefix(m[1], "#"):
			targets = append(targets, file+m[1])
		case !strings.Contains(m[1], "://"):
			targets = append(targets, path.Join(path.Dir(file), m[1]))
		}
	}
	return targets
}

func brokenLinks(t *testing.T, root fs.FS) []string {
	t.Helper()
	var broken []string
	err := fs.WalkDir(root, ".", func(file string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := file != "." && strings.HasPrefix(d.Name(), ".")
		if d.IsDir() && (hidden || slices.Contains([]string{"bin", "node_modules", "target"}, d.Name())) {
			return fs.SkipDir
		}
		if !d.Type().IsRegular() || file == "scripts/layout/links_test.go" {
			return nil
		}
		content, err := fs.ReadFile(root, file)
		if err != nil || slices.Contains(content, 0) { // Only binary files have zero bytes.
			return err
		}
		for _, target := range targetsOf(file, string(content)) {
			if !leadsSomewhere(root, target) {
				broken = append(broken, fmt.Sprintf("%s -> %s", file, target))
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return broken
}

// TestLinks checks the links of all Markdown files, and the paths into the manual in all text files. One of these
// files is testdata/released-links.txt, which lists the links that released versions show to their users.
func TestLinks(t *testing.T) {
	for _, link := range brokenLinks(t, os.DirFS("../..")) {
		t.Errorf("no such file or heading: %s", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	page := "# The `first` step\n```\n# comment\n[code](none.md)\n```\n" +
		"[good](#the-first-step) [good](../main.go) [bad](#comment) [bad](b.md) [external](https://example.com)\n"
	got := brokenLinks(t, fstest.MapFS{
		"docs/a.md": {Data: []byte(page)},
		"main.go":   {Data: []byte(`"The first step" in docs/a.md, "Other steps" in docs/a.md, docs/a.md#x, docs/c.md`)},
	})
	want := []string{
		"docs/a.md -> docs/a.md#comment",
		"docs/a.md -> docs/b.md",
		"main.go -> docs/a.md#other-steps",
		"main.go -> docs/a.md#x",
		"main.go -> docs/c.md",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got the broken links %q, want %q", got, want)
	}
}

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	root := os.DirFS("../..")
	text, err := fs.ReadFile(root, index)
	if err != nil {
		t.Fatal(err)
	}
	pages, err := fs.Glob(root, "docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("no pages were found: %v", err)
	}
	listed := targetsOf(index, string(text))
	for _, page := range pages {
		if !slices.Contains(listed, page) {
			t.Errorf("%s has no link to %s", index, page)
		}
	}
}
