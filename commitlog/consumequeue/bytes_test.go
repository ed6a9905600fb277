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
		q, floor, want := w.set.QueueOf("T", 0), int64(round/10*100), int64(0)
		for _, u := range w.want["T/0"][max(floor, q.Min()):] {
			want += int64(u.Size)
		}
		if got, err := q.Bytes(floor); got != want || err != nil {
			t.Fatalf("round %d: %d bytes, want %d: %v", round, got, want, err)
		}
	}
}

func TestBytesOfALongQueueAreEstimated(t *testing.T) {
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
	if got, err := q.Bytes(0); got != end || err != nil {
		t.Errorf("%d bytes were counted of %d: %v", got, end, err)
	}
	if got, err := q.Bytes(1); got != end-100 || err != nil {
		t.Errorf("%d bytes are left of %d without the first 100: %v", got, end, err)
	}
	if got, err := q.Bytes(0); math.Abs(float64(got)/float64(end)-1) > 0.02 || err != nil {
		t.Errorf("%d bytes were estimated of %d: %v", got, end, err)
	}
}
