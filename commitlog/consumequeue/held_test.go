package consumequeue

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/mappedfile"
	"raftmq/scripts/testkit"
)

// burst writes one batch with units for more closed queues than a batch opens.
func (w *world) burst(topic string, perQueue int) {
	w.t.Helper()
	for range perQueue {
		for id := range int32(maxOpenedInBatch + 1) {
			w.add(topic, id, int64(id))
		}
	}
	w.write()
}

func (w *world) flush() Point {
	w.t.Helper()
	point := w.set.Point(w.phy)
	if err := w.set.Flush(); err != nil {
		w.t.Fatal(err)
	}
	return point
}

func TestHeldUnitsAreReadBeforeTheirFilesExist(t *testing.T) {
	w := newWorld(t)
	w.burst("A", 60) // more than one file holds
	w.check()
	if _, err := os.Stat(filepath.Join(w.dir, "A")); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("the batch has waited for files: %v", err)
	}
	if _, repaired, err := w.set.Repair(w.set.QueueOf("A", 3)); repaired || err != nil {
		t.Fatalf("files that are not written yet were taken for lost: %v", err)
	}
	if got, err := w.set.QueueOf("A", 3).measure(59, 60); got != int64(w.want["A/3"][59].Size) || err != nil {
		t.Fatalf("the last record has %d bytes: %v", got, err)
	}
	point := w.flush()
	w.set.Close()
	w.open(point)
	w.burst("A", 3) // each queue is now partly in files and partly in memory
	w.check()
	if w.flush(); w.set.holding.bytes.Load() != 0 {
		t.Errorf("%d bytes are held after a flush", w.set.holding.bytes.Load())
	}
	w.check()
}

// TestKillWithHeldUnits: whatever was held when the table was written or at the kill, the next start has every unit,
// and so has the one after it, which reads the files.
func TestKillWithHeldUnits(t *testing.T) {
	w := newWorld(t)
	rnd := rand.New(rand.NewPCG(5, 6))
	path := filepath.Join(t.TempDir(), "table")
	var point Point
	for range 12 {
		topic := string(rune('A' + rnd.IntN(3)))
		for _, step := range rnd.Perm(3) {
			switch step {
			case 0:
				w.burst(topic, 1+rnd.IntN(3))
			case 1:
				if flushed := w.flush(); rnd.IntN(2) == 0 { // else the kill comes before the point is written
					point = flushed
				}
			case 2:
				if _, err := w.set.WriteTable(path, w.phy); err != nil {
					t.Fatal(err)
				}
			}
		}
		w.set.Close()
		s, from, err := OpenTable(testConfig(w.dir), path, point, 0, w.phy, true)
		if err != nil {
			t.Fatal(err)
		}
		w.set, w.batch = s, s.NewBatch()
		w.replay(min(from, point.PhyOffset))
		w.check()
	}
	point = w.flush()
	w.set.Close()
	w.open(point)
	w.check()
}

func TestHeldUnitsBesideFlushes(t *testing.T) {
	w := newWorld(t)
	w.set.Close()
	c := testConfig(w.dir)
	c.FS, c.MaxOpenFiles = faultfile.New(), 16
	var err error
	if w.set, err = Open(c, Point{}, 0); err != nil {
		t.Fatal(err)
	}
	w.batch = w.set.NewBatch()
	var flushes sync.WaitGroup
	for range 10 {
		flushes.Go(func() {
			if err := w.set.Flush(); err != nil {
				t.Error(err)
			}
		})
		for range 3 {
			w.burst("A", 2)
			w.check()
		}
	}
	flushes.Wait()
	w.flush()
	w.check()
}

func TestHeldUnitsOnAFullDisk(t *testing.T) {
	disk := &fullDisk{FS: faultfile.New()}
	w := newWorld(t)
	w.set.Close()
	c := testConfig(w.dir)
	c.FS = disk
	var err error
	if w.set, err = Open(c, Point{}, 0); err != nil {
		t.Fatal(err)
	}
	w.batch = w.set.NewBatch()
	w.burst("A", 2)
	for failures := 0; ; failures++ {
		disk.left.Store(25)
		err := w.set.Flush()
		w.check()
		if err == nil && failures > 0 {
			break
		}
		if !errors.Is(err, mappedfile.ErrNoSpace) {
			t.Fatal(err)
		}
	}
	if n := w.set.holding.bytes.Load(); n != 0 {
		t.Errorf("%d bytes are held after a flush", n)
	}
}

func TestHeldUnitsAreBounded(t *testing.T) {
	testkit.TooSlowForRace(t)
	w := newWorld(t)
	w.set.Close()
	var err error
	if w.set, err = Open(Config{Dir: w.dir, FileSize: RocketMQFileSize}, Point{}, 0); err != nil {
		t.Fatal(err)
	}
	w.batch = w.set.NewBatch()
	const perQueue = 1000
	for range maxHeldBytes/(maxOpenedInBatch*perQueue*UnitSize) + 3 {
		w.burst("A", perQueue)
		if n := w.set.holding.bytes.Load(); n > maxHeldBytes+perQueue*UnitSize {
			t.Fatalf("%d bytes are held", n)
		}
	}
	w.check()
}
