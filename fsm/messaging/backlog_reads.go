package messaging

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// slowRead is how long a read takes at least if its records were not in memory.
	slowRead = 100 * time.Microsecond
	// paceFor is how long reads of a backlog are paced after a slow one.
	paceFor = time.Second
	// freeFor is how long they are not paced after they have failed to catch up.
	freeFor = 5 * time.Second
	// maxPacedReads bounds how many reads wait for each worker, and with it how long they wait. Further ones are served
	// at once.
	maxPacedReads = 64
	// longestRest bounds a worker's pause after one read.
	longestRest = 10 * time.Millisecond
)

// backlogReads keeps consumers that read old messages from the disk out of the way of sends. A page fault holds its
// processor, and Go cannot give that to another goroutine meanwhile. A few such consumers would hold all of them, and
// each step of a send would wait. So while reads of a backlog are slow and messages are being stored, workers serve
// these reads. There is one for two processors, and it rests for twice as long as a slow read has taken.
//
// A consumer must still catch up. If the waiting reads do not move through the log three times as fast as it grows,
// the pacing stops. Pulls and receives share the workers and these rules.
type backlogReads struct {
	s     *Service
	began time.Time
	until atomic.Int64 // since began; reads are paced until then
	free  atomic.Int64 // likewise; they are not paced until then
	end   atomic.Int64 // of the log at the last slow read
	paced atomic.Uint64

	mu      sync.Mutex
	closed  bool
	credit  int64          // bytes by which recent reads were faster than they must be
	waiting chan pacedRead // sent to with mu held
}

// pacedRead is a pull or a receive that waits for a worker. One of its methods is called, once.
type pacedRead interface {
	serve(*Service)
	release(*Service)
}

func (r *Read) serve(s *Service)   { s.readAgain(r) }
func (r *Read) release(s *Service) { s.parked.release(r) }

// pacedFrom is where a read stood when it began to wait. Both are 0 if it has not waited.
type pacedFrom struct{ behind, end int64 }

// start starts the workers. They end with the Service.
func (b *backlogReads) start(s *Service) {
	b.s, b.began = s, s.Now()
	if !s.PaceBacklogReads {
		return
	}
	workers := max(runtime.GOMAXPROCS(0)/2, 1)
	b.waiting = make(chan pacedRead, workers*maxPacedReads)
	for range workers {
		s.wg.Go(b.work)
	}
}

func (b *backlogReads) now() int64 { return int64(b.s.Now().Sub(b.began)) }

func (b *backlogReads) logEnd() int64 {
	_, end := b.s.store.LogRange()
	return end
}

func (b *backlogReads) isBacklog(behind int64) bool { return behind > b.s.BacklogBytes }

// notePull is called after each pull has read the store.
func (b *backlogReads) notePull(r *Read, took time.Duration) {
	if r.paced.behind > 0 {
		b.checkProgress(r.paced, b.s.Queues.BytesBehind(r.Topic, r.QueueID, r.Result.NextBeginOffset))
		r.paced = pacedFrom{}
	}
	b.note(took, r.Result.BehindBytes)
}

// note begins or extends the pacing if a read was slow, and the log has grown since the last slow one.
func (b *backlogReads) note(took time.Duration, behind int64) {
	if b.waiting == nil || took < slowRead || !b.isBacklog(behind) {
		return
	}
	if end := b.logEnd(); b.end.Swap(end) != end {
		b.until.Store(b.now() + int64(paceFor))
	}
}

// checkProgress compares how much a paced read has gained on the end of the log with how much the log grew meanwhile.
func (b *backlogReads) checkProgress(from pacedFrom, behind int64) {
	grown, gained := max(b.logEnd()-from.end, 0), from.behind-behind
	limit := b.s.BacklogBytes / 8
	b.mu.Lock()
	defer b.mu.Unlock()
	// A read of a sparse queue gains much. It must not hide that others fall behind.
	if b.credit = min(b.credit+min(gained-2*grown, grown), limit); b.credit < -limit {
		b.credit = 0
		b.free.Store(b.now() + int64(freeFor))
	}
}

// pacing reports whether reads of a backlog wait for a worker now.
func (b *backlogReads) pacing() bool {
	until := b.until.Load()
	return until != 0 && b.now() < until && b.now() >= b.free.Load()
}

// take reports whether a worker will serve the pull.
func (b *backlogReads) take(r *Read) bool {
	if !b.pacing() {
		return false
	}
	behind := b.s.Queues.BytesBehind(r.Topic, r.QueueID, r.Offset)
	if !b.isBacklog(behind) {
		return false
	}
	r.Keep()
	if r.paced = (pacedFrom{behind, b.logEnd()}); b.enqueue(r) {
		return true
	}
	r.paced = pacedFrom{}
	return false
}

// enqueue reports whether there was room for the read to wait.
func (b *backlogReads) enqueue(r pacedRead) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed || len(b.waiting) == cap(b.waiting) {
		return false
	}
	b.paced.Add(1)
	b.waiting <- r
	return true
}

func (b *backlogReads) work() {
	var owed time.Duration // of rest; negative after a timer that was late
	for {
		select {
		case r := <-b.waiting:
			began := time.Now()
			r.serve(b.s)
			if took := time.Since(began); took >= slowRead {
				owed += min(2*took, longestRest)
			}
		case <-b.s.ctx.Done():
			return
		}
		if owed > 0 {
			began := time.Now()
			time.Sleep(owed)
			owed = max(owed-time.Since(began), -longestRest)
		}
	}
}

// close releases the reads that wait, and has later ones served at once. The workers have ended.
func (b *backlogReads) close() {
	b.mu.Lock()
	b.closed = true
	b.mu.Unlock()
	b.release()
}

// release ends the waiting. The clients of pulls read again.
func (b *backlogReads) release() {
	for range len(b.waiting) {
		select {
		case r := <-b.waiting:
			r.release(b.s)
		default:
			return
		}
	}
}
