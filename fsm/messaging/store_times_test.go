package messaging

import "testing"

func TestStoreTimesAreReadOnceAndInPortions(t *testing.T) {
	const queues = 2*maxTimeReads + 10
	var cache storeTimes
	reads := 0
	read := func(_ string, _ int32, offset int64) int64 {
		reads++
		return offset + 1
	}
	for known := 0; known < queues; {
		before, storeTime := known, cache.reader(read)
		known = 0
		for offset := range int64(queues) {
			if storeTime("T", 0, offset) == offset+1 {
				known++
			}
		}
		if known != reads || known > before+maxTimeReads || known < min(before+minTimeReads, queues) {
			t.Fatalf("%d times were known, and now %d are after %d reads in all", before, known, reads)
		}
	}
	for offset := range int64(3 * keptTimes) {
		cache.reader(read)("T", 1, offset)
	}
	if kept := len(cache.recent) + len(cache.older); kept > 2*keptTimes {
		t.Errorf("%d times are kept", kept)
	}
}
