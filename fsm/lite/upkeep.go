package lite

import (
	"context"
	"slices"
	"time"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

const (
	saveEvery = time.Second
	// manyRows is the size of the state at which a reset or an expiry saves between its commands.
	manyRows = 40_000
	// tidyEvery is the pause between two looks at the in-flight streams, and each auditRounds-th look audits the lines.
	tidyEvery   = 5 * time.Second
	auditRounds = 12
	// abandonedAfter is how long overdue entries wait for a consumer, and a line for a receive.
	abandonedAfter = time.Minute
)

// saveRegularly keeps the replicated state small. Each horizon is a round old, so that it passes neither a take that is
// under way nor the index of the next leader.
func (t *term) saveRegularly() {
	select {
	case <-t.state.Begun():
	case <-t.ctx.Done():
		return
	}
	for horizon := int64(0); t.sleep(saveEvery); {
		indexed := t.index.To()
		if t.state.Rows() > 0 {
			t.save(t.ctx, min(horizon, indexed))
		}
		horizon = indexed
		t.countDeferred()
	}
}

// save does nothing on a full disk. The rows stay until a later save, and acknowledgements continue.
func (s *Service) save(ctx context.Context, horizon int64) {
	if err := command.Await(ctx, s.cfg.ProposeRecords, proposalOf(command.LiteSave{Horizon: horizon})); err != nil {
		s.cfg.Logger.Debug("could not write the offsets of lite topics to the log, retrying", "error", err)
	}
}

func (s *Service) saveIfLarge(ctx context.Context) {
	if s.state.Rows() >= manyRows {
		s.save(ctx, s.index.To())
	}
}

func (t *term) tidyRegularly() {
	for round := 1; t.sleep(tidyEvery); round++ {
		t.removeSilent()
		lines := t.lines.tidy(abandonedAfter)
		if t.awaitAll(t.ctx) != nil {
			continue
		}
		t.newNames.forgetFailed()
		t.tidyEntries(lines)
		if round%auditRounds == 0 {
			t.audit(lines)
		}
	}
}

// tidyEntries drops the entries that no consumer will finish, and frees the streams whose held messages are gone.
func (t *term) tidyEntries(lines []*line) {
	wildcards := map[inflight.Subscription]bool{}
	for _, l := range lines {
		wildcards[l.Subscription] = wildcards[l.Subscription] || l.LiteMember == everyone
	}
	now, abandoned := t.cfg.Now().UnixMilli(), map[inflight.Subscription][]int64{}
	for _, k := range t.entries.StreamKeys() {
		stream, err := t.byID(k.Subscription, k.Stream)
		if err != nil {
			return
		}
		overdueAt := now
		if stream.ID != 0 {
			overdueAt -= abandonedAfter.Milliseconds()
			t.noticeTrim(k, &stream)
			// After a restart of all nodes, the clients need some time to repeat their sets.
			if time.Since(t.began) < abandonedAfter || wildcards[k.Subscription] ||
				t.sets.IsSubscribed(k.Subscription, stream.Name) {
				continue
			}
		}
		if !t.entries.IsBlocked(k, 0, overdueAt) {
			abandoned[k.Subscription] = append(abandoned[k.Subscription], k.Stream)
		}
	}
	for of, streams := range abandoned {
		for some := range slices.Chunk(streams, commandStreams) {
			forget := command.LiteForget{Topic: of.Topic, Group: of.Group, Millis: now, Streams: some}
			_ = t.cfg.Commit(t.ctx, forget) // The next round tries again.
		}
	}
}

// noticeTrim looks again at a stream whose first unfinished message is gone.
func (t *term) noticeTrim(k inflight.Key, stream *liteindex.Stream) {
	if stream.FirstPosition < t.floor(k.Topic) {
		_, _ = t.unfinished(k.Topic, stream, 1) // It raises the stream's first offset.
	}
	if stream.Offset < stream.First {
		t.Moved(k.Subscription, k.Stream)
	}
}

// audit repeats the filling of all lines, in case an event was lost. That is a bug unless the clock was set back, so it
// counts each stream that is still ready, unchanged and in no line after its event was due and has had time to arrive.
func (t *term) audit(lines []*line) {
	type suspect struct {
		line   *line
		stream liteindex.Stream
		head   inflight.Entry
	}
	var suspects []suspect
	for _, l := range lines {
		_ = t.eachReady(l, func(stream *liteindex.Stream) { // The next audit tries again.
			if !t.lines.knows(l, stream) {
				head, _ := t.entries.Head(inflight.StreamKey(l.Subscription, stream.ID))
				suspects = append(suspects, suspect{l, *stream, head})
			}
		})
	}
	if len(suspects) == 0 || !t.sleep(tidyEvery) {
		return
	}
	t.tidyEntries(lines)
	deadlinesUntil := t.deadlinesUntil.Load()
	if !t.sleep(time.Second) {
		return
	}
	for _, was := range suspects {
		of, id := was.line.Subscription, was.stream.ID
		missing := !t.lines.knows(was.line, &was.stream)
		stream, err := t.byID(of, id)
		head, _ := t.entries.Head(inflight.StreamKey(of, id))
		unchanged := err == nil && head == was.head &&
			stream.Offset == was.stream.Offset && stream.Place == was.stream.Place
		if missing && unchanged && t.isReadyAt(of, &stream, deadlinesUntil) && t.wants(was.line, stream.Name) {
			t.overlooked.Add(1)
		}
		t.Moved(of, id)
	}
}
