package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// neverRan returns the last reason of each test that was skipped in all runs.
func neverRan(results io.Reader) (map[testName]string, error) {
	skipped := map[testName]string{}
	ran := map[testName]bool{}
	for decoder := json.NewDecoder(results); decoder.More(); {
		var e event
		if err := decoder.Decode(&e); err != nil {
			return nil, err
		}
		if e.Action == "skip" {
			skipped[e.testName] = cmp.Or(e.Output, "no reason is given")
		} else {
			ran[e.testName] = true
		}
	}
	maps.DeleteFunc(skipped, func(name testName, _ string) bool { return ran[name] })
	return skipped, nil
}

// namesShown is how many tests are named for one reason.
const namesShown = 3

func byReason(skipped map[testName]string) string {
	tests := map[string][]string{}
	for name, reason := range skipped {
		tests[reason] = append(tests[reason], path.Base(name.Package)+"."+name.Test)
	}
	var text strings.Builder
	for _, reason := range slices.Sorted(maps.Keys(tests)) {
		names := slices.Sorted(slices.Values(tests[reason]))
		list := strings.Join(names[:min(len(names), namesShown)], ", ")
		if len(names) > namesShown {
			list += fmt.Sprintf(" and %d more", len(names)-namesShown)
		}
		fmt.Fprintf(&text, "%s: %s\n", list, reason)
	}
	return text.String()
}

// arguments returns one argument of "go test" on each line, or nothing if no test was skipped.
func arguments(skipped map[testName]string) string {
	if len(skipped) == 0 {
		return ""
	}
	packages := map[string]bool{}
	tests := map[string]bool{}
	for name := range skipped {
		topLevel, _, _ := strings.Cut(name.Test, "/")
		tests[topLevel] = true
		packages[name.Package] = true
	}
	return fmt.Sprintf("-run=^(%s)$\n%s\n", strings.Join(slices.Sorted(maps.Keys(tests)), "|"),
		strings.Join(slices.Sorted(maps.Keys(packages)), "\n"))
}
