//go:build linux

// Package steps tests the shell functions with which scripts/test runs its steps.
package steps

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

// cheapSuites is scripts/test with other steps. The steps left and right can only end together. The step last
// interrupts the run if it is asked to, and then ends with status 0, as a storm does. With MEANWHILE, the step left
// outlasts all stages.
const cheapSuites = `
set -uo pipefail
. "$STEPS/run.sh"
. "$STEPS/long.sh"
form=short only=() poll_seconds=0.02
note() { echo "$1" >>bin/ran; [ "$1" != "${FAIL:-}" ]; }
left() { echo >bin/pipe && note left; }
right() { read -r <bin/pipe && note right; }
last() {
  note last
  [ -z "${INTERRUPT:-}" ] || bash -c 'trap "exit 0" TERM; kill "$1"; while :; do sleep 0.02; done' - $$
}
ci() { step lint note lint; }
first_lane() { suite 1 left left; }
second_lane() { suite 1 right right; }
last_lane() { suite 1 last last; }
release() { stage first_lane second_lane; stage last_lane; }
if [ -n "${MEANWHILE:-}" ]; then
  left() { echo >bin/pipe && until [ -f "$scratch/last.line" ]; do sleep 0.02; done && sleep 0.5 && note left; }
  release() { meanwhile first_lane; stage second_lane; stage last_lane; }
fi
open_kept_steps || exit
ln -sf "$(type -P true)" "$scratch/testreport"
: >bin/ran
run_long
`

const newRepository = `
git init -q . && mkdir bin jepsen && mkfifo bin/pipe && echo bin >.gitignore
printf '%s\n' before '<!-- scripts/test writes from here -->' outdated '<!-- scripts/test writes up to here -->' after \
  >jepsen/RESULTS.md
git add . && git -c user.name=test -c user.email=test@example.invalid commit -qm first
`

// shellInRepository returns a function that runs a script in a new repository, checks its status, and returns its
// output.
func shellInRepository(t *testing.T) func(script string, status int) string {
	t.Helper()
	testkit.Slow(t, "it needs git and flock")
	steps, err := filepath.Abs(".")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	shell := func(script string, status int) string {
		t.Helper()
		cmd := exec.Command("bash", "-c", script)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "STEPS=" + steps}
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != status {
			t.Fatalf("got %v, want status %d:\n%s", err, status, out)
		}
		return string(out)
	}
	shell(newRepository, 0)
	return shell
}

func TestLongRunWarnsOfLittleSpace(t *testing.T) {
	shell := shellInRepository(t)
	// The disk has 100 GiB, apart from its reserved blocks.
	const disk = `; df() { echo heading; echo $((gib << 20)) $(((100 - gib) << 20)); }`
	if out := shell("gib=57"+disk+cheapSuites, 0); !strings.Contains(out, "Free 7 GiB,") {
		t.Errorf("want a warning about 7 GiB, got:\n%s", out)
	}
	if out := shell("gib=50"+disk+cheapSuites, 0); strings.Contains(out, "warning") {
		t.Errorf("want no warning, got:\n%s", out)
	}
}

func TestLongRunContinuesAndWritesItsTable(t *testing.T) {
	shell := shellInRepository(t)
	runs := func(setup string, status int, want ...string) {
		t.Helper()
		shell(setup+cheapSuites, status)
		if got := strings.Fields(shell("sort bin/ran", 0)); !slices.Equal(got, want) {
			t.Fatalf("with %q, the steps %v have run, want %v", setup, got, want)
		}
	}
	pageHas := func(parts ...string) {
		t.Helper()
		page := shell("cat jepsen/RESULTS.md", 0)
		for _, part := range parts {
			if strings.Count(page, part) != 1 || strings.Contains(page, "outdated") {
				t.Fatalf("want a new table with %q, got:\n%s", part, page)
			}
		}
	}
	runs("FAIL=lint INTERRUPT=1", 143, "last", "left", "lint", "right")
	runs("FAIL=lint", 1, "last", "lint")
	pageHas("`lint` | **failed** | 2 |", "`left` | passed | 0 |", "`last` | passed | 0 |")
	runs("", 0, "lint")
	pageHas("before\n", "`lint` | passed | 2 |", "`right` | passed | 0 |", "\nafter\n")
	runs("echo change >source.go", 0, "last", "left", "lint", "right")
	runs("echo another change >source.go; MEANWHILE=1", 0, "last", "left", "lint", "right")
}

func TestShortFormIsPlannedToFit(t *testing.T) {
	testkit.Slow(t, "it needs bash")
	out, err := exec.Command("../test", "--long", "--plan").CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	_, total, _ := strings.Cut(strings.TrimSpace(string(out)), "planned minutes: ")
	minutes, err := strconv.Atoi(total)
	if err != nil || minutes > 150 {
		t.Errorf("want at most 150 minutes:\n%s", out)
	}
}
