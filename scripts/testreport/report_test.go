package main

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"
)

func TestReportOfTwoRuns(t *testing.T) {
	var out, results bytes.Buffer
	for _, flag := range []string{"-short", "-run=Later"} {
		events, _ := exec.Command("go", "test", "-json", "-vet=off", flag, "./testdata/sample").Output()
		if err := record(bytes.NewReader(events), &out, &results); err != nil {
			t.Fatal(err)
		}
	}
	const sample = "raftmq/scripts/testreport/testdata/sample"
	for _, want := range []string{"--- FAIL: TestFails", "the wrong value", "the last words", "FAIL\t" + sample,
		"ok  \t" + sample} {
		if strings.Count(out.String(), want) != 1 || strings.Contains(out.String(), "chatter") {
			t.Errorf("want %q once, and nothing of the other tests:\n%s", want, &out)
		}
	}
	skipped, err := neverRan(&results)
	if err != nil {
		t.Fatal(err)
	}
	if got := byReason(skipped); got != "sample.TestNeedsATool: install the tool\n" {
		t.Errorf("skipped: %q", got)
	}
	if got := arguments(skipped); got != "-run=^(TestNeedsATool)$\n"+sample+"\n" {
		t.Errorf("arguments: %q", got)
	}
}
