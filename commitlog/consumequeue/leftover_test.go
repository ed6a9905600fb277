package consumequeue

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// withLeftovers is a world after a crash that came when the files of topic A were written, but no point. The log has
// lost their records.
func withLeftovers(t *testing.T, rebuild bool) *world {
	w := newWorld(t)
	w.burst("A", 3)
	w.flush()
	w.set.Close()
	w.cutTo(0)
	if rebuild {
		w.openEmpty()
	} else {
		w.open(Point{})
	}
	w.check()
	if _, err := os.Stat(filepath.Join(w.dir, "A", "7")); err != nil {
		t.Fatalf("the start has waited for the removal: %v", err)
	}
	return w
}

// TestLeftoversNeverComeBack: in whichever way the set continues, no later start finds a unit of before the crash.
func TestLeftoversNeverComeBack(t *testing.T) {
	for name, write := range map[string]func(w *world){
		"one queue is written at once": func(w *world) { w.add("A", 7, 99); w.write() },
		"all queues hold their units":  func(w *world) { w.burst("A", 1) },
		"no queue is used again":       func(*world) {},
		"the set is cleared": func(w *world) {
			if err := w.set.Clear(); err != nil {
				w.t.Fatal(err)
			}
			w.batch = w.set.NewBatch()
			w.add("A", 7, 99)
			w.write()
		},
	} {
		for _, rebuild := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, rebuild=%v", name, rebuild), func(t *testing.T) {
				w := withLeftovers(t, rebuild)
				write(w)
				w.burst("B", 5) // The point passes all units that are left over.
				point := w.flush()
				w.check()
				w.set.Close()
				w.open(point)
				w.check()
			})
		}
	}
}

func TestFewLeftoversFreeTheirSpaceAtOnce(t *testing.T) {
	for _, open := range []func(*world){(*world).openEmpty, func(w *world) { w.open(Point{}) }} {
		w := newWorld(t)
		w.add("A", 7, 1)
		w.write()
		w.set.Close()
		open(w)
		if _, err := os.Stat(filepath.Join(w.dir, "A", "7")); !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("the folder is still there: %v", err)
		}
	}
}

func TestNoTableHidesLeftovers(t *testing.T) {
	w := withLeftovers(t, false)
	if _, err := w.set.WriteTable(filepath.Join(t.TempDir(), "table"), w.phy); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(w.dir, "A", "7")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("a start with this table would take the folder for a new one: %v", err)
	}
}
