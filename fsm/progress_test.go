package fsm

import (
	"math"
	"net/netip"
	"testing"

	"github.com/hashicorp/raft"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// Batches of any size give the same distance at each entry, and so does a replay after a restart.
func TestEqualReplicasKeepTheirDistance(t *testing.T) {
	logs := script(t, 5)
	one, dir := openReplica(t, t.TempDir(), nil), t.TempDir()
	defer one.store.Close()
	other := openReplica(t, dir, nil)
	other.fsm.ApplyBatch(logs[:len(logs)/2])
	if err := other.store.Close(); err != nil {
		t.Fatal(err)
	}
	other = openReplica(t, dir, nil)
	defer other.store.Close()
	other.fsm.ApplyBatch(logs)
	distances := map[Distance]bool{}
	var last Progress
	for _, l := range logs {
		one.fsm.ApplyBatch([]*raft.Log{l})
		last, _ = one.fsm.ProgressAt(math.MaxUint64)
		theirs, ok := other.fsm.ProgressAt(l.Index)
		if !ok || theirs.Index != l.Index || last.Index != l.Index {
			t.Fatalf("at entry %d: %+v and %+v", l.Index, last, theirs)
		}
		distances[theirs.DistanceFrom(last)] = true
	}
	if _, end := one.store.LogRange(); len(distances) != 1 || last.LogEnd != end || last.Log == 0 || last.Tables == 0 {
		t.Errorf("%d distances; %+v, the log ends at %d", len(distances), last, end)
	}
}

func TestProgressOfOldEntriesIsForgotten(t *testing.T) {
	var h history
	h.begin(10, 0)
	const newest = 10 + 2*(keptEntries+100)
	for index := uint64(12); index <= newest; index += 2 {
		h.add(effects{index: index, logEnd: int64(index)})
	}
	const oldest = newest - 2*(keptEntries-1)
	cases := map[uint64]uint64{oldest - 1: 0, oldest: oldest, oldest + 3: oldest + 2, newest + 9: newest}
	for asked, want := range cases {
		if p, ok := h.at(asked); ok != (want > 0) || p.Index != want || p.LogEnd != int64(want) {
			t.Errorf("at %d: %+v, want entry %d", asked, p, want)
		}
	}
}

func TestMessagesCountOnlyInTheSumOfTheLog(t *testing.T) {
	r, host := openReplica(t, t.TempDir(), nil), netip.MustParseAddrPort("10.0.0.1:1")
	defer r.store.Close()
	r.fsm.ApplyBatch(script(t, 5)[:3])
	before, _ := r.fsm.ProgressAt(math.MaxUint64)
	entry, start := command.BeginAppend(command.AppendEntryHead(nil))
	entry = record.Append(entry, &record.Message{Topic: []byte("T"), BornHost: host, StoreHost: host})
	r.fsm.Apply(&raft.Log{Index: before.Index + 1, Term: 1, Data: command.EndAppend(entry, start, 1)})
	if after, _ := r.fsm.ProgressAt(math.MaxUint64); after.Log == before.Log || after.Tables != before.Tables {
		t.Errorf("a message has changed the progress from %+v to %+v", before, after)
	}
}
