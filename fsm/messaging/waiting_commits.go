package messaging

import (
	"sync"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// mostWaitingCommits bounds the commits that a node repeats for one user.
const mostWaitingCommits = 1024

// waitingCommits has the commits that were refused for a temporary cause, such as a full disk or a bucket that is away,
// and that neither their producer nor a check will repeat. They are only in this node's memory.
//
// A commit is unchecked until its half message can be read. So each user has its own list and limit, and cannot
// displace the commits of other users.
type waitingCommits struct {
	mu     sync.Mutex
	byUser map[string]map[commitKey]*waitingCommit
}

// commitKey is equal for a commit and for a gateway's repeats of it.
type commitKey struct {
	queueOffset, phyOffset int64
	group                  string
}

type waitingCommit struct {
	End
	user     string
	underWay bool // guarded by waitingCommits.mu
}

func (c *waitingCommit) key() commitKey { return commitKey{c.QueueOffset, c.PhyOffset, c.Group} }

// ChecksHaveEnded reports whether a transaction can still be committed, although no check will ask for it. An end that
// is being replicated counts, because it may be a presumed rollback.
func (ts *Transactions) ChecksHaveEnded(half int64) bool {
	if ts.s.duplicates.isEnding(half) { // This comes first, because an end leaves that state after it has its outcome.
		return true
	}
	outcome := ts.s.tables.HalfOutcome(half)
	return outcome == command.Presumed || outcome == command.GivenUp
}

// CommitLate is End for a user's one-way commit after the checks have ended. After a temporary failure, this node
// repeats the commit whenever it leads, so the request and its functions must stay valid after done.
func (ts *Transactions) CommitLate(user string, req End, done func(error)) {
	ts.End(req, func(err error) {
		if Temporary(err) && req.mayPublishAny() {
			c := &waitingCommit{End: req, user: user}
			if known, waits := ts.waiting.add(c); !known {
				ts.warnOfLateCommit(c, waits, err)
			}
		}
		done(err)
	})
}

// repeatCommits tries each waiting commit once, and does not wait for the results.
func (ts *Transactions) repeatCommits() {
	if ts.waiting.isEmpty() || !ts.s.raft.State().Ready || ts.s.MayStore() != nil {
		return
	}
	for _, c := range ts.waiting.begin() {
		ts.End(c.End, func(err error) {
			ts.waiting.finish(c, Temporary(err))
			if err == nil {
				ts.s.Logger.Info("a late commit has succeeded", "id", ts.idOf(c))
			} else if !Temporary(err) {
				ts.warnOfLateCommit(c, false, err)
			}
		})
	}
}

// warnOfLateCommit is not throttled, because its line can be the only trace of a committed message.
func (ts *Transactions) warnOfLateCommit(c *waitingCommit, retrying bool, err error) {
	ts.s.Logger.Warn("a late commit has failed, and no check will ask for it again",
		append(c.logFields(), "id", ts.idOf(c), "user", c.user, "retrying", retrying, "error", err)...)
}

func (ts *Transactions) idOf(c *waitingCommit) string {
	return string(record.AppendMessageID(nil, ts.s.StoreHost, c.PhyOffset))
}

// add reports whether a commit was waiting already, and whether it waits now.
func (w *waitingCommits) add(c *waitingCommit) (known, waits bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch own := w.byUser[c.user]; {
	case own[c.key()] != nil:
		return true, true
	case len(own) >= mostWaitingCommits:
		return false, false
	case own == nil:
		w.byUser[c.user] = map[commitKey]*waitingCommit{}
	}
	w.byUser[c.user][c.key()] = c
	return false, true
}

func (w *waitingCommits) isEmpty() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.byUser) == 0
}

// begin returns the commits that are not being repeated. The caller calls finish for each commit.
func (w *waitingCommits) begin() (due []*waitingCommit) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, own := range w.byUser {
		for _, c := range own {
			if !c.underWay {
				c.underWay = true
				due = append(due, c)
			}
		}
	}
	return due
}

func (w *waitingCommits) finish(c *waitingCommit, keep bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.underWay = false
	if keep {
		return
	}
	delete(w.byUser[c.user], c.key())
	if len(w.byUser[c.user]) == 0 {
		delete(w.byUser, c.user)
	}
}
