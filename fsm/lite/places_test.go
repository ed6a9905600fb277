package lite

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"raftmq/commitlog/liteindex"
)

func TestEachPlaceHasItsTurnBeforeAnotherHasThree(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var q placeQueue
	passedBy := map[liteindex.Place]map[liteindex.Place]int{} // by waiting place
	for step := range 20_000 {
		p := liteindex.Place(random.IntN(300))
		if q.has(p) != (passedBy[p] != nil) || q.isEmpty() != (len(passedBy) == 0) {
			t.Fatalf("step %d: the queue is wrong about place %d, or about being empty", step, p)
		}
		if filling := step/1000%2 == 0; filling && !q.has(p) {
			q.add(p)
			passedBy[p] = map[liteindex.Place]int{}
			continue
		}
		p, ok := q.take()
		if ok != (len(passedBy) > 0) || ok && passedBy[p] == nil {
			t.Fatalf("step %d: took %d, %t from %d places", step, p, ok, len(passedBy))
		}
		delete(passedBy, p)
		for waiting, turns := range passedBy {
			turns[p]++
			if turns[p] > 2 {
				t.Fatalf("step %d: place %d has passed place %d three times", step, p, waiting)
			}
		}
	}
}

func TestAMillionPlacesTakeLessThanAMegabyte(t *testing.T) {
	liveBytes := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := liveBytes()
	var q placeQueue
	for p := range liteindex.Place(1_000_000) {
		q.add(p)
	}
	if taken := liveBytes() - before; taken >= 1_000_000 {
		t.Errorf("the queue takes %d bytes", taken)
	}
	runtime.KeepAlive(q)
}
