package fsm

import "testing"

// The question for the leader's first byte releases the fetched segments, so retention can remove them just then.
func TestADeletionDuringTheLastComparisonRepeatsNoTransfer(t *testing.T) {
	logs := script(t, 9)
	leader := openFollower(t, t.TempDir(), nil)
	defer leader.close()
	applied := 0
	for ; leader.store.PublishedEnd() <= testSegment; applied++ {
		leader.fsm.Apply(logs[applied])
	}
	leader.snapshot(t, logs[applied-1].Index)
	meta, snapshot := leader.newest(t)
	low, end := leader.store.LogRange()
	if low != 0 {
		t.Fatalf("the log is [%d, %d), and the test needs its first segment", low, end)
	}

	f := openFollower(t, t.TempDir(), map[string]*follower{"leader": leader})
	defer f.close()
	src := f.sources["leader"]
	src.afterSum = func() {
		if src.bytes == end {
			if err := leader.store.Trim(testSegment); err != nil {
				t.Error(err)
			}
			awaitCleaned(t, leader.store)
		}
	}
	f.receive(t, "leader", snapshot)
	if first := leader.store.Stats().FileMin; src.bytes != end || first != testSegment {
		t.Errorf("%d bytes were sent for a log of %d bytes, whose files now begin at %d", src.bytes, end, first)
	}
	id, err := f.take(t, meta, snapshot)
	if err != nil {
		t.Fatal(err)
	}
	f.restore(t, id)
	if _, got := f.store.LogRange(); got != end {
		t.Errorf("the follower's log ends at %d, want %d", got, end)
	}
}
