package node

import (
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"
	"sync/atomic"
	"time"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/delay"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/retention"
	"raftmq/fsm/transaction"
	"raftmq/transport"
	"raftmq/transport/auth"
	"raftmq/transport/broker"
	"raftmq/transport/client"
	"raftmq/transport/leader"
	"raftmq/transport/raftstream"
)

// openParts builds what takes part in Raft, bottom up: the store (it recovers), then what applies to
// it, then Raft over it (not started: a node must not take part before it can serve), then what faces
// clients. On error everything that was opened is closed.
func (n *node) openParts() (err error) {
	defer func() {
		if err != nil {
			for i := len(n.opened) - 1; i >= 0; i-- {
				err = errors.Join(err, n.opened[i]())
			}
			return
		}
		n.open = true
	}()
	staging, err := store.OpenStaging(mappedfile.OS{}, filepath.Join(n.cfg.DataDir, "raft", "staging"))
	if err != nil {
		return err
	}
	n.snapshots, err = raftnode.OpenSnapshotFiles(filepath.Join(n.cfg.DataDir, "raft"), 2,
		raftnode.QuietLogger(n.logger.Named("raft")))
	if err != nil {
		return err
	}
	sizes := sizesFor(store.StatDisk(n.cfg.DataDir).Total)
	staging.SetPieceSize(sizes.allocateStep)
	if err := n.openStore(staging, sizes); err != nil {
		return err
	}
	if err := n.openRaft(staging, sizes); err != nil {
		return err
	}
	maxConns := descriptors(n.logger)
	if err := n.newAccess(maxConns); err != nil {
		return err
	}
	if err := n.newBroker(); err != nil {
		return err
	}
	if err := n.newLeaderLoops(); err != nil {
		return err
	}
	server := transport.Config{
		Logger:    n.logger,
		OnFault:   n.store.Fault,
		MaxConns:  maxConns,
		OpenConns: new(atomic.Int64),
		TLS:       n.cfg.secure.clientPort(),
		Guard:     n.access.Guard(),
	}
	n.server = transport.NewServer(server)
	n.broker.Register(n.server)
	server.Logger, server.Guard = n.logger.Named("standby"), n.access.Guard()
	n.standbyServer = transport.NewServer(server)
	n.broker.RegisterStandby(n.standbyServer)
	n.server.OnClose(auth.Closed)
	n.standbyServer.OnClose(auth.Closed)
	n.gate.guard(n.server, n.standbyServer)
	n.gate.release = n.broker.ReleaseParked
	n.gate.deposed = n.raft.QuorumLost
	n.gate.logger = n.logger
	return nil
}

func (n *node) openStore(staging *store.Staging, sizes diskSizes) error {
	cfg := n.cfg
	mode := store.AsyncFlush
	if cfg.FlushDiskType == SyncFlush {
		mode = store.SyncFlush
	}
	raftLast, err := unsafeLast(filepath.Join(cfg.DataDir, "raft"))
	if err != nil {
		return err
	}
	scrubRate := cfg.ScrubRate
	if scrubRate == 0 {
		scrubRate = -1 // the store's zero is its default
	}
	n.store, err = store.Open(store.Config{
		Dir:                    storeFolder(cfg),
		Lock:                   n.lock,
		SegmentSize:            cfg.MappedFileSizeCommitLog,
		AllocateStep:           sizes.allocateStep,
		ReserveBytes:           sizes.reserve,
		MinFreeBytes:           sizes.minFree,
		DiskWarningRatio:       cfg.DiskSpaceWarningLevelRatio,
		QueueFileSize:          cfg.MappedFileSizeConsumeQueue,
		MessageIndexEnable:     cfg.MessageIndexEnable,
		MaxHashSlotNum:         cfg.MaxHashSlotNum,
		MaxIndexNum:            cfg.MaxIndexNum,
		TransientStorePoolSize: cfg.poolSize(),
		CommitInterval:         cfg.CommitIntervalCommitLog,
		CommitThoroughInterval: cfg.CommitCommitLogThoroughInterval,
		FlushInterval:          cfg.FlushIntervalCommitLog,
		FlushLeastPages:        orNone(cfg.FlushCommitLogLeastPages),
		FlushThorough:          cfg.FlushCommitLogThoroughInterval,
		SyncFlushTimeout:       cfg.SyncFlushTimeout,
		PageCacheBusyTimeout:   cfg.OSPageCacheBusyTimeout,
		CommitLeastPages:       orNone(cfg.CommitCommitLogLeastPages),
		WarmMappedFile:         cfg.WarmMappedFileEnable,
		KeepCached:             keepCached(cfg.PageCacheReuse),
		HotBytes:               cfg.hotBytes(),
		TransferInMemory: store.Transfer{
			Bytes: int(cfg.MaxTransferBytesOnMessageInMemory),
			Msgs:  cfg.MaxTransferCountOnMessageInMemory,
		},
		TransferOnDisk: store.Transfer{
			Bytes: int(cfg.MaxTransferBytesOnMessageInDisk),
			Msgs:  cfg.MaxTransferCountOnMessageInDisk,
		},
		MaxMappedSegments: cfg.MaxMappedSegments,
		Snapshot:          func() (store.Position, error) { return fsm.NewestPosition(n.snapshots, staging) },
		RaftLast:          raftLast,
		BeforePoint:       n.syncRaftLog,
		Copies:            n.copies,
		Sums:              n.tables.SegmentSum,
		OnDiverged:        n.diverged,
		ScrubRate:         scrubRate,
		MaxMessageSize:    int(cfg.MaxMessageSize),
		FlushMode:         mode,
		DelayLevels:       cfg.delayLevels(),
		OnFatal:           n.die,
		Now:               cfg.Now,
		Logger:            n.logger,
	})
	if err != nil {
		return err
	}
	n.opened = append(n.opened, n.store.Close)
	return removeUnfinishedSnapshots(filepath.Join(cfg.DataDir, "raft"), n.logger)
}

// openRaft opens Raft with what applies its entries and what peers send.
func (n *node) openRaft(staging *store.Staging, sizes diskSizes) (err error) {
	cfg := n.cfg
	n.catchUp = fsm.NewCatchUp(fsm.CatchUpConfig{
		Store:      n.store,
		Staging:    staging,
		Dial:       n.dialLog,
		MayReplace: n.mayReplace,
		Rate:       cfg.CatchUpRate,
		Logger:     n.logger.Named("catch-up"),
	})
	n.opened = append(n.opened, n.catchUp.Close)
	n.fsm, err = fsm.New(fsm.Config{
		Store:         n.store,
		Tables:        n.tables,
		CatchUp:       n.catchUp,
		CheckSettings: func(s command.Settings) error { return checkSettings(n.cfg, n.id, s) },
		OnTables:      n.tablesChanged,
		OnMark:        n.onMark,
		OnFatal:       n.die,
		Logger:        n.logger.Named("fsm"),
	})
	if err != nil {
		return err
	}
	stream := raftstream.Config{
		Bind:             cfg.RaftAddress,
		Advertise:        cfg.RaftAdvertise,
		Self:             n.hello,
		Expect:           func(address string) string { return n.raft.NodeAt(address) },
		HeartbeatTimeout: cfg.RaftHeartbeatTimeout,
		Logger:           n.logger,
	}
	cfg.secure.raft(&stream)
	n.stream, err = raftstream.Open(stream)
	if err != nil {
		return fmt.Errorf("--raft-address %s: %w", cfg.RaftAddress, err)
	}
	n.trans = raftnode.NewTransport(n.stream, raftnode.QuietLogger(n.logger.Named("raft")))
	n.opened = append(n.opened, n.trans.Close, n.stream.Close)
	n.raft, err = raftnode.Open(raftnode.Config{
		NodeID:               cfg.NodeID,
		Incarnation:          n.id.Incarnation,
		Dir:                  filepath.Join(cfg.DataDir, "raft"),
		LogStore:             raftnode.LogStoreKind(cfg.RaftLogStore),
		UnsafeSyncInterval:   cfg.UnsafeRaftSyncInterval,
		FSM:                  n.fsm,
		Snapshots:            fsm.NewSnapshotStore(n.snapshots, n.store, staging, n.logger.Named("fsm")),
		Transport:            n.trans,
		PeerAddr:             n.peerAddr,
		Receive:              n.receive,
		ReadSnapshot:         fsm.ReadSnapshot,
		CanReceive:           n.canReceive,
		FSMApplied:           n.fsm.Applied,
		FSMBatches:           n.fsm.Batches(),
		EntryHead:            command.AppendEntryHead,
		Prepare:              n.prepare,
		Admit:                func(encoded []byte) error { return command.Admit(encoded, n.tables.Level()) },
		HeartbeatTimeout:     cfg.RaftHeartbeatTimeout,
		PeerHeartbeatTimeout: n.stream.PeerHeartbeatTimeout,
		Connected:            n.stream.Connected,
		ElectionTimeout:      cfg.RaftElectionTimeout,
		DiskStallTimeout:     cfg.DiskStallTimeout,
		DiskBusy:             n.flushing,
		OnFatal:              n.die,
		WALSegmentBytes:      int(sizes.walSegment),
		InFlightBytes:        sizes.inFlight,
		Applied:              n.applied(),
		SnapshotBytes:        min(cfg.RaftSnapshotBytes, sizes.raftLog),
		TrailingBytes:        min(cfg.RaftTrailingBytes, sizes.raftLog),
		Now:                  cfg.Now,
		Logger:               n.logger.Named("raft"),
	})
	if err != nil {
		return err
	}
	n.opened = append(n.opened, n.raft.Close)
	n.raftLog.Store(n.raft)
	if n.id.ClusterID != "" && n.id.Rejoined == "" && !n.raft.HasState() {
		// It has voted and acknowledged before: without its log it could vote otherwise (amnesia).
		return fmt.Errorf("%w: --data-dir %s belongs to a member of cluster %s, but its Raft log in raft/ is gone",
			raftnode.ErrLogDamaged, cfg.DataDir, n.id.ClusterID)
	}
	return nil
}

func (n *node) newBroker() error {
	cfg := n.cfg
	storeHost, err := netip.ParseAddrPort(cfg.MessageIDAddress)
	if err != nil {
		return fmt.Errorf("--message-id-address %q: %w", cfg.MessageIDAddress, err)
	}
	holdWrites := cfg.HoldWrites
	if holdWrites == 0 {
		holdWrites = -1 // not at all; the broker's zero is its default
	}
	n.link = leader.NewLink(leader.LinkConfig{
		Self:   cfg.NodeID,
		Leader: n.leaderAddr,
		Dial:   n.dialPeer,
		Spawn:  n.spawn,
	})
	n.standbyLink = leader.NewLink(leader.LinkConfig{
		Self:        cfg.NodeID,
		Leader:      n.leaderAddr,
		Dial:        n.dialPeer,
		Spawn:       n.spawn,
		LastAnswers: standbyLastAnswers,
	})
	n.peers = client.NewCluster(nil)
	n.opened = append(n.opened, n.peers.Close)
	n.broker, err = broker.New(broker.Config{
		Raft:               n.raft,
		Store:              n.store,
		Tables:             n.tables,
		Groups:             n.groups,
		Access:             n.access,
		ClusterName:        cfg.ClusterName,
		BrokerName:         cfg.BrokerName,
		StoreHost:          storeHost,
		ClientAddr:         cfg.ClientAdvertise,
		SlaveReadEnable:    cfg.SlaveReadEnable,
		TraceTopicEnable:   cfg.TraceTopicEnable,
		Replicas:           n.replicaIDs,
		LeaderAddr:         n.leaderAddr,
		LeaderAddress:      cfg.LeaderAddress,
		Forward:            n.forward,
		Relay:              n.link.Send,
		StandbyInUse:       n.standby.inUse.Load,
		HasStandby:         n.hasStandby,
		StandbyRelay:       n.standbyLink.Send,
		Relays:             func() bool { return cfg.ForwardWrites || n.drain.On() },
		Peers:              n.peerAddrs,
		Ask:                n.askPeer,
		BrokerIDOf:         n.brokerIDOf,
		CaughtUp:           n.caughtUp,
		PeersFull:          n.peersFull.Load,
		HoldWrites:         holdWrites,
		MaxMessageSize:     int(cfg.MaxMessageSize),
		Properties:         n.properties(),
		CheckSetting:       n.checkSetting,
		DeleteExpired:      func() { n.retention.Arm() },
		TransactionUnknown: func(half int64) { n.transactions.Unknown(half) },
		Now:                cfg.Now,
		Logger:             n.logger,
	})
	if err != nil {
		return err
	}
	n.opened = append(n.opened, func() error { n.broker.Close(); return nil })
	return nil
}

// newLeaderLoops makes what only a leader runs.
func (n *node) newLeaderLoops() error {
	cfg := n.cfg
	inStep := func() bool { return n.step.inStep(time.Now()) }
	clockError := func() time.Duration { return time.Duration(n.clockError.Load()) }
	n.delay = delay.New(delay.Config{
		Store:      n.store,
		Tables:     n.tables,
		Levels:     cfg.delayLevels(),
		InStep:     inStep,
		ClockError: clockError,
		Now:        cfg.Now,
		Logger:     n.logger,
		Propose:    func(p delay.Proposal) error { return n.proposeRecords(p) },
	})
	n.transactions = transaction.New(transaction.Config{
		Store:      n.store,
		Tables:     n.tables,
		Checker:    n.broker,
		Propose:    func(p transaction.Proposal) error { return n.proposeRecords(p) },
		MaxAge:     cfg.FileReservedTime,
		Current:    n.transactionLimits,
		Timeout:    cfg.TransactionTimeout,
		Interval:   cfg.TransactionCheckInterval,
		MaxCheck:   cfg.TransactionCheckMax,
		InStep:     inStep,
		ClockError: clockError,
		Now:        cfg.Now,
		Logger:     n.logger,
	})
	hours, err := retention.ParseDeleteWhen(cfg.DeleteWhen)
	if err != nil {
		return err
	}
	n.retention = retention.New(retention.Config{
		Store:              n.store,
		Propose:            n.propose,
		FileReservedTime:   cfg.FileReservedTime,
		Interval:           cfg.CleanResourceInterval,
		DeleteWhen:         hours,
		MaxUsedRatio:       cfg.DiskMaxUsedSpaceRatio,
		CleanForciblyRatio: cfg.DiskSpaceCleanForciblyRatio,
		CleanForcibly:      cfg.CleanFileForciblyEnable,
		Current:            n.retentionLimits,
		Spare:              n.spare,
		Now:                cfg.Now,
		Logger:             n.logger,
	})
	return nil
}

// applied is the last entry whose effect the store holds, which the Raft log or a snapshot must
// reach. A node that joins again has kept its store, and nothing of Raft.
func (n *node) applied() uint64 {
	if n.id.Rejoined != "" {
		return 0
	}
	return n.store.Recovered().RaftIndex
}

// flushing is the commit log's flush that is under way. In ASYNC_FLUSH no answer waits for it and
// it writes much at once, so it may take six times as long.
func (n *node) flushing() (what string, since time.Time) {
	since = n.store.FlushingSince()
	if since.IsZero() {
		return "", since
	}
	if n.cfg.FlushDiskType != SyncFlush {
		since = since.Add(5 * n.cfg.DiskStallTimeout)
	}
	return "flush of the commit log", since
}

// unsafeLast is where the store must not be ahead of the Raft log, nil when that has all that was ever applied.
func unsafeLast(dir string) (func() (uint64, error), error) {
	last, unsafe, err := raftnode.UnsafeLast(dir)
	if err != nil || !unsafe {
		return nil, err
	}
	return func() (uint64, error) { return last, nil }, nil
}

// syncRaftLog is called by the store before it calls applied entries durable. Before Raft is open nothing is applied.
func (n *node) syncRaftLog() error {
	if raft := n.raftLog.Load(); raft != nil {
		return raft.SyncLog()
	}
	return nil
}
