package app

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

// manualPage matches the path by which a message names a page of the manual.
var manualPage = regexp.MustCompile(`\bdocs/[a-z0-9/-]+\.md\b`)

// installedPage returns the file of a page such as docs/README.md, or "" if the manual is not installed. An archive
// has the manual beside the program, and a package has it in /usr/share/raftmq.
func installedPage(page string) string {
	program, err := os.Executable()
	if err != nil {
		return ""
	}
	for _, folder := range []string{".", "../share/raftmq"} {
		path := filepath.Join(filepath.Dir(program), folder, page)
		if _, err := os.Stat(path); err == nil {
			return path
		}
	}
	return ""
}

// installedPages returns the files of the pages that a message names.
func installedPages(message string) (paths []string) {
	for _, page := range manualPage.FindAllString(message, -1) {
		if path := installedPage(page); path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	return paths
}
