package messaging

// A relayed commit is a one-way commit that this node cannot carry out, even if it leads. The commit belongs to another
// broker group, or its user is not checked yet. This node cannot know whether a check will still ask for the outcome,
// so the log names each relayed commit that has to wait or is refused.

// Relay has this node call a commit's Forward until the result is final. awaited names what the commit needs, and is
// one of a few texts. Each text has its own list and limit, so a broker group that is down displaces no other
// commits.
func (ts *Transactions) Relay(awaited string, commit OneWayCommit) {
	if !commit.mayPublishAny() {
		return
	}
	list, _ := ts.relayed.LoadOrStore(awaited, new(waitingCommits))
	c := &waitingCommit{OneWayCommit: commit}
	if _, waits := list.(*waitingCommits).add(c); !waits {
		ts.warnOfTooManyCommits(c.relayedFields(awaited))
	}
}

// relayedLists yields each list of relayed commits, with what those commits wait for.
func (ts *Transactions) relayedLists(yield func(awaited string, list *waitingCommits) bool) {
	ts.relayed.Range(func(awaited, list any) bool { return yield(awaited.(string), list.(*waitingCommits)) })
}

func (ts *Transactions) hasRelayedCommits() bool {
	for _, list := range ts.relayedLists {
		if !list.isEmpty() {
			return true
		}
	}
	return false
}

func (ts *Transactions) repeatRelayedCommits() {
	for awaited, list := range ts.relayedLists {
		forwardCommits(list, func(c *waitingCommit, err error) {
			ts.logRelayResult(awaited, c, err)
			list.finish(c, Temporary(err))
		})
	}
}

func (ts *Transactions) logRelayResult(awaited string, c *waitingCommit, err error) {
	switch {
	case Temporary(err) && !c.warned:
		c.warned = true
		ts.s.Logger.Warn("a commit waits in this node's memory", c.relayedFields(awaited)...)
	case Temporary(err), err == nil && !c.warned:
	case err == nil:
		ts.s.Logger.Info("a waiting commit is passed on", c.relayedFields(awaited)...)
	default:
		ts.s.Logger.Warn("a waiting commit is refused", append(c.relayedFields(awaited), "error", err)...)
	}
}

// relayedFields has no id, because the id of another broker group's message is unknown.
func (c *waitingCommit) relayedFields(awaited string) []any {
	return append(c.commitFields(), "user", c.User, "awaits", awaited)
}
