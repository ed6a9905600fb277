// Command formats keeps two builds with different formats from having one version number. scripts/release runs it.
//
// It lists the feature level and the formats that the source states, and compares them with the list that was recorded
// for the version. It cannot see a change of bytes that changes no constant, JSON key or golden file: the tests of each
// format catch those.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	recordFile  = "scripts/formats/recorded.txt"
	upgradePage = "docs/operations/upgrade.md"
	versionFile = "cmd/raftmq/config/version.go"
)

func main() {
	root := flag.String("root", ".", "folder of the source")
	version := flag.String("version", "", "version of raftmq")
	write := flag.Bool("record", false, "record the formats of a version that has not been published")
	flag.Parse()
	do := check
	if *write {
		do = record
	}
	if err := do(*root, *version); err != nil {
		fmt.Fprintln(os.Stderr, "scripts/release:", err)
		os.Exit(1)
	}
}

// check fails unless the source has the formats that were recorded for its version.
func check(root, version string) error {
	now, err := list(root)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(filepath.Join(root, recordFile))
	if err != nil {
		return err
	}
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	if lines[0] != "version "+version {
		return fmt.Errorf("%s is for %s, and this is %s: run scripts/release --record and commit the file",
			recordFile, lines[0], version)
	}
	changes := slices.Concat(missing("  was ", lines[1:], now), missing("  now ", now, lines[1:]))
	if len(changes) == 0 {
		return nil
	}
	return fmt.Errorf("formats have changed, and the version is still %s:\n%s\nRaise the version in %s. "+
		"If %[1]s has not been published, scripts/release --record accepts the changes",
		version, strings.Join(changes, "\n"), versionFile)
}

// missing returns the lines that others lacks, each behind a prefix.
func missing(prefix string, lines, others []string) []string {
	var found []string
	for _, line := range lines {
		if !slices.Contains(others, line) {
			found = append(found, prefix+line)
		}
	}
	return found
}

// record writes the list for a version, unless the upgrade page names the commit that it was published from.
func record(root, version string) error {
	if version == "" {
		return errors.New("-version is missing")
	}
	page, err := os.ReadFile(filepath.Join(root, upgradePage))
	if err != nil {
		return err
	}
	row := "(?m)^\\| " + regexp.QuoteMeta(strings.TrimSuffix(version, ".0")) + "(?:\\.0)? \\| `([0-9a-f]+)`"
	if published := regexp.MustCompile(row).FindSubmatch(page); published != nil {
		return fmt.Errorf("%s says that %s was published from commit %s: raise the version in %s",
			upgradePage, version, published[1], versionFile)
	}
	lines, err := list(root)
	if err != nil {
		return err
	}
	text := "version " + version + "\n" + strings.Join(lines, "\n") + "\n"
	return os.WriteFile(filepath.Join(root, recordFile), []byte(text), 0o644)
}
