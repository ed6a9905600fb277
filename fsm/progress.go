package fsm

import (
	"crypto/rand"
	"hash/crc32"
	"sort"
	"sync"

	"raftmq/fsm/command"
)

// Progress is what Apply has produced up to an entry, as running sums. They cost a few additions per
// entry and no reading, so that replicas can be compared all the time (package audit).
//
// The sums begin with each run. Replicas that apply the same entries with the same results keep the
// same Distance from each other.
type Progress struct {
	// Run names the time since this process started or last restored a snapshot.
	Run    string
	Index  uint64 // of the last command entry that is included
	LogEnd int64
	Log    uint64 // sum over the checksums of each entry's log bytes
	Tables uint64 // sum over all other commands and whether they were refused
}

// Distance is the difference between the progress of two replicas at the same entry.
type Distance struct {
	Runs        [2]string
	logEnd      int64
	log, tables uint64
}

// DistanceFrom returns the distance from another replica's progress at the same entry.
func (p Progress) DistanceFrom(o Progress) Distance {
	return Distance{[2]string{p.Run, o.Run}, p.LogEnd - o.LogEnd, p.Log - o.Log, p.Tables - o.Tables}
}

// ProgressAt returns this node's progress at the last command entry up to index that it has
// applied. It returns false if that is too long ago. Any goroutine may call it.
func (f *FSM) ProgressAt(index uint64) (Progress, bool) { return f.history.at(index) }

// effects are those of one entry.
type effects struct {
	index       uint64
	logEnd      int64 // 0: the entry has appended nothing
	log, tables uint32
}

func (e *effects) addCommand(c command.Command, refusal error) {
	if c.Kind == command.KindMark {
		return
	}
	e.tables += uint32(c.Kind)
	if refusal != nil {
		e.tables = ^e.tables
	}
	e.tables = crc32.Update(e.tables, castagnoli, c.Payload)
}

// keptEntries is for how many entries the progress is kept: those of a few seconds at full speed.
const keptEntries = 8192

// history is the progress at the newest entries.
type history struct {
	mu    sync.Mutex
	run   string
	ring  []sums // the n-th entry of the run is at n modulo keptEntries
	added int
}

type sums struct {
	index       uint64
	logEnd      int64
	log, tables uint64
}

// begin starts a run at a snapshot.
func (h *history) begin(index uint64, logEnd int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.run, h.ring, h.added = rand.Text(), append(h.ring[:0], sums{index: index, logEnd: logEnd}), 1
}

func (h *history) add(e effects) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.ring[(h.added-1)%keptEntries]
	// The odd factor makes the same effect count differently at another index.
	weight := 2*e.index + 1
	s.index, s.logEnd = e.index, max(s.logEnd, e.logEnd)
	s.log += weight * uint64(e.log)
	s.tables += weight * uint64(e.tables)
	if len(h.ring) < keptEntries {
		h.ring = append(h.ring, s)
	} else {
		h.ring[h.added%keptEntries] = s
	}
	h.added++
}

func (h *history) at(index uint64) (Progress, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	oldest := h.added - len(h.ring)
	n := sort.Search(len(h.ring), func(i int) bool { return h.ring[(oldest+i)%keptEntries].index > index })
	if n == 0 {
		return Progress{}, false
	}
	s := h.ring[(oldest+n-1)%keptEntries]
	return Progress{Run: h.run, Index: s.index, LogEnd: s.logEnd, Log: s.log, Tables: s.tables}, true
}
