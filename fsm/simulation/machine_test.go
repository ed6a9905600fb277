package simulation

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftlog"
	"raftmq/fsm/raftnode"
)

const segmentSize = 16 << 10

var errDead = errors.New("the process has ended")

// machine is an address with its disks. It outlives its processes.
type machine struct {
	w           *world
	number      uint64 // from 1
	name        string
	incarnation int
	member      bool  // the operator wants it in the cluster
	silent      bool  // it has no power, so it does not even refuse connections
	flushed     int64 // earlier processes have flushed the commit log up to here
	disk        *raftDisk
	files       *faultfile.FS
	process     *process // nil while none runs
}

func (m *machine) server() raftnode.Server {
	return raftnode.Server{ID: m.name, Incarnation: strconv.Itoa(m.incarnation), RaftAddr: m.name, Voter: true}
}

func (m *machine) id() raft.ServerID {
	return raft.ServerID(m.name + "/" + strconv.Itoa(m.incarnation))
}

func (m *machine) dir() string { return filepath.Join(m.w.dir, m.name) }

// wipe gives a machine empty disks, and so a new identity.
func (m *machine) wipe() {
	m.crash(killed)
	if err := os.RemoveAll(m.dir()); err != nil {
		m.w.fail(checkRuns, "%v", err)
	}
	m.w.locked(func() {
		m.incarnation++
		m.disk, m.files, m.flushed = newRaftDisk(), faultfile.New(), 0
		m.w.history.disks[m.id()] = m.disk
		m.w.noteLocked(m, "has empty disks, incarnation %d", uint64(m.incarnation))
	})
}

// ending is how a process ends.
type ending = faultfile.Loss

const (
	killed   = faultfile.LoseNothing
	lostAll  = faultfile.LoseAll  // the power fails, and nothing remains that was not synced
	lostSome = faultfile.LoseSome // the power fails, and pages that were not synced are old, new or torn
)

// crash ends the machine's process, if one runs. Its goroutines cannot be killed, so they are cut off from the network
// and keep disks that no later process sees, until they have shut down.
func (m *machine) crash(how ending) {
	if m.process == nil {
		return
	}
	synctest.Wait()
	m.abandon(m.process, how)
}

func (m *machine) abandon(p *process, how ending) {
	w := m.w
	w.locked(func() {
		w.noteLocked(m, map[ending]string{killed: "is killed", lostAll: "loses power", lostSome: "loses power"}[how])
		if p.store != nil {
			m.flushed = max(m.flushed, p.store.Stats().FlushedTo)
		}
		if p.broker != nil {
			p.checkLiteAlarmsLocked()
		}
		p.dead, m.process, m.silent = true, nil, how != killed
		m.disk = m.disk.clone()
		w.history.disks[m.id()] = m.disk
	})
	old := m.files
	m.files = old.Crash(how, w.plan.Rand)
	old.CutAt(0)
	if p.store != nil {
		p.store.Fault(errDead) // so that it writes nothing when it is closed
	}
	if close(p.gone); p.broker != nil {
		p.broker.close()
	}
	if p.store != nil {
		_ = p.catchUp.Close()
		_ = p.store.Close()
	}
	if p.node != nil {
		go p.node.Close()
	}
}

// start starts a process on a machine that has none.
func (m *machine) start() {
	w := m.w
	if m.process != nil || w.failed() {
		return
	}
	if w.plan.chance(0.05) {
		m.files.CutAt(w.plan.IntN(60))
		w.locked(func() { w.tally.faults["power loss during recovery"]++ })
		p := newProcess(m)
		p.failing = true
		_ = p.open()
		synctest.Wait()
		m.abandon(p, lostSome)
	}
	p := newProcess(m)
	if err := p.open(); err != nil {
		w.fail(checkRuns, "%s does not start: %v", m.name, err)
		synctest.Wait()
		m.abandon(p, killed)
		return
	}
	w.locked(func() {
		m.process, m.silent = p, false
		w.network.signalLocked()
	})
}

// process is one life of a node, put together as cmd/raftmq/node does it.
type process struct {
	*machine
	id      raft.ServerID
	disk    *raftDisk
	staging *store.Staging
	store   *store.Store
	tables  *metadata.Tables
	catchUp *fsm.CatchUp
	fsm     *fsm.FSM
	node    *raftnode.Node
	broker  *broker // nil in a run without applications
	calls   chan raft.RPC
	request chan struct{} // lets its client send at once
	gone    chan struct{} // closed when it is dead

	heartbeat func(raft.RPC) // Raft's fast path, nil if none is set
	state     raftnode.State
	applied   uint64 // the last entry that the state machine has got
	compared  int64  // the commit log is compared with the history up to here
	applying  bool   // its state machine is at work
	serving   bool   // its client runs
	dead      bool
	doomed    bool          // it waits for the director to crash it
	failing   bool          // its disk may return errors
	crashIn   int           // the power fails in the nth write of Raft's from now on; 0: in none
	failWrite bool          // Raft's next write fails
	resumed   chan struct{} // not nil while the whole process is paused
	slow      [places]time.Duration
}

func newProcess(m *machine) *process {
	return &process{
		machine: m,
		id:      m.id(),
		disk:    m.disk,
		tables:  metadata.New(),
		calls:   make(chan raft.RPC),
		request: make(chan struct{}, 1),
		gone:    make(chan struct{}),
	}
}

func (p *process) open() error {
	p.w.locked(func() { p.w.noteLocked(p.machine, "starts") })
	if err := p.openStore(); err != nil {
		return err
	}
	p.checkRecovered()
	w, quiet := p.w, logger{Logger: hclog.NewNullLogger(), p: p}
	machine, err := fsm.New(fsm.Config{
		Store:   pausingStore{p.store, p},
		Tables:  p.tables,
		CatchUp: p.catchUp,
		OnFatal: p.fatal,
		Logger:  quiet,
	})
	if err != nil {
		return err
	}
	p.fsm = machine
	p.node, err = raftnode.Open(raftnode.Config{
		NodeID:      p.name,
		Incarnation: p.server().Incarnation,
		Log: raftlog.Config{
			Dir:        filepath.Join(p.dir(), "raft"),
			Entries:    logStore{p},
			Stable:     stableStore{p},
			CacheBytes: w.cacheBytes,
			Applied:    p.store.Recovered().RaftIndex,
		},
		Snapshots:        fsm.NewSnapshotStore(snapshotStore{p}, p.store, p.staging, quiet),
		FSM:              checkedFSM{machine, p},
		Transport:        transport{p},
		Receive:          p.receive,
		ReadSnapshot:     fsm.ReadSnapshot,
		FSMApplied:       machine.Applied,
		FSMBatches:       machine.Batches(),
		Streams:          p,
		EntryHead:        command.AppendEntryHead(nil),
		Compress:         p.compress,
		HeartbeatTimeout: w.timeout,
		ElectionTimeout:  w.timeout,
		DiskStallTimeout: 5 * time.Second,
		MaxEntryCommands: w.entryCommands,
		GatherSenders:    true,
		SnapshotBytes:    w.snapshotBytes,
		OnFatal:          p.fatal,
		SinceBoot:        func() time.Duration { return time.Since(w.began) },
		Logger:           logger{Logger: quiet.Logger, p: p, pauses: true},
	})
	if err != nil {
		return err
	}
	if w.applications {
		p.openBroker()
	}
	p.node.OnState(p.stateChanged)
	return p.node.Start()
}

func (p *process) compress(entry []byte) []byte {
	if !p.w.compresses || p.tables.Level() < command.LevelCompression {
		return entry
	}
	p.w.locked(func() { p.w.tally.events["compressed entry"]++ })
	return command.AppendCompressed(nil, entry)
}

func (p *process) PeerHeartbeatTimeout(string) time.Duration { return p.w.timeout }

func (p *process) openStore() (err error) {
	files, quiet := storeFiles{p.files}, logger{Logger: hclog.NewNullLogger(), p: p}
	if p.staging, err = store.OpenStaging(files, filepath.Join(p.dir(), "staging")); err != nil {
		return err
	}
	p.staging.SetPieceSize(segmentSize)
	mode := store.AsyncFlush
	if p.w.syncFlush {
		mode = store.SyncFlush
	}
	p.store, err = store.Open(storetest.Complete(store.Config{
		Dir:                filepath.Join(p.dir(), "store"),
		FS:                 files,
		SegmentSize:        segmentSize,
		QueueFileSize:      2000,
		JournalFileSize:    8 << 10,
		MessageIndexEnable: p.w.applications,
		MaxHashSlotNum:     256,
		MaxIndexNum:        1024,
		FlushMode:          mode,
		FlushInterval:      p.w.flushInterval,
		HotBytes:           1 << 30,
		ScrubRate:          -1,
		SpaceInterval:      time.Hour,
		Disk:               func(path string) store.Disk { return store.Disk{Path: path} },
		Snapshot:           func() (store.Position, error) { return fsm.NewestPosition(snapshotStore{p}, p.staging) },
		OnFatal:            p.fatal,
		Logger:             quiet,
	}))
	if err != nil {
		return err
	}
	p.catchUp = fsm.NewCatchUp(fsm.CatchUpConfig{
		Store:   p.store,
		Staging: p.staging,
		Dial:    p.dialLog,
		Piece:   segmentSize / 2,
		Logger:  quiet,
	})
	return nil
}

func (p *process) receive(ctx context.Context, leader string, snapshot []byte) error {
	err := p.catchUp.Receive(ctx, leader, snapshot)
	if errors.Is(err, fsm.ErrNotYet) {
		return fmt.Errorf("%w: %w", raftnode.ErrNotYet, err)
	}
	return err
}

// fatal is called when the node gives up. Only a failing disk is a reason for that.
func (p *process) fatal(err error) {
	p.w.locked(func() {
		if !p.dead && (!p.failing || errors.Is(err, raftlog.ErrDamaged)) {
			p.w.failLocked(checkRuns, "%s stops: %v", p.name, err)
		}
		p.doomLocked()
	})
}

func (p *process) doomLocked() {
	p.doomed = true
	signal(p.w.wake)
}

func (p *process) stateChanged(s raftnode.State) {
	p.w.mu.Lock()
	defer p.w.mu.Unlock()
	if p.dead {
		return
	}
	p.state = s
	if s.Ready && !p.serving {
		p.serving = true
		go p.serve()
	}
}

// place is where a goroutine of a process can be paused.
type place int

const (
	inCode place = iota // at a log line, and between the steps of a client's request
	inTransport
	inRaftDisk
	inStore
	places
)

var pauseNames = [places]string{"pause between two statements", "pause inside the transport",
	"pause inside a write of Raft's", "pause inside the store"}

// spend lets the calling goroutine take its usual time, or a random pause, and holds it while the process is paused. It
// returns whether the process is still alive.
func (p *process) spend(at place, usual time.Duration) (alive bool) {
	w := p.w
	w.mu.Lock()
	d := p.slow[at] + usual
	if d > 0 {
		d = w.luck.around(d)
	}
	if w.stormy && p.machine.process == p && w.luck.chance(w.pauseRate) {
		d += w.luck.upTo(oneOf(w.luck, w.timeout/50, w.timeout/50, w.timeout/8, w.timeout/8, w.timeout, 3*w.timeout))
		w.tally.faults[pauseNames[at]]++
		w.recordLocked(event{node: p.machine, format: pauseNames[at], pairs: []any{"for", d}})
	}
	if d > 2*usual {
		w.calmAt = later(w.calmAt, time.Now().Add(d))
	}
	for !p.dead && (d > 0 || p.resumed != nil) {
		resumed := p.resumed
		if d > 0 {
			w.mu.Unlock()
			sleep(d, p.gone)
			d = 0
		} else {
			d = w.luck.upTo(2 * w.fsync) // the goroutines continue in any order
			w.mu.Unlock()
			select {
			case <-resumed:
			case <-p.gone:
			}
		}
		w.mu.Lock()
	}
	defer w.mu.Unlock()
	return !p.dead
}

// sleep returns false if it is cancelled.
func sleep(d time.Duration, cancel <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-cancel:
		return false
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
