package raftnode

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Proposal is one command that is to become part of an entry.
type Proposal interface {
	// AppendCommand appends exactly one encoded command to dst, unless the proposal is a Group. It is
	// called once, before Propose returns, under the proposer's lock: it must be quick and must not
	// call back. storeMillis is the leader's stamp in Unix milliseconds; it never decreases.
	AppendCommand(dst []byte, storeMillis int64) []byte
	// Done is called exactly once if Propose returned nil: with what the FSM returned for the
	// whole entry and the command's position in it, or with an error. Calls come from one goroutine
	// in log order and must not block.
	Done(entryResult any, i int, err error)
}

// Group is a Proposal of several commands, which become part of the same entry: all of them are applied, or none.
type Group interface {
	Proposal
	// Commands is how many AppendCommand appends; Done gets the first one's position.
	Commands() int
}

// Stats are counters since start and gauges now.
type Stats struct {
	Entries, Commands, Bytes uint64
	SavedBytes               uint64 // by compression
	Gathered                 uint64 // entries that have waited for returning senders
	BusyRefusals             uint64
	InFlightBytes            int64
	Snapshots                uint64 // taken by this node
}

// Metrics reports the figures by their names as metrics.
func (s Stats) Metrics(gauge, counter func(name, help string, value float64)) {
	counter("raft_snapshots_total", "snapshots that this node has taken, each with a compaction of its Raft log",
		float64(s.Snapshots))
	counter("raft_proposed_entries_total", "Raft entries proposed by this node", float64(s.Entries))
	counter("raft_proposed_commands_total", "commands proposed by this node", float64(s.Commands))
	counter("raft_proposed_bytes_total", "bytes of the Raft entries proposed by this node, before compression",
		float64(s.Bytes))
	counter("raft_saved_bytes_total",
		"bytes that compression has saved in the Raft entries proposed by this node", float64(s.SavedBytes))
	counter("raft_gathered_entries_total", "Raft entries that waited for synchronous senders", float64(s.Gathered))
	counter("raft_busy_refusals_total", "commands refused because too many bytes were in flight",
		float64(s.BusyRefusals))
	gauge("raft_in_flight_bytes", "command bytes waiting or in flight", float64(s.InFlightBytes))
}

// proposer gathers commands into entries. Commands that arrive while entries are in flight share
// the next entry; when none is in flight, a command is sent at once, unless its entry waits for the senders that were
// just answered (see gathering), or keeps its distance from the entry before it (see spacing).
//
// Only a full entry joins others in flight. Each entry costs every node a sync and several wake-ups,
// and followers take one call at a time: a small one would not be committed any earlier.
type proposer struct {
	cfg  Config
	raft *raft.Raft
	// committed is called when Raft has settled an entry
	committed func()
	head      int // bytes of an entry's head, which are no command's

	mu struct {
		sync.Mutex
		accepting   error  // nil: open; else why not
		term        uint64 // for which it was opened last
		building    *batch
		full        []*batch
		bytes       int64 // of all commands waiting or in flight
		lastMillis  int64
		flying      int // entries handed to Raft and not yet settled
		flyingBytes int
		gathering   gathering
		spacing     spacing
	}
	batches  sync.Pool     // of emptied *batch
	wake     chan struct{} // take may have an entry
	step     *time.Timer   // a delay of the next entry may be over; set under mu
	inFlight chan flight
	stop     chan struct{}
	wg       sync.WaitGroup

	entries, commands, bytes, saved, gathered, busy atomic.Uint64
}

type batch struct {
	buf       []byte
	proposals []Proposal
	term      uint64 // in which its commands were accepted
}

type flight struct {
	*batch
	future raft.ApplyFuture
}

// outdated is the future of an entry whose term has ended before Raft got it.
type outdated struct{ raft.ApplyFuture }

func (outdated) Error() error { return raft.ErrNotLeader }

func newProposer(cfg Config, r *raft.Raft, committed func()) *proposer {
	p := &proposer{
		cfg:       cfg,
		raft:      r,
		committed: committed,
		head:      len(cfg.EntryHead),
		wake:      make(chan struct{}, 1),
		step:      time.NewTimer(longestStep),
		inFlight:  make(chan flight, cfg.InFlightEntries),
		stop:      make(chan struct{}),
	}
	p.batches.New = func() any { return &batch{buf: slices.Clone(cfg.EntryHead)} }
	p.mu.accepting = ErrNotLeader
	p.wg.Add(2)
	go p.send()
	go p.complete()
	return p
}

func (p *proposer) propose(pr Proposal) error {
	p.mu.Lock()
	if err := p.mu.accepting; err != nil {
		p.mu.Unlock()
		return err
	}
	if p.mu.bytes >= p.cfg.InFlightBytes {
		p.mu.Unlock()
		p.busy.Add(1)
		return ErrBusy
	}
	b := p.mu.building
	if b == nil {
		b = p.batches.Get().(*batch)
		p.mu.building = b
	}
	b.term = p.mu.term
	start := len(b.buf)
	b.buf = pr.AppendCommand(b.buf, p.stampLocked())
	size := len(b.buf) - start
	if size > p.cfg.MaxCommandBytes {
		b.buf = b.buf[:start]
		p.mu.Unlock()
		return fmt.Errorf("%w: %d bytes, limit %d", ErrTooLarge, size, p.cfg.MaxCommandBytes)
	}
	if p.cfg.Admit != nil {
		if err := p.cfg.Admit(b.buf[start:]); err != nil {
			b.buf = b.buf[:start]
			p.mu.Unlock()
			return err
		}
	}
	b.proposals = append(b.proposals, pr)
	p.mu.bytes += int64(size)
	due := p.mu.flying == 0 && !p.heldLocked()
	if len(b.buf) >= p.cfg.MaxEntryBytes || len(b.proposals) >= p.cfg.MaxEntryCommands {
		p.mu.full, p.mu.building, due = append(p.mu.full, b), nil, true
	}
	p.mu.Unlock()
	if due {
		signal(p.wake)
	}
	return nil
}

// stampLocked returns the clock's time, which never decreases (F67: a step of the clock must not
// reject or reorder anything).
func (p *proposer) stampLocked() int64 {
	p.mu.lastMillis = max(p.mu.lastMillis, p.cfg.Now().UnixMilli())
	return p.mu.lastMillis
}

// accept opens the proposer for the commands of a term. It calls announce under the same lock, so the proposer does not
// reject a caller that has seen a State that is Ready.
func (p *proposer) accept(term uint64, announce func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if term != p.mu.term && p.waitingLocked() > 0 {
		p.mu.full, p.mu.building = append(p.mu.full, p.mu.building), nil
		signal(p.wake)
	}
	announce()
	p.mu.accepting, p.mu.term = nil, term
}

// stopAccepting rejects new commands. Those that wait are rejected unless this node still leads in their term.
func (p *proposer) stopAccepting(why error) {
	p.mu.Lock()
	p.mu.accepting = why
	p.mu.Unlock()
}

// take returns the next entry if it is due, and counts it as in flight. all: whatever waits is due.
func (p *proposer) take(all bool) *batch {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.mu.building
	switch {
	case !p.hasRoomLocked() && !all:
		return nil
	case len(p.mu.full) > 0:
		b = p.mu.full[0]
		p.mu.full = slices.Delete(p.mu.full, 0, 1)
	case p.waitingLocked() == 0, !all && (p.mu.flying > 0 || p.heldLocked()):
		return nil
	default:
		p.mu.building = nil
	}
	p.mu.gathering.left(time.Now)
	p.mu.spacing.left(time.Now())
	p.step.Stop()
	p.mu.flying++
	p.mu.flyingBytes += len(b.buf)
	return b
}

// waitingLocked returns the number of proposals in the entry that is being built.
func (p *proposer) waitingLocked() int {
	if p.mu.building == nil {
		return 0
	}
	return len(p.mu.building.proposals)
}

// heldLocked reports whether the entry that is being built waits for more commands.
func (p *proposer) heldLocked() bool {
	commands := p.waitingLocked()
	return p.mu.gathering.holds(commands) || p.mu.spacing.holds(time.Now, commands)
}

// delayLocked notes that an entry of so many commands was settled. It returns after which time the next entry is to be
// checked, or 0 if that entry does not wait. idle says that no entry is in flight or full.
func (p *proposer) delayLocked(commands int, idle bool) time.Duration {
	if !p.cfg.GatherSenders {
		return 0
	}
	now, waiting := time.Now(), p.waitingLocked()
	if p.mu.gathering.settled(now, commands, waiting, idle) {
		p.gathered.Add(1)
		return p.mu.gathering.step
	}
	if !idle || p.mu.gathering.on {
		return 0
	}
	return p.mu.spacing.settled(now, waiting)
}

// checkGathering lets the next entry go if its senders have stopped coming.
func (p *proposer) checkGathering() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.gathering.check(time.Now(), p.waitingLocked()) {
		p.step.Reset(p.mu.gathering.step)
	}
}

// hasRoomLocked reports whether Raft may get one more entry. Of entries with very large commands it gets two only: it
// stores all that wait with one write, and does nothing else meanwhile.
func (p *proposer) hasRoomLocked() bool {
	return p.mu.flying < p.cfg.InFlightEntries &&
		(p.mu.flying < 2 || p.mu.flyingBytes < p.cfg.InFlightEntries*p.cfg.MaxEntryBytes)
}

// send hands entries to Raft, in order.
func (p *proposer) send() {
	defer p.wg.Done()
	defer close(p.inFlight)
	for {
		select {
		case <-p.wake:
		case <-p.step.C:
			p.checkGathering()
		case <-p.stop:
			return
		}
		for b := p.take(false); b != nil; b = p.take(false) {
			p.entries.Add(1)
			p.commands.Add(uint64(len(b.proposals)))
			p.bytes.Add(uint64(len(b.buf)))
			entry := p.cfg.Compress(b.buf)
			p.saved.Add(uint64(len(b.buf) - len(entry)))
			// Raft keeps the entry for long: it gets a copy of the exact size, and the buffer is used again.
			p.inFlight <- flight{b, p.applyIn(b.term, bytes.Clone(entry))}
		}
	}
}

// applyIn hands an entry to Raft, unless its term has ended. This node may lead again, but what it has checked before
// it proposed, such as that a send is no duplicate, does not cover the entries of the leaders in between.
func (p *proposer) applyIn(term uint64, entry []byte) raft.ApplyFuture {
	if p.raft.CurrentTerm() != term {
		return outdated{}
	}
	return p.raft.Apply(entry, 0)
}

// complete answers proposals in log order.
func (p *proposer) complete() {
	defer p.wg.Done()
	var err error
	for f := range p.inFlight {
		if !errors.Is(err, raft.ErrRaftShutdown) { // else each later entry would wait for its answer in vain
			err = await(f.future, p.stop)
		}
		p.committed()
		var result any
		if err == nil {
			result = f.future.Response()
		}
		p.finish(f.batch, result, outcome(err))
	}
	for b := p.take(true); b != nil; b = p.take(true) {
		p.finish(b, nil, ErrClosed)
	}
}

// await returns the future's error. Raft never answers requests that it had not read when it was
// shut down, so await gives up when stop is closed, at the end of Raft.
func await(f raft.Future, stop <-chan struct{}) error {
	answer := make(chan error, 1)
	go func() { answer <- f.Error() }()
	select {
	case err := <-answer:
		return err
	case <-stop:
	}
	select {
	case err := <-answer:
		return err
	case <-time.After(unansweredAfter):
		return raft.ErrRaftShutdown
	}
}

// unansweredAfter is how long an answer that Raft has given may take to arrive here.
const unansweredAfter = time.Second

func (p *proposer) finish(b *batch, result any, err error) {
	p.mu.Lock()
	p.mu.bytes -= int64(len(b.buf) - p.head)
	p.mu.flying--
	p.mu.flyingBytes -= len(b.buf)
	due := p.mu.building != nil || len(p.mu.full) > 0
	idle := err == nil && p.mu.flying == 0 && len(p.mu.full) == 0
	if delay := p.delayLocked(len(b.proposals), idle); delay > 0 {
		p.step.Reset(delay)
		due = false
	}
	p.mu.Unlock()
	if due {
		signal(p.wake)
	}
	i := 0
	for _, pr := range b.proposals {
		n := 1
		if g, ok := pr.(Group); ok {
			n = g.Commands() // it may be used again after Done
		}
		pr.Done(result, i, err)
		i += n
	}
	if len(b.buf) <= 2*p.cfg.MaxEntryBytes {
		clear(b.proposals)
		b.buf, b.proposals = b.buf[:p.head], b.proposals[:0]
		p.batches.Put(b)
	}
}

// outcome maps Raft's errors: only those that Raft gives before it stores anything mean "not proposed".
func outcome(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("%w: %w", ErrNotLeader, err)
	default:
		return fmt.Errorf("%w: %w", ErrLeadershipLost, err)
	}
}

func (p *proposer) stats() Stats {
	p.mu.Lock()
	inFlight := p.mu.bytes
	p.mu.Unlock()
	return Stats{
		Entries:       p.entries.Load(),
		Commands:      p.commands.Load(),
		Bytes:         p.bytes.Load(),
		SavedBytes:    p.saved.Load(),
		Gathered:      p.gathered.Load(),
		BusyRefusals:  p.busy.Load(),
		InFlightBytes: inFlight,
	}
}

// close ends both goroutines; Raft is shut down, so futures end by themselves.
func (p *proposer) close() {
	close(p.stop)
	p.wg.Wait()
}
