package simulation

import (
	"bytes"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/command"
)

// checkedFSM compares what a node's state machine gets and produces with the history.
type checkedFSM struct {
	*fsm.FSM
	p *process
}

func (f checkedFSM) ApplyBatch(logs []*raft.Log) []any {
	p, w := f.p, f.p.w
	if !p.spend(inStore, 0) {
		return make([]any, len(logs))
	}
	w.locked(func() { p.applying = true; p.checkOrderLocked(logs) })
	results := f.FSM.ApplyBatch(logs)
	w.locked(func() { p.checkResultsLocked(logs, results) })
	p.compareBytes()
	w.locked(func() { p.applying = false })
	return results
}

func (f checkedFSM) Restore(snapshot io.ReadCloser) error {
	p, w := f.p, f.p.w
	if !p.spend(inStore, 0) {
		return errDead
	}
	err := f.FSM.Restore(snapshot)
	w.locked(func() {
		switch {
		case p.dead:
		case err == nil:
			if p.machine.process == p {
				w.tally.events["snapshot installed from a leader"]++
			}
			p.applied, p.compared = f.Applied(), 0
			w.noteLocked(p.machine, "has restored a snapshot, the last command in it is %d", p.applied)
		case !p.failing:
			w.failLocked(checkRuns, "%s cannot restore a snapshot: %v", p.id, err)
		}
	})
	if err == nil {
		p.compareBytes()
	}
	return err
}

// checkOrderLocked checks that a node applies the committed entries, each once and in order.
func (p *process) checkOrderLocked(logs []*raft.Log) {
	w, h := p.w, &p.w.history
	w.noteLocked(p.machine, "applies %d to %d", logs[0].Index, logs[len(logs)-1].Index)
	for _, l := range logs {
		w.commitLocked(p, positionOf(l))
		next := l.Index > p.applied
		for i := p.applied + 1; i < l.Index && next; i++ {
			next = h.entries[position{i, h.committed[i]}].kind != raft.LogCommand
		}
		if !w.checkLocked(checkApplied, next) {
			w.failLocked(checkApplied, "%s applies entry %d after entry %d", p.id, l.Index, p.applied)
		}
		p.applied = l.Index
	}
}

func (p *process) checkResultsLocked(logs []*raft.Log, results []any) {
	w := p.w
	if p.dead || p.doomed {
		return
	}
	same := func(a, b command.Result) bool {
		return a.QueueOffset == b.QueueOffset && a.PhyOffset == b.PhyOffset && (a.Err == nil) == (b.Err == nil)
	}
	for i, l := range logs {
		own, _ := results[i].(command.Results)
		if first, ok := w.history.results[l.Index]; !ok {
			w.history.results[l.Index] = own
		} else if !w.checkLocked(checkBytes, slices.EqualFunc(own, first, same)) {
			w.failLocked(checkBytes, "entry %d results in %v on %s, and in %v on another node", l.Index, own, p.id,
				first)
		}
		p.checkProgressLocked(l.Index)
	}
}

// checkProgressLocked checks that an entry adds the same to the running sums of all nodes, after a restart or a
// snapshot too. Otherwise the comparison of replicas would set a sound node aside.
func (p *process) checkProgressLocked(index uint64) {
	w := p.w
	before, _ := p.fsm.ProgressAt(index - 1)
	after, _ := p.fsm.ProgressAt(index)
	own := fsm.Progress{LogEnd: after.LogEnd, Log: after.Log - before.Log, Tables: after.Tables - before.Tables}
	if first, ok := w.history.progress[index]; !ok {
		w.history.progress[index] = own
	} else if !w.checkLocked(checkSums, own == first) {
		w.failLocked(checkSums, "entry %d adds %+v on %s, and %+v on another node", index, own, p.id, first)
	}
}

// checkEnd checks that an entry ends at the same offset of the commit log on all nodes, during a replay too.
func (p *process) checkEnd(at store.Position) {
	w := p.w
	w.locked(func() {
		if end, ok := w.history.ends[at.RaftIndex]; !ok {
			w.history.ends[at.RaftIndex] = at.LogEnd
		} else if !w.checkLocked(checkIndex, end == at.LogEnd) {
			w.failLocked(checkIndex, "entry %d ends at offset %d on %s, and at %d on another node", at.RaftIndex,
				at.LogEnd, p.id, end)
		}
	})
}

// endAfter is the end of the commit log after an entry that was applied.
func (h *history) endAfter(index uint64) int64 {
	for ; index > 0; index-- {
		if end, ok := h.ends[index]; ok {
			return end
		}
	}
	return 0
}

// checkRecovered checks that a store comes back with exactly the bytes of the entries that it claims to have.
func (p *process) checkRecovered() {
	w, at := p.w, p.store.Recovered()
	low, end := p.store.LogRange()
	w.locked(func() {
		w.noteLocked(p.machine, "has recovered its store up to entry %d, offset %d", at.RaftIndex, uint64(end))
		if want := w.history.endAfter(at.RaftIndex); low < end && !w.checkLocked(checkIndex, end == want) {
			w.failLocked(checkIndex, "%s recovers entry %d with offset %d, and it ends at %d", p.id, at.RaftIndex,
				end, want)
		}
		if low == end { // a log that was being replaced comes back empty
			p.flushed = 0
		} else if !w.checkLocked(checkFlush, end >= p.flushed) {
			w.failLocked(checkFlush, "%s recovers up to offset %d, and had flushed up to %d", p.id, end, p.flushed)
		}
	})
	p.compareBytes()
}

// compareBytes compares what is new in a node's commit log with the history, or adds it there.
func (p *process) compareBytes() {
	w, h := p.w, &p.w.history
	low, end := p.store.LogRange()
	for at := max(low, p.compared); at < end; at = p.compared {
		own, release, err := p.store.ReadLog(at, int(end-at))
		if err != nil {
			p.fatal(err)
			return
		}
		w.locked(func() {
			if p.dead {
				return
			}
			if at > int64(len(h.bytes)) {
				w.failLocked(checkBytes, "%s has bytes at offset %d, and no node had those before them", p.id, at)
				return
			}
			n := min(len(own), len(h.bytes)-int(at))
			if !w.checkLocked(checkBytes, bytes.Equal(own[:n], h.bytes[at:][:n])) {
				w.failLocked(checkBytes, "%s has other bytes than another node at offsets %d to %d", p.id, at,
					int(at)+n)
			}
			h.bytes = append(h.bytes, own[n:]...)
		})
		p.compared = at + int64(len(own))
		release()
	}
}

// checkFlushedLocked checks that the bytes of the entries up to index are durable, in the commit log or staged for it.
func (p *process) checkFlushedLocked(index uint64) {
	w, need := p.w, p.w.history.endAfter(index)
	flushed := max(p.flushed, p.store.Stats().FlushedTo)
	if seal, ok := p.staging.Sealed(); ok && (seal.Replaces || seal.From <= flushed) {
		flushed = max(flushed, seal.To)
	}
	if !w.checkLocked(checkFlush, flushed >= need) {
		w.failLocked(checkFlush, "%s drops the entries up to %d, which end at offset %d, and has flushed up to %d",
			p.id, index, need, flushed)
	}
}
