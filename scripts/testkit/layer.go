package testkit

import (
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
)

// layerVariable is the one switch for how thoroughly the tests run. Without it, "go test" runs the quick layer.
const layerVariable = "TEST_LAYER"

const (
	layerQuick = "quick" // no processes, no slow tests, and samples of seeds and crash points
	layerCI    = "ci"    // all tests, with samples
	layerLong  = "long"  // all tests, with all seeds and crash points, on the real disk
)

// layer reads the variable at each call. That is how Go learns that a cached result depends on it.
func layer() string {
	switch name := os.Getenv(layerVariable); name {
	case "":
		return layerQuick
	case layerQuick, layerCI, layerLong:
		return name
	default:
		panic(fmt.Sprintf("%s is %q; allowed: %s, %s, %s", layerVariable, name, layerQuick, layerCI, layerLong))
	}
}

// Quick reports whether the tests run in the quick layer.
func Quick() bool { return layer() == layerQuick }

// Exhaustive reports whether a loop takes all its seeds and crash points. It never does under the race detector, which
// makes such a loop ten times slower.
func Exhaustive() bool { return layer() == layerLong && !Race() }

// Stride is the step of a loop that repeats one check for many seeds or crash points: 1 if the run is exhaustive, and
// otherwise n.
func Stride(n int) int {
	if Exhaustive() {
		return 1
	}
	return n
}

// Race reports whether this test runs under the race detector.
var Race = sync.OnceValue(func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
})

// Slow skips a test in the quick layer, unless the test was selected with -run.
func Slow(t testing.TB, reason string) {
	t.Helper()
	if Quick() && !selectedByName() {
		t.Skipf("%s; scripts/test runs it", reason)
	}
}

// TooSlowForRace skips a test under the race detector, unless the layer is long or the test was selected with -run.
// The other tests of its package must run the same goroutines. scripts/test runs the test without the detector.
func TooSlowForRace(t testing.TB) {
	t.Helper()
	if Race() && layer() != layerLong && !selectedByName() {
		t.Skip("it is too slow for the race detector; scripts/test runs it without")
	}
}

func selectedByName() bool { return flag.Lookup("test.run").Value.String() != "" }
