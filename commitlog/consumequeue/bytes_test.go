package consumequeue

import (
	"math"
	"math/rand/v2"
	"path/filepath"
	"testing"
)

func TestBytesFollowWritesTrimsAndRestarts(t *testing.T) {
	w := newWorld(t)
	rnd := rand.New(rand.NewPCG(3, 4))
	for round := range 40 {
		for range 1 + rnd.IntN(80) {
			w.add("T", 0, 0)
		}
		w.write()
		switch round % 8 {
		case 3:
			point := w.set.Point(w.phy)
			if err := w.set.Flush(); err != nil || w.set.Close() != nil {
				t.Fatal(err)
			}
			w.open(point)
		case 5:
			if _, err := w.set.RaiseMin(w.phy / 2); err != nil {
				t.Fatal(err)
			}
		}
		q, want := w.set.QueueOf("T", 0), int64(0)
		for _, u := range w.want["T/0"][q.Min():] {
			want += int64(u.Size)
		}
		if got, exact, err := q.Bytes(); got != want || !exact || err != nil {
			t.Fatalf("round %d: %d bytes, want %d: %v", round, got, want, err)
		}
	}
}

func TestSizeBelowLeavesOutLaterRecords(t *testing.T) {
	w := newWorld(t)
	for range 100 {
		w.add("T", 0, 0)
		w.add("U", 0, 0)
	}
	w.write()
	q, want := w.set.QueueOf("T", 0), Size{Exact: true}
	for _, u := range w.want["T/0"] {
		if got, err := q.SizeBelow(u.PhyOffset); got != want || err != nil {
			t.Fatalf("below the record at %d: %+v, want %+v: %v", u.PhyOffset, got, want, err)
		}
		want.End++
		want.Bytes += int64(u.Size)
		if got, err := q.SizeBelow(u.End()); got != want || err != nil {
			t.Fatalf("below the end %d: %+v, want %+v: %v", u.End(), got, want, err)
		}
	}
}

func TestBytesOfALongQueueAreEstimatedUntilItIsMeasured(t *testing.T) {
	set, err := Open(Config{Dir: filepath.Join(t.TempDir(), "q"), FileSize: 30_000 * UnitSize}, Point{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close()
	batch, rnd, end := set.NewBatch(), rand.New(rand.NewPCG(5, 6)), int64(0)
	for n := range int64(2 * exactUnits) {
		u := Unit{PhyOffset: end, Size: int32(100 + rnd.Int64N(n/20+1))} // Messages grow over time.
		if err := batch.Add([]byte("T"), 0, n, u); err != nil || n%1000 == 999 && batch.Write() != nil {
			t.Fatal(n, err)
		}
		end = u.End()
	}
	q := set.QueueOf("T", 0)
	exactly := func(when string, want int64) {
		t.Helper()
		if got, exact, err := q.Bytes(); got != want || !exact || err != nil {
			t.Errorf("%s: %d bytes of %d, exact: %t: %v", when, got, want, exact, err)
		}
	}
	exactly("as written", end)
	q.meter.known, q.meter.extent = false, extent{} // as after a start
	if got, exact, err := q.Bytes(); math.Abs(float64(got)/float64(end)-1) > 0.02 || exact || err != nil {
		t.Errorf("%d bytes were estimated of %d: %v", got, end, err)
	}
	if err := q.Measure(func() bool { return true }); err != nil {
		t.Fatal(err)
	}
	exactly("measured", end)
	for _, first := range []int64{1, 17_000, 2*exactUnits - 5} {
		u, err := q.At(first)
		if _, trimErr := set.RaiseMin(u.PhyOffset); err != nil || trimErr != nil {
			t.Fatal(err, trimErr)
		}
		exactly("trimmed", end-u.PhyOffset)
	}
}
