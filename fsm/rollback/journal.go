package rollback

import (
	"slices"
	"sync"
	"time"
)

// Beyond these bounds a journal loses precision, so that it explains more offsets and never fewer.
const (
	maxReads = 16   // of one consumer group in one queue
	maxTold  = 1024 // offsets of one queue
)

// journal has the offsets that this process has given to clients. It ends ReturnTime after its first pull.
type journal struct {
	logEnd int64 // at the start of the process

	mu    sync.Mutex // guards what follows
	ends  time.Time
	reads map[groupQueue]*[]Read
	told  map[queue]*told
}

// Read says that pulls have taken a consumer group from one offset to another. From is 0 if the leader has accepted it.
type Read struct {
	From    int64 `json:"from"`
	To      int64 `json:"to"`
	MaySeek bool  `json:"maySeek,omitempty"`
}

// Report is what one node has given to one consumer group in one queue. Nodes exchange it as JSON.
type Report struct {
	// Complete is false if the node's journal has ended.
	Complete bool `json:"complete"`
	// LogEnd is where the node's log ended when its process started.
	LogEnd int64  `json:"logEnd"`
	Reads  []Read `json:"reads"`
}

// told has the results of all lookups in one queue.
type told struct {
	offsets   []int64
	dropped   int64 // the highest offset for which there was no room
	first     bool  // a client has asked for the first offset
	seekLimit int64 // the highest end that was told after that
}

func (t *told) add(offset int64) {
	switch {
	case slices.Contains(t.offsets, offset):
	case len(t.offsets) < maxTold:
		t.offsets = append(t.offsets, offset)
	default:
		t.dropped = max(t.dropped, offset)
	}
}

// noteTold does nothing on a follower, because the leader responds to all lookups.
func (g *Guard) noteTold(q queue, note func(*told)) {
	j := g.journal.Load()
	if j == nil || g.start.Load() == nil {
		return
	}
	if topic, ok := g.cfg.Tables.Topic(q.topic); !ok || q.id < 0 || q.id >= topic.ReadQueueNums {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.told[q] == nil {
		j.told[q] = &told{}
	}
	note(j.told[q])
}

// Served notes the response to a pull, before it is sent. It allocates nothing for a consumer that reads on.
func (g *Guard) Served(c Consumer, offset, next int64) {
	j := g.journal.Load()
	if j == nil || next <= offset {
		return
	}
	read := Read{From: offset, To: next, MaySeek: c.Sender != Push}
	if g.start.Load() != nil {
		read.From = 0
	}
	now := g.cfg.Now()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ends.IsZero() {
		j.ends = now.Add(ReturnTime)
	}
	if now.After(j.ends) {
		g.journal.Store(nil)
	}
	j.addLocked(c, read)
}

// Gave notes that a consumer group gets an offset without a pull: its stored offset, or the target of a reset.
func (g *Guard) Gave(group, topic string, queueID int32, offset int64) {
	g.Served(Consumer{Group: []byte(group), Topic: []byte(topic), QueueID: queueID}, 0, offset)
}

func (j *journal) addLocked(c Consumer, read Read) {
	reads := j.reads[groupQueue{string(c.Group), queue{string(c.Topic), c.QueueID}}]
	if reads == nil {
		reads = new([]Read)
		j.reads[groupQueue{string(c.Group), c.queue()}] = reads
	}
	for i := range *reads {
		r := &(*reads)[i]
		if r.From <= read.From && read.From <= r.To {
			r.To = max(r.To, read.To)
			return
		}
		if i == maxReads-1 {
			*r = Read{To: max(r.To, read.To)}
			return
		}
	}
	*reads = append(*reads, read)
}

// explains reports whether the leader has given an offset to a consumer.
func (j *journal) explains(c Consumer, offset int64, maySeek bool) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	reads := j.reads[groupQueue{string(c.Group), queue{string(c.Topic), c.QueueID}}]
	if reads != nil && slices.ContainsFunc(*reads, func(r Read) bool { return offset <= r.To }) {
		return true
	}
	t := j.told[queue{string(c.Topic), c.QueueID}]
	return t != nil && (maySeek && offset <= t.seekLimit || offset <= t.dropped || slices.Contains(t.offsets, offset))
}

// Report returns what this node has given to a consumer group in a queue.
func (g *Guard) Report(group, topic string, queueID int32) Report {
	j := g.journal.Load()
	if j == nil {
		return Report{}
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	report := Report{Complete: true, LogEnd: j.logEnd}
	if reads := j.reads[groupQueue{group, queue{topic, queueID}}]; reads != nil {
		report.Reads = slices.Clone(*reads)
	}
	return report
}
