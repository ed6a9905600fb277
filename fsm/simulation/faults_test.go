package simulation

import (
	"slices"
	"time"
)

// fault is one kind of fault. begin returns how to end it, or nil if it is not possible now.
type fault struct {
	name   string
	weight int
	begin  func(w *world, victim *process) (end func())
}

// unseating are the faults that usually make another node lead if they hit the leader.
var unseating = []fault{
	{"pause of a whole node", 120, pause},
	{"kill", 25, func(_ *world, p *process) func() { p.crash(killed); return p.start }},
	{"power loss", 20, losePower},
	{"power loss inside a write of Raft's", 20, losePowerInRaft},
	{"power loss inside a file operation of the store", 10, losePowerInStore},
	{"failed write of Raft's", 5, failWrite},
	{"cut of a node", 100, func(w *world, p *process) func() { return w.cut(p.alone(), p.peers(), true) }},
	{"one-way cut from a node", 50, func(w *world, p *process) func() { return w.cut(p.alone(), p.peers(), false) }},
	{"one-way cut to a node", 20, func(w *world, p *process) func() { return w.cut(p.peers(), p.alone(), false) }},
	{"partition", 30, partition},
	{"transfer of leadership", 160, transfer},
}

var allFaults = append([]fault{
	{"power loss of all nodes", 6, loseAllPower},
	{"cut of one link", 50, cutLink},
	{"kill and immediate start", 40, func(_ *world, p *process) func() { p.crash(killed); p.start(); return nothing }},
	{"lossy network", 150, lossyNetwork},
	{"slow disk", 70, func(_ *world, p *process) func() { return p.slowDown(inRaftDisk, 2) }},
	{"slow state machine", 50, func(_ *world, p *process) func() { return p.slowDown(inStore, 1) }},
	{"hanging disk", 1, hangDisk},
	{"snapshot on demand", 100, func(_ *world, p *process) func() { go p.node.Snapshot(); return nothing }},
	{"wiped node", 25, wipeNode},
	{"removed member", 20, removeMember},
	{"added member", 15, addMember},
}, unseating...)

func nothing() {}

// storm is one round: a fault hits the leader, and up to two more hit any node before or after it. They last until
// another node leads, or for a few timeouts. Half of the rounds are followed by the next before writes have resumed.
func (w *world) storm() {
	var ends []func()
	var term uint64
	w.locked(func() { w.stormy, term = true, w.history.term })
	n := oneOf(w.plan, 1, 1, 1, 2, 2, 3)
	for _, i := range w.plan.Perm(n) {
		if end := w.beginFault(i == 0); end != nil {
			ends = append(ends, end)
		}
		if n--; n > 0 {
			w.pass(w.plan.upTo(oneOf(w.plan, 4*w.fsync, w.timeout)))
		}
	}
	w.until(w.plan.around(3*w.timeout), func() bool { return w.history.term > term })
	w.plan.Shuffle(len(ends), func(i, j int) { ends[i], ends[j] = ends[j], ends[i] })
	for _, end := range ends {
		w.pass(w.plan.upTo(oneOf(w.plan, 4*w.fsync, 4*w.fsync, w.timeout)))
		w.locked(func() { w.noteLocked(nil, "a fault ends") })
		end()
	}
	w.changeLongCut()
	if w.plan.chance(0.5) {
		w.awaitWrite()
	} else {
		w.until(w.plan.upTo(6*w.timeout), func() bool {
			leader := w.leaderLocked()
			return leader != nil && leader.state.Term == w.history.term
		})
	}
}

// changeLongCut sometimes begins or ends a cut of one node that lasts for many rounds. The other nodes are a majority,
// so writes must resume without it, and it falls so far behind that it needs a snapshot.
func (w *world) changeLongCut() {
	switch {
	case w.endLongCut != nil && w.plan.chance(0.2):
		w.healLongCut()
	case w.endLongCut == nil && w.plan.chance(0.06) && w.holds(w.settledLocked):
		m := oneOf(w.plan, w.members()...)
		w.locked(func() {
			if w.plan.chance(0.5) {
				m = w.newestLeaderLocked()
			}
			w.tally.faults["cut that lasts many rounds"]++
			w.noteLocked(m, "FAULT: cut that lasts many rounds")
		})
		peers := oneOf(w.plan, m.peers(), m.peers(), oneOf(w.plan, m.peers()...).alone())
		w.endLongCut = w.cut(m.alone(), peers, w.plan.chance(0.8))
	}
}

func (w *world) healLongCut() {
	if w.endLongCut != nil {
		w.locked(func() { w.noteLocked(nil, "the long cut ends") })
		w.endLongCut()
		w.endLongCut = nil
	}
}

func (w *world) newestLeaderLocked() *machine {
	return w.machineAt(nodeOf(w.history.leaders[w.history.term]))
}

func (w *world) beginFault(atLeader bool) (end func()) {
	kinds, victim := allFaults, oneOf(w.plan, w.members()...).process
	if atLeader {
		kinds = unseating
		w.locked(func() { victim = w.newestLeaderLocked().process })
	}
	if victim == nil {
		return nil
	}
	total := 0
	for _, f := range kinds {
		total += f.weight
	}
	left := w.plan.IntN(total)
	f := kinds[slices.IndexFunc(kinds, func(f fault) bool { left -= f.weight; return left < 0 })]
	w.locked(func() { w.noteLocked(victim.machine, "FAULT: "+f.name) })
	if end = f.begin(w, victim); end != nil {
		w.locked(func() { w.tally.faults[f.name]++ })
	}
	return end
}

// pause holds each goroutine of a process at its next call of the transport, a store or the logger.
func pause(w *world, p *process) func() {
	if w.holds(func() bool { return p.resumed != nil }) {
		return nil
	}
	resumed := make(chan struct{})
	w.locked(func() { p.resumed = resumed })
	return func() {
		w.locked(func() { p.resumed = nil })
		close(resumed)
		signal(p.request)
	}
}

func losePower(w *world, p *process) func() {
	p.crash(oneOf(w.plan, lostAll, lostSome))
	return p.restart
}

// restart ends a fault that involves a crash: the crash happens now at the latest, and a new process starts.
func (p *process) restart() {
	if p.machine.process == p {
		p.crash(lostSome)
	}
	p.start()
}

func losePowerInRaft(w *world, p *process) func() {
	w.locked(func() { p.crashIn = 1 + w.plan.IntN(4) })
	return p.restart
}

func losePowerInStore(w *world, p *process) func() {
	w.locked(func() { p.failing = true })
	p.files.CutAt(p.files.Ops() + w.plan.IntN(20))
	go p.node.Snapshot() // it flushes the store
	return p.restart
}

func loseAllPower(w *world, _ *process) func() {
	var ends []func()
	for _, m := range w.machines {
		if m.process != nil {
			ends = append(ends, losePower(w, m.process))
		}
	}
	return func() {
		for _, end := range ends {
			end()
		}
	}
}

func failWrite(w *world, p *process) func() {
	w.locked(func() { p.failing, p.failWrite = true, true })
	return p.restart
}

func (m *machine) alone() []*machine { return []*machine{m} }
func (m *machine) peers() []*machine { return m.w.others(m.alone()) }

func (w *world) others(side []*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines[:]), func(m *machine) bool { return slices.Contains(side, m) })
}

// cut cuts the links from some machines to others, by dropping packets or by resetting connections.
func (w *world) cut(from, to []*machine, bothWays bool) (end func()) {
	refuses := w.plan.chance(0.4)
	count := func(l *link, n int) {
		if refuses {
			l.refusing += n
		} else {
			l.dropping += n
		}
	}
	change := func(n int) {
		w.mu.Lock()
		defer w.mu.Unlock()
		for _, a := range from {
			for _, b := range to {
				if count(w.network.link(a, b), n); bothWays {
					count(w.network.link(b, a), n)
				}
			}
		}
		w.network.signalLocked()
	}
	change(1)
	return func() { change(-1) }
}

func partition(w *world, p *process) func() {
	side := append(p.alone(), oneOf(w.plan, w.members()...))
	return w.cut(side, w.others(side), true)
}

func cutLink(w *world, p *process) func() {
	return w.cut(p.alone(), []*machine{oneOf(w.plan, p.peers()...)}, w.plan.chance(0.5))
}

func lossyNetwork(w *world, _ *process) func() {
	w.locked(func() { w.network.lossy++ })
	return func() { w.locked(func() { w.network.lossy-- }) }
}

func transfer(w *world, p *process) func() {
	if !p.node.State().Ready {
		return nil
	}
	to := oneOf(w.plan, "", oneOf(w.plan, w.members()...).name)
	go p.node.TransferLeadershipTo(to)
	return nothing
}

// slowDown makes each call at a place take longer, by up to some heartbeat timeouts.
func (p *process) slowDown(at place, timeouts int) (end func()) {
	return p.delay(at, p.w.plan.upTo(time.Duration(timeouts)*p.w.timeout))
}

func (p *process) delay(at place, by time.Duration) (end func()) {
	p.w.locked(func() { p.slow[at] += by })
	return func() { p.w.locked(func() { p.slow[at] -= by }) }
}

// hangDisk lets a write take so long that the node suspends itself, and waits until the node has found its disk sound.
func hangDisk(w *world, p *process) func() {
	end := p.delay(inRaftDisk, 12*time.Second)
	return func() {
		end()
		w.until(time.Minute, func() bool { return p.dead || !time.Now().Before(w.calmAt) })
		w.until(2*time.Minute, func() bool { return p.dead || p.node.DiskProblem() == nil })
	}
}

// mayChangeMembers allows one change at a time, as the manual tells operators.
func (w *world) mayChangeMembers() bool {
	return w.changesMembers && w.endLongCut == nil && w.holds(w.settledLocked)
}

func wipeNode(w *world, p *process) func() {
	if !w.mayChangeMembers() {
		return nil
	}
	p.wipe()
	return p.start
}

func removeMember(w *world, p *process) func() {
	if !w.mayChangeMembers() || len(w.members()) <= 3 {
		return nil
	}
	w.locked(func() { p.member = false })
	return nothing
}

func addMember(w *world, _ *process) func() {
	spare := w.others(w.members())
	if !w.mayChangeMembers() || len(w.members()) > w.nodes || len(spare) == 0 {
		return nil
	}
	m := oneOf(w.plan, spare...)
	m.wipe()
	w.locked(func() { m.member = true })
	return m.start
}
