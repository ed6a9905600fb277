package sample

import (
	"os"
	"testing"
)

func TestPasses(t *testing.T) { t.Log("chatter") }

func TestFails(t *testing.T) { t.Error("the wrong value") }

func TestNeedsATool(t *testing.T) {
	t.Log("chatter")
	t.Skip("install the tool")
}

func TestRunsLater(t *testing.T) {
	if testing.Short() {
		t.Skip("not now")
	}
}

func TestNeverEnds(t *testing.T) {
	t.Log("the last words")
	os.Exit(3)
}
