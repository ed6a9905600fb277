package leader

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/raftnode"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// A held write costs a client nothing, while a quick rejection uses up its retries: a stock client
// asks for routes every 30 s only, and continues sending to the node that it knows. So writes wait
// briefly while no leader is known, and a node may forward them when another one leads.

// gate is what a node may do with a write now.
type gate uint8

const (
	gateOpen   gate = iota // this node leads and takes writes
	gateHold               // no leader is known, but will be soon
	gatePass               // another node leads, and this one forwards writes to it
	gateRefuse             // another node leads, or this one is stopping
)

func gateOf(s raftnode.State) gate {
	switch {
	case s.Ready:
		return gateOpen
	case s.Role == raftnode.Leader:
		return gateHold // its barrier is under way
	case s.LeaderID != "" || s.Role == raftnode.Stopped:
		return gateRefuse
	}
	return gateHold
}

// Refusal is why a write is not taken.
type Refusal uint8

// Refusals.
const (
	NotLeader      Refusal = iota // another node leads, or none is known
	Overload                      // too many writes wait before it
	UnknownOutcome                // the connection to the leader was lost: the write may be stored
)

// WritesConfig of NewWrites.
type WritesConfig struct {
	Raft Raft
	// Store stores a write on this node, or answers why it cannot. False: this node does not lead,
	// and no answer was sent.
	Store func(r transport.Responder, cmd *remoting.Command) bool
	// Refuse answers a write that is not taken.
	Refuse func(r transport.Responder, why Refusal)
	// Send forwards a write (Link.Send), Forwards reports whether that is to be done when another
	// node leads. nil: never.
	Send     func(cmd *remoting.Command, done func(*remoting.Command, error)) bool
	Forwards func() bool
	// OnForward is called before each try to forward a write. nil: nothing is done.
	OnForward func(r transport.Responder, cmd *remoting.Command)
	// Repeat sends a write again, to the next leader, when the connection to the leader was lost
	// before its answer, or the leader does not know the outcome. It is marked with
	// remoting.RepeatedField, so that the leader looks for its first copy. False: the client gets the
	// answer that the outcome is unknown.
	Repeat bool

	Hold     time.Duration // how long a write waits for a leader; 0: not at all
	MaxHeld  int           // writes that wait at once
	MaxBytes int           // their bytes, and those of what was forwarded and not answered yet
}

// Writes takes the writes of one port, in the order in which each connection sent them: while one
// write waits, later ones wait behind it.
type Writes struct {
	cfg        WritesConfig
	arrived    atomic.Uint64
	pending    atomic.Int64 // waiting, or being run again
	forwarding atomic.Int64 // bytes of what was forwarded and not answered yet

	held, forwarded atomic.Uint64
	forwardedAt     atomic.Int64 // Unix ms of the newest, 0 for none

	mu struct {
		sync.Mutex
		queue  []write // in the order of arrival
		bytes  int
		closed bool
	}
	wake chan struct{}
	stop chan struct{}
	done chan struct{}
}

type write struct {
	number uint64 // in the order of arrival
	r      transport.Responder
	*writeCopy
	size     int
	deadline time.Time
	// notBefore is when a write that came back may be forwarded again.
	notBefore time.Time
	unknown   bool // an earlier try may have stored it
}

// passPause is the time between two tries to forward a write.
const passPause = 10 * time.Millisecond

// NewWrites returns Writes whose loop runs until Close.
func NewWrites(cfg WritesConfig) *Writes {
	w := &Writes{
		cfg:  cfg,
		wake: make(chan struct{}, 1),
		stop: make(chan struct{}),
		done: make(chan struct{}),
	}
	go w.run()
	return w
}

// WritesStats are counters since start and gauges now.
type WritesStats struct {
	Held, Forwarded uint64
	ForwardedAt     time.Time // the newest write that was forwarded, zero for none
	Waiting         int64
	MaxWaiting      int
	Forwarding      int64 // bytes of what was forwarded and not answered yet
}

// Stats returns a snapshot.
func (w *Writes) Stats() WritesStats {
	s := WritesStats{
		Held:       w.held.Load(),
		Forwarded:  w.forwarded.Load(),
		Waiting:    w.pending.Load(),
		MaxWaiting: w.cfg.MaxHeld,
		Forwarding: w.forwarding.Load(),
	}
	if ms := w.forwardedAt.Load(); ms > 0 {
		s.ForwardedAt = time.UnixMilli(ms)
	}
	return s
}

// Handle takes a write on a connection's reader; it never waits.
func (w *Writes) Handle(r transport.Responder, cmd *remoting.Command) {
	verdict := w.gate()
	if verdict == gateOpen && w.pending.Load() == 0 {
		if w.cfg.Store(r, cmd) {
			return
		}
		verdict = gateHold // leadership was just lost; the next leader is not known yet
	}
	if verdict == gatePass && w.pending.Load() == 0 && w.pass(w.newWrite(r, cmd)) {
		return
	}
	if verdict != gateRefuse && w.offer(r, cmd) {
		w.held.Add(1)
		return
	}
	if verdict == gateOpen { // behind so many held writes that no more can wait
		w.cfg.Refuse(r, Overload)
		return
	}
	w.cfg.Refuse(r, NotLeader)
}

// gate is gateOf, and also checks whether this node forwards writes.
func (w *Writes) gate() gate {
	s := w.cfg.Raft.State()
	g := gateOf(s)
	if g == gateRefuse && s.Role != raftnode.Stopped && w.cfg.Forwards != nil && w.cfg.Forwards() {
		return gatePass
	}
	return g
}

// offer takes a copy of cmd, or reports false when no more can wait.
func (w *Writes) offer(r transport.Responder, cmd *remoting.Command) bool {
	if w.cfg.Hold <= 0 {
		return false
	}
	return w.add(w.newWrite(r, cmd))
}

// newWrite copies cmd, which belongs to the connection's reader.
func (w *Writes) newWrite(r transport.Responder, cmd *remoting.Command) write {
	return write{
		number:    w.arrived.Add(1),
		r:         r,
		writeCopy: copyWrite(cmd),
		size:      sizeOf(cmd),
		deadline:  time.Now().Add(w.cfg.Hold),
	}
}

func sizeOf(cmd *remoting.Command) int {
	size := len(cmd.Body)
	for i := range cmd.Ext {
		size += len(cmd.Ext[i].Key) + len(cmd.Ext[i].Value)
	}
	return size
}

// add lets a write wait, or reports false when no more can.
func (w *Writes) add(x write) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed || len(w.mu.queue) >= w.cfg.MaxHeld || w.mu.bytes+x.size > w.cfg.MaxBytes {
		return false
	}
	w.pending.Add(1)
	if w.insertLocked(x) == 0 {
		w.StateChanged() // a deadline to watch
	}
	return true
}

// insertLocked puts a write in front of those that arrived later: one that the former leader
// refused comes back when newer ones of its connection may wait already. It returns its place.
func (w *Writes) insertLocked(x write) int {
	i := len(w.mu.queue)
	for i > 0 && w.mu.queue[i-1].number > x.number {
		i--
	}
	w.mu.queue = slices.Insert(w.mu.queue, i, x)
	w.mu.bytes += x.size
	return i
}

// StateChanged makes the loop read Raft's state again.
func (w *Writes) StateChanged() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// run is the loop that retries waiting writes and enforces their deadlines.
func (w *Writes) run() {
	defer close(w.done)
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		if next, ok := w.drain(); ok {
			timer.Reset(time.Until(next))
		}
		select {
		case <-w.wake:
		case <-timer.C:
		case <-w.stop:
			return
		}
	}
}

// drain stores, forwards or rejects the writes that can be decided, and returns when to check the
// remaining ones again.
func (w *Writes) drain() (next time.Time, waiting bool) {
	for {
		newest := w.arrived.Load()
		verdict := w.gate()
		x, next, ok := w.take(verdict, newest)
		if !ok {
			return next, !next.IsZero()
		}
		if !w.settle(x, verdict) {
			// Leadership was lost in between, and the change of state is about to arrive; or the
			// leader is being dialled.
			if w.putBack(x) {
				return earlier(x.deadline, time.Now().Add(passPause)), true
			}
			w.giveUp(x)
		}
		w.pending.Add(-1) // only now: until here later writes must queue up behind it
	}
}

// settle ends a write that was taken: it is stored, forwarded or refused. False: it must wait a
// little longer.
func (w *Writes) settle(x write, verdict gate) bool {
	switch {
	case gone(x.r):
		return true
	case verdict == gateOpen:
		return w.cfg.Store(x.r, &x.cmd)
	case verdict == gatePass:
		return w.pass(x)
	}
	w.giveUp(x)
	return true
}

// gone reports whether the connection has closed: the client has failed over or died, and storing
// the message now would make a duplicate.
func gone(r transport.Responder) bool {
	if r.OneWay {
		return false
	}
	select {
	case <-r.Conn.Done():
		return true
	default:
		return false
	}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// take removes the first write if it can be decided. Otherwise, if one waits, next is its deadline.
// The verdict holds only for writes up to the number newest, because the state may have changed before later writes.
func (w *Writes) take(verdict gate, newest uint64) (x write, next time.Time, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.mu.queue) == 0 {
		return write{}, time.Time{}, false
	}
	x = w.mu.queue[0]
	if x.number > newest {
		return write{}, time.Now(), false
	}
	if verdict == gateHold && time.Now().Before(x.deadline) {
		return write{}, x.deadline, false
	}
	if verdict == gatePass && time.Now().Before(x.notBefore) {
		return write{}, x.notBefore, false
	}
	w.mu.bytes -= x.size
	w.mu.queue[0] = write{}
	w.mu.queue = w.mu.queue[1:]
	if len(w.mu.queue) == 0 {
		w.mu.queue = nil
	}
	return x, time.Time{}, true
}

// putBack lets a taken write wait again; false when it may not wait any longer.
func (w *Writes) putBack(x write) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.mu.closed || !time.Now().Before(x.deadline) {
		return false
	}
	w.insertLocked(x)
	return true
}

// pass forwards a write; false when that is not possible at the moment.
func (w *Writes) pass(x write) bool {
	if Forwarded(&x.cmd) {
		w.cfg.Refuse(x.r, NotLeader) // the node that forwarded it looks for the leader again
		return true
	}
	if w.forwarding.Load()+int64(x.size) > int64(w.cfg.MaxBytes) {
		return false
	}
	if w.cfg.OnForward != nil {
		w.cfg.OnForward(x.r, &x.cmd) // now, since the answer frees x
	}
	term := uint64(0)
	if w.cfg.Repeat { // The repeat may overtake this try.
		term = w.cfg.Raft.State().Term
	}
	request := x.forward(x.r.Conn.RemoteAddr(), term)
	w.forwarding.Add(int64(x.size))
	if !w.cfg.Send(request, func(resp *remoting.Command, err error) { w.answered(x, resp, err) }) {
		w.forwarding.Add(-int64(x.size))
		return false
	}
	w.forwarded.Add(1)
	w.forwardedAt.Store(time.Now().UnixMilli())
	return true
}

// answered ends a write that was forwarded. It goes to the next leader if the node that got it does
// not lead, and with Repeat also if its outcome is unknown. Otherwise the client gets the leader's
// own answer.
func (w *Writes) answered(x write, resp *remoting.Command, err error) {
	defer w.forwarding.Add(-int64(x.size))
	meaning := remoting.OutcomeUnknown
	if err == nil {
		if resp.Code != remoting.ResponseServiceNotAvailable {
			x.answer = *resp // Reply changes it
			x.r.Reply(&x.answer)
			x.free()
			return
		}
		meaning = remoting.UnavailableOf(resp.Remark)
	}
	if !x.unknown && meaning == remoting.OutcomeUnknown {
		x.unknown = true
		x.cmd.Ext = append(x.cmd.Ext, remoting.Field{Key: remoting.RepeatedField, Value: forwardedValue})
	}
	x.notBefore = time.Now().Add(passPause)
	again := meaning == remoting.NotLeader || meaning == remoting.OutcomeUnknown && w.cfg.Repeat
	switch {
	case again && !gone(x.r) && time.Now().Before(x.deadline) && w.add(x):
	case err != nil || meaning == remoting.NotLeader || x.unknown && meaning == remoting.StoreRefuses:
		w.giveUp(x)
	default:
		x.r.Reply(resp.Clone())
	}
}

// giveUp refuses a write that found no leader.
func (w *Writes) giveUp(x write) {
	if x.unknown {
		w.cfg.Refuse(x.r, UnknownOutcome)
	} else {
		w.cfg.Refuse(x.r, NotLeader)
	}
}

// Refuse refuses all that wait, and everything from now on.
func (w *Writes) Refuse() {
	w.mu.Lock()
	queue := w.mu.queue
	w.mu.queue, w.mu.bytes = nil, 0
	closed := w.mu.closed
	w.mu.closed = true
	w.mu.Unlock()
	for _, x := range queue {
		w.giveUp(x)
	}
	w.pending.Add(-int64(len(queue)))
	if !closed {
		close(w.stop)
	}
}

// Close rejects all waiting writes and waits for the loop to end.
func (w *Writes) Close() {
	w.Refuse()
	<-w.done
}
