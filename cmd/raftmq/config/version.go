package config

import (
	"runtime/debug"
	"strings"
)

// Version is RaftMQ's own version. scripts/release reads this line.
const Version = "0.6.0"

// Revision returns the commit that this binary was built from, with "+dirty" if the source was changed. It is empty for
// a build outside a Git clone.
func Revision() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	revision, dirty := "", false
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			revision = s.Value[:min(12, len(s.Value))]
		case "vcs.modified":
			dirty = s.Value == "true"
		}
	}
	if revision != "" && dirty {
		revision += "+dirty"
	}
	return revision
}

// Build returns the version as other nodes and operators see it: with the commit, in the form of semantic versioning
// ("0.6.0+1a2b3c4d5e6f").
func Build() string {
	if revision := Revision(); revision != "" {
		return Version + "+" + strings.ReplaceAll(revision, "+", ".")
	}
	return Version
}
