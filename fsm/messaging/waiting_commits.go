package messaging

import (
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// mostWaitingCommits bounds the commits that a node repeats.
const mostWaitingCommits = 256

// waitingCommits has the commits that were refused for a temporary cause, such as a full disk or a bucket that is away,
// and that neither their producer nor a check will repeat. They are only in this node's memory.
type waitingCommits struct {
	mu   sync.Mutex
	ends map[*End]bool // true while a repeat is under way
}

// ChecksHaveEnded reports whether a transaction can still be committed, although no check will ask for it.
func (ts *Transactions) ChecksHaveEnded(half int64) bool {
	outcome := ts.s.tables.HalfOutcome(half)
	return outcome == command.Presumed || outcome == command.GivenUp
}

// CommitLate is End for a one-way commit after the checks have ended. After a temporary failure, this node repeats the
// commit whenever it leads, so the request and its functions must stay valid after done.
func (ts *Transactions) CommitLate(req End, done func(error)) {
	ts.End(req, func(err error) {
		if Temporary(err) && req.mayPublishAny() {
			id := string(record.AppendMessageID(nil, ts.s.StoreHost, req.PhyOffset))
			ts.s.Logger.Warn("a late commit has failed, and no check will ask for it again",
				append(req.logFields(), "id", id, "retrying", ts.waiting.add(&req), "error", err)...)
		}
		done(err)
	})
}

// repeatCommits tries each waiting commit once, and does not wait for the results.
func (ts *Transactions) repeatCommits() {
	if !ts.s.raft.State().Ready {
		return
	}
	for _, req := range ts.waiting.begin() {
		ts.End(*req, func(err error) { ts.waiting.finish(req, err) })
	}
}

// add reports whether there was room for a commit.
func (w *waitingCommits) add(req *End) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.ends) >= mostWaitingCommits {
		return false
	}
	if w.ends == nil {
		w.ends = map[*End]bool{}
	}
	w.ends[req] = false
	return true
}

// begin returns the commits that are not being repeated. The caller calls finish for each commit.
func (w *waitingCommits) begin() (due []*End) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for req, underWay := range w.ends {
		if !underWay {
			w.ends[req] = true
			due = append(due, req)
		}
	}
	return due
}

func (w *waitingCommits) finish(req *End, err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if Temporary(err) {
		w.ends[req] = false
	} else {
		delete(w.ends, req)
	}
}
