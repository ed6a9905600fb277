package modeltest

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/faultfile"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/delay"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/fsm/rollback"
	checks "raftmq/fsm/transaction"
	"raftmq/membership/clients"

	"github.com/hashicorp/go-hclog"
)

const (
	segmentSize = 8192
	delayText   = "1s 2s 3s"
)

var delayLevels, _ = record.ParseDelayLevels(delayText)

// brokerGroup is the product: the node that leads a broker group, with its loops. This file starts and ends nodes,
// network_test.go connects them, and calls_test.go has the requests.
type brokerGroup struct {
	t          *testing.T
	network    *network
	on         int // its number
	dir        string
	term       uint64
	base       *backup // from which it was restored, or nil
	restoredTo int64   // where the log of base ends
	limits     thresholds
	misdated   bool // its log has store times from a wrong clock
	down       bool
	hidden     bool                      // consumers do not reach it
	idle       atomic.Pointer[time.Time] // since when it has no leader, or nil

	node         *messagingtest.Raft
	svc          *messaging.Service
	transactions *checks.Service
	retention    *retention.Loop
	ages         *retention.Ages
	members      *clients.Registry
	port         *port
	bucket       *bucket // of the continuous backup, or nil
	loops        []func(context.Context)
	endLoops     func()

	tiering

	reserved atomic.Int64        // the age at which retention deletes
	keeping  atomic.Bool         // retention waits for timer messages, or for the index of lite topics
	away     sync.Map            // the log offsets of half messages whose producers are not connected
	checks   chan record.Message // half messages about which producers are asked
	failure  atomic.Pointer[error]

	full      atomic.Bool                  // its disks take no records
	lagging   bool                         // its dispatch is held
	usedBytes atomic.Pointer[func() int64] // of its disk, or nil if that is empty
}

type backup = messagingtest.Backup

func openBrokerGroup(t *testing.T, n *network, on int, limits thresholds) *brokerGroup {
	dir, err := os.MkdirTemp("/dev/shm", "raftmq-programs-")
	if err != nil {
		dir = t.TempDir()
	}
	b := &brokerGroup{t: t, network: n, on: on, dir: dir, limits: limits, checks: make(chan record.Message, 1024)}
	b.startNode(nil)
	b.lead()
	b.check(b.svc.Commit(context.Background(), command.Raise{Level: command.Newest}))
	return b
}

func (*brokerGroup) check(err error) {
	if err != nil {
		violate("refusal", "%v", err)
	}
}

func (b *brokerGroup) close() {
	b.stopNode()
	if err := os.RemoveAll(b.dir); err != nil {
		b.t.Error(err)
	}
}

// startNode starts a follower that has the cluster's backup and has applied some entries.
func (b *brokerGroup) startNode(entries [][]byte) {
	settings := messagingtest.Settings()
	settings.BrokerName, settings.BrokerGroupID = brokerNames[b.on], "id-of-"+brokerNames[b.on]
	settings.SegmentSize, settings.MessageDelayLevel = segmentSize, delayText
	former := b.node
	b.node = messagingtest.Open(b.t, settings, store.Config{
		Dir:                filepath.Join(b.dir, strconv.FormatUint(b.term, 10)),
		SegmentSize:        segmentSize,
		FS:                 disk{faultfile.New()},
		QueueFileSize:      20 * int64(b.limits.fileEntries),
		JournalFileSize:    32 << 10,
		MessageIndexEnable: true,
		MaxHashSlotNum:     64,
		MaxIndexNum:        4 * b.limits.fileEntries,
		HotBytes:           int64(b.limits.recentBytes),
		TransferInMemory:   b.limits.transfer(4),
		TransferOnDisk:     b.limits.transfer(2),
		DelayLevels:        delayLevels,
		ScrubRate:          -1,
		FlushInterval:      time.Hour,
		PointInterval:      time.Hour,
		SpaceInterval:      time.Hour,
		Disk:               b.diskUse,
		OnFatal:            func(err error) { b.failure.Store(&err) },
		Logger:             hclog.NewNullLogger(),
	})
	if b.base != nil {
		b.check(b.node.Restore(b.base))
	}
	b.node.KeepEntries()
	for _, entry := range entries {
		b.node.Apply(entry)
	}
	if former != nil && b.term%3 != 0 { // After a restore, this checkpoint may be from another history.
		_ = os.Rename(former.Store.LiteIndexPath(), b.node.Store.LiteIndexPath()) // It may not exist.
	}
	b.members = clients.NewRegistry(nil)
	b.source, b.modelSource = b.openSource(&b.network.bucketAway), b.openSource(new(atomic.Bool))
	b.connect()
	b.endLoops = func() {}
	b.node.Watch(func(s raftnode.State) {
		if !s.Ready {
			b.idle.CompareAndSwap(nil, new(time.Now()))
		}
		b.alert()
	})
	b.makeLoops()
}

// makeLoops connects the leader's loops as cmd/raftmq/replica does.
func (b *brokerGroup) makeLoops() {
	st, tables, svc := b.node.Store, b.node.Tables, b.svc
	node := b.node
	inStep := func() bool { return node.State().Ready }
	delays := delay.New(delay.Config{
		Store:        b.source,
		Tables:       tables,
		Levels:       delayLevels,
		Proposer:     svc,
		CommandBytes: b.limits.commandBytes,
		InStep:       inStep,
	})
	b.transactions = checks.New(checks.Config{
		Store:    b.source,
		Tables:   tables,
		Checker:  b,
		InStep:   inStep,
		Proposer: svc,
		Current: func() checks.Limits {
			return checks.Limits{Timeout: time.Second, Interval: time.Second, MaxCheck: 2, MaxAge: 5 * time.Second}
		},
	})
	b.ages = &retention.Ages{
		Log:        st,
		Tier:       tables.Tier,
		Now:        b.wallClock,
		InStep:     inStep,
		ClockError: func() time.Duration { return 0 },
	}
	unread := b.topicRetention().Counter
	b.retention = retention.New(retention.Config{
		Store:  st,
		Tables: tables,
		Unread: unread.Unread,
		Topics: b.liteLosses(),
		Ages:   b.ages,

		GiveUpTransactions: b.transactions.GiveUpBelow,
		Holders: []retention.Holder{{Name: "timers", Save: func(ctx context.Context, to int64) (int64, error) {
			b.keeping.Store(true)
			defer b.keeping.Store(false)
			return svc.Timers.Keep(ctx, to)
		}}},
		Commit:   svc.Commit,
		Offload:  b.offloadSegment,
		Interval: time.Hour,
		CaughtUp: inStep,
		Describe: func(*retention.Outlook) string { return "" },
		Current: func() retention.Limits {
			age := time.Duration(b.reserved.Load())
			return retention.Limits{
				FileReservedTime:   age,
				MaxUsedRatio:       100,
				CleanForcibly:      true,
				CleanForciblyRatio: forcedPercent,
			}
		},
	})
	b.loops = []func(context.Context){
		delays.Run, svc.Timers.Run, svc.Rollback.Run, b.transactions.Run, b.retention.Run, b.port.Run,
		b.backUpContinuously,
	}
}

func (b *brokerGroup) stopNode() {
	b.follow()
	b.port.close()
	b.svc.Close()
	b.source.Stop()
	b.modelSource.Stop()
	b.node.Close()
}

func (b *brokerGroup) follow() {
	b.node.Follow(b.term, "")
	b.endLoops()
	synctest.Wait()
}

func (b *brokerGroup) lead() {
	b.term++
	b.node.Lead(b.term)
	b.idle.Store(nil)
	b.network.announce(b.on, b.term)
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, loop := range b.loops {
		wg.Go(func() { loop(ctx) })
	}
	b.endLoops = func() {
		cancel()
		wg.Wait()
	}
}

func (b *brokerGroup) leads() bool { return b.node.State().Ready }

// elect makes a new leader: the same node, or another one that has only the entries.
func (b *brokerGroup) elect(other bool) {
	if b.follow(); other {
		in := b.node.Interrupt.Load()
		b.stopNode()
		b.startNode(b.node.Entries())
		b.node.Interrupt.Store(in)
	}
	time.Sleep(electionTime)
	b.lead()
}

func (b *brokerGroup) interrupt(after int, committed bool) {
	b.node.Interrupt.Store(&messagingtest.Interruption{After: after, Committed: committed})
}

func (b *brokerGroup) calm() { b.node.Interrupt.Store(nil) }

func (b *brokerGroup) backUp() *backup {
	saved, err := b.node.Backup()
	b.check(err)
	return saved
}

func (b *brokerGroup) restore(base *backup, marked bool) {
	b.stopNode()
	for b.base = base; len(b.checks) > 0; {
		<-b.checks
	}
	b.startNode(nil)
	b.restoredTo = b.logEnd()
	if marked {
		b.check(b.apply(ctx, metadata.RollbackAt(metadata.RollbackPending)))
	}
	b.check(b.svc.Rollback.Prepare(ctx, rollback.Leader{First: true, BacksUp: true}, b.apply))
	b.lead()
}

// apply commits changes on a node that takes no proposals yet.
func (b *brokerGroup) apply(_ context.Context, changes ...command.Change) error {
	for _, c := range changes {
		entry, err := command.AppendJSON(command.AppendEntryHead(nil), c.Kind(), c)
		if err != nil {
			return err
		}
		b.node.Apply(entry)
	}
	return nil
}

func (b *brokerGroup) alert() {
	select {
	case b.network.attention <- struct{}{}:
	default:
	}
}

// CheckTransaction implements transaction.Checker.
func (b *brokerGroup) CheckTransaction(half record.View, _ int) bool {
	if away, _ := b.away.Load(half.PhyOffset()); away == true {
		return false
	}
	b.checks <- copyOf(half)
	b.alert()
	return true
}

func (*brokerGroup) HasProducer(string, string, time.Time) bool { return true }

func (b *brokerGroup) reachable(half sent, is bool) { b.away.Store(half.at, !is) }

func copyOf(v record.View) record.Message { return record.View(bytes.Clone(v)).Message() }

func leaderChanged(err error) bool {
	return errors.Is(err, messaging.ErrNotLeader) || errors.Is(err, messaging.ErrOutcomeUnknown) ||
		errors.Is(err, messaging.ErrBehind)
}
