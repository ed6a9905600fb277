package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// testName names a test, or a package if Test is empty.
type testName struct{ Package, Test string }

// event is a line of "go test -json". In the file of results, Output is the reason of a skip.
type event struct {
	testName
	Action string
	Output string `json:",omitempty"`
}

// record prints the last line of each package, and the output of the tests that failed or did not end. It writes the
// result of each test to results.
func record(events io.Reader, out, results io.Writer) error {
	running := map[testName][]string{} // the output so far
	lines := bufio.NewScanner(events)
	for lines.Scan() {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			fmt.Fprintln(out, lines.Text())
			continue
		}
		switch e.Action {
		case "build-output":
			fmt.Fprint(out, e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				running[e.testName] = append(running[e.testName], e.Output)
			}
		case "pass", "fail", "skip":
			output := running[e.testName]
			delete(running, e.testName)
			if e.Test == "" {
				endPackage(e, output, running, out)
			} else if err := endTest(e, output, out, results); err != nil {
				return err
			}
		}
	}
	return lines.Err()
}

func endPackage(e event, output []string, running map[testName][]string, out io.Writer) {
	for name, unfinished := range running { // A panic or a timeout has ended them.
		if name.Package == e.Package {
			fmt.Fprint(out, strings.Join(unfinished, ""))
			delete(running, name)
		}
	}
	if e.Action != "fail" && len(output) > 0 {
		output = output[len(output)-1:]
	}
	fmt.Fprint(out, strings.Join(output, ""))
}

// logged matches the first line of a test's message, after the name of its file.
var logged = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

func endTest(e event, output []string, out, results io.Writer) error {
	switch e.Action {
	case "fail":
		fmt.Fprintf(out, "--- FAIL: %s in %s\n", e.Test, e.Package)
		for _, line := range output {
			if !strings.HasPrefix(strings.TrimSpace(line), "--- FAIL: "+e.Test+" ") {
				fmt.Fprint(out, line)
			}
		}
	case "skip":
		for _, line := range output {
			if message := logged.FindStringSubmatch(line); message != nil {
				e.Output = message[1]
			}
		}
	}
	return json.NewEncoder(results).Encode(e)
}
