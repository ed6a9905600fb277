package modeltest

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
)

var (
	programsFlag = flag.Int("programs", 0, "run this many programs (200 if -duration is not given)")
	durationFlag = flag.Duration("duration", 0, "run programs for this much real time")
	seedFlag     = flag.Uint64("seed", 0, "the seed of the first program; each further one adds 1")
	failuresFlag = flag.Int("failures", 1, "stop after this many programs have failed")
	hangsFlag    = flag.Duration("hangs", time.Minute, "the real time after which a program counts as hanging")
	replayFlag   = flag.String("replay", "", "a file with a program to run instead of those in testdata")
	brokersFlag  = flag.Int("broker-groups", 0, "1 or 2; without it, every eighth seed has 2")
	withoutFlag  = flag.String("without", "", "leave out the steps that have one of these words, separated by commas")
)

// reportsPerRule is how many of the failures that break one rule are shrunk and reported.
const reportsPerRule = 3

func isLeftOut(s step) bool {
	words := strings.Split(*withoutFlag, ",")
	return slices.ContainsFunc(words, func(word string) bool { return slices.Contains(s, word) })
}

func brokerGroupsOf(seed uint64) int {
	if *brokersFlag != 0 {
		return *brokersFlag
	} else if seed%8 == 0 {
		return 2
	}
	return 1
}

// Without flags the same programs run each time. A longer run begins at a random seed.
func TestRandomPrograms(t *testing.T) {
	runPrograms(t, 200, func(seed uint64) features { return features{brokerGroups: brokerGroupsOf(seed)} })
}

func TestTieredPrograms(t *testing.T) {
	runPrograms(t, 40, func(seed uint64) features { return features{brokerGroups: brokerGroupsOf(seed), tiered: true} })
}

func TestLitePrograms(t *testing.T) {
	runPrograms(t, 80, func(seed uint64) features { return features{brokerGroups: 1, tiered: seed%4 == 0, lite: true} })
}

func runPrograms(t *testing.T, byDefault int, featuresOf func(seed uint64) features) {
	limit, first := *programsFlag, *seedFlag
	if limit == 0 && *durationFlag == 0 {
		limit, first = byDefault/testkit.Stride(4), max(first, 1)
	} else if first == 0 {
		first = 1 + rand.Uint64N(1<<40)
	}
	began, events, broken := time.Now(), map[string]int{}, map[string]int{}
	n, failed := 0, 0
	for ; (limit == 0 || n < limit) && (*durationFlag == 0 || time.Since(began) < *durationFlag) &&
		failed < *failuresFlag; n++ {
		seed := first + uint64(n)
		p := slices.DeleteFunc(generate(seed, featuresOf(seed)), isLeftOut)
		if v := run(t, p, events, nil); v != nil {
			failed++
			if broken[v.rule]++; broken[v.rule] <= reportsPerRule {
				t.Errorf("seed %d: %s", seed, report(t, shrunk(t, p, v), v))
			}
		}
	}
	t.Logf("%d programs from seed %d in %v, %d failed %v", n, first, time.Since(began).Round(time.Millisecond), failed,
		broken)
	for _, event := range slices.Sorted(maps.Keys(events)) {
		t.Logf("%9d %s", events[event], event)
	}
}

func shrunk(t *testing.T, p program, v *violation) program {
	return shrink(p, func(p program) bool {
		again := run(t, p, map[string]int{}, nil)
		return again != nil && again.rule == v.rule
	})
}

// report describes a failure with its program, and with a trace if it happens again.
func report(t *testing.T, p program, v *violation) string {
	for range 20 {
		var trace strings.Builder
		if again := run(t, p, map[string]int{}, &trace); again != nil {
			return fmt.Sprintf("%s: %s\n\nThe program:\n%v\nWhat happens:\n%s", again.rule, again.detail, p, &trace)
		}
	}
	return fmt.Sprintf("%s: %s\n\nThe program, which did not fail again:\n%v", v.rule, v.detail, p)
}

func TestAPrintedProgramReadsBack(t *testing.T) {
	p := generate(1, features{brokerGroups: 2, tiered: true})
	if again, err := parse("# a comment\n\n" + p.String()); err != nil || again.String() != p.String() {
		t.Fatalf("the program\n%vreads back as\n%v(error %v)", p, again, err)
	}
	for _, bad := range []string{"sned b 1 x", "send b 1", "send b 5 x"} {
		if _, err := parse(bad); err == nil {
			t.Errorf("%q is taken for a step", bad)
		}
	}
}

func TestShrinkingLeavesOnlyWhatFails(t *testing.T) {
	p, _ := parse("wait 7\nsend c 7 y\nbackup\nsend b_c 3 y\nrecall\nwait 3\n")
	fails := func(p program) bool { return strings.Contains(p.String(), " y\nrecall") }
	if got := shrink(p, fails).String(); got != "send b 1 y\nrecall\n" {
		t.Fatalf("it shrinks to\n%s", got)
	}
}

// The model allows a new group older messages, as a broker group must give them while it doubts its copy.
func TestANewGroupBeginsAtTheEndOfEachShare(t *testing.T) {
	for _, client := range stockClients {
		p, err := parse("place b both\nwait 1\nsend b 7 x\ncool\nwait 1\nstart a b " + client + " all last\nsend b 2 x\n")
		if err != nil {
			t.Fatal(err)
		}
		var trace strings.Builder
		if events := map[string]int{}; run(t, p, events, &trace) != nil || events["listener"] != 2 {
			t.Errorf("the listener must get the last 2 messages:\n%s", &trace)
		}
	}
}

// The offset at which a broker group lets a new consumer group begin is not from before the restore.
func TestANewGroupBeginsAtTheEndAfterARestore(t *testing.T) {
	p, err := parse("place b both\nrestore\nsend b 7 x\ncool\nwait 1\nstart a b pull all last\nsend b 2 x\n")
	if err != nil {
		t.Fatal(err)
	}
	var trace strings.Builder
	events := map[string]int{}
	if run(t, p, events, &trace) != nil || events["listener"] != 2 {
		t.Errorf("the listener must get the last 2 messages:\n%s", &trace)
	}
}

// The programs in testdata have each found a fault.
func TestKeptPrograms(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.txt")
	if *replayFlag != "" {
		files = []string{*replayFlag}
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			text, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			p, err := parse(string(text))
			if err != nil {
				t.Fatal(err)
			}
			var trace strings.Builder
			if v := run(t, p, map[string]int{}, &trace); v != nil {
				t.Errorf("%s: %s\n%s", v.rule, v.detail, &trace)
			} else if *replayFlag != "" {
				t.Logf("\n%s", &trace)
			}
		})
	}
}
