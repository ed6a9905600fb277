package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/raftlog"
	"raftmq/fsm/raftnode"
	"raftmq/membership/peers"
	"raftmq/transport/api"
	"raftmq/transport/raftstream"
)

// openParts builds the parts bottom up. The client ports come first, so that a port in use is found before the store
// recovers. Gossip tells the others whether this folder has data, so it needs Raft's files open.
func (r *Replica) openParts(maxConns int) (err error) {
	if err := r.checkAddresses(); err != nil {
		return err
	}
	if r.ports, err = listen(r.cfg, r.logger); err != nil {
		return err
	}
	r.opened = append(r.opened, r.ports.closeListeners, r.calls.conns.Close)
	staging, err := store.OpenStaging(mappedfile.OS{}, r.folder.Staging())
	if err != nil {
		return err
	}
	if r.snapshots, err = r.folder.OpenSnapshots(raftnode.QuietLogger(r.logger.Named("raft"))); err != nil {
		return err
	}
	sizes := sizesFor(store.StatDisk(r.cfg.DataDir).Total)
	if r.cfg.RaftDir != "" {
		sizes = sizes.withRaftDisk(store.StatDisk(r.cfg.RaftDir).Total)
	}
	staging.SetPieceSize(sizes.allocateStep)
	if err := r.openStore(staging, sizes); err != nil {
		return err
	}
	if err := r.openStateMachine(staging); err != nil {
		return err
	}
	if err := r.openRaft(staging, sizes); err != nil {
		return err
	}
	if r.members, err = OpenGossip(r.cfg, r.folder.Identity(), r.raft.HasState(), r.tables, r.logger); err != nil {
		return err
	}
	r.opened = append(r.opened, r.members.Close)
	r.peers = peers.New(peers.Config{
		Self:           r.cfg.NodeID,
		Tables:         r.tables,
		Raft:           r.raft,
		Members:        r.members,
		ClockTolerance: api.ClockTolerance,
		Logger:         r.logger,
	})
	r.calls.peers = r.peers
	r.ports.peers, r.ports.members, r.ports.tables = r.peers, r.members, r.tables
	r.ports.addresses = r.addresses
	return r.openFrontEnds(maxConns)
}

func (r *Replica) openStore(staging *store.Staging, sizes diskSizes) (err error) {
	cfg := r.cfg.Store()
	cfg.Lock, cfg.OnFatal, cfg.Logger = r.folder.Lock, r.fail, r.logger
	cfg.AllocateStep, cfg.ReserveBytes, cfg.MinFreeBytes = sizes.allocateStep, sizes.reserve, sizes.minFree
	cfg.RaftDir, cfg.RaftMinFreeBytes = r.cfg.RaftDir, sizes.raftMinFree
	cfg.Snapshot = func() (store.Position, error) { return r.rebuildFrom(staging) }
	cfg.Sums = r.tables.SegmentSum
	cfg.OnDiverged = func(from, to int64, err error) {
		r.differs(fmt.Sprintf("log bytes %d to %d are not what the replicas have agreed on: %v", from, to, err))
	}
	cfg.Copies = func(context.Context) []store.Copy {
		if !r.started.Load() {
			return nil
		}
		return r.calls.copies()
	}
	cfg.ForcedCleaningRatio = func() int { return r.running().DiskSpaceCleanForciblyRatio }
	// A Raft log that syncs on a timer is synced before the store calls applied entries durable. After a loss of power
	// the store must not be ahead of it.
	cfg.BeforePoint = func() error {
		if raft := r.raftLog.Load(); raft != nil {
			return raft.SyncLog()
		}
		return nil
	}
	last, unsafe, err := raftlog.UnsafeLast(r.folder.RaftLog(r.cfg.RaftDir))
	if err != nil {
		return err
	}
	if unsafe {
		cfg.RaftLast = func() (uint64, error) { return last, nil }
	}
	if r.store, err = store.Open(cfg); err != nil {
		return err
	}
	r.opened = append(r.opened, r.store.Close)
	return r.folder.RemoveUnfinishedSnapshots(r.logger)
}

func (r *Replica) openStateMachine(staging *store.Staging) (err error) {
	r.catchUp = fsm.NewCatchUp(fsm.CatchUpConfig{
		Store:      r.store,
		Staging:    staging,
		Dial:       r.calls.dialLog,
		MayReplace: r.mayReplace,
		Rate:       r.cfg.CatchUpRate,
		Logger:     r.logger.Named("catch-up"),
	})
	r.opened = append(r.opened, r.catchUp.Close)
	r.fsm, err = fsm.New(fsm.Config{
		Store:         r.store,
		Tables:        r.tables,
		CatchUp:       r.catchUp,
		CheckSettings: r.checkCluster,
		OnTables:      r.tablesChanged,
		OnMark:        r.onMark,
		OnFatal:       r.fail,
		Logger:        r.logger.Named("fsm"),
	})
	return err
}

func (r *Replica) openRaft(staging *store.Staging, sizes diskSizes) (err error) {
	cfg, id := r.cfg, r.folder.Identity()
	if err := r.openRaftPort(id.BrokerGroupID); err != nil {
		return err
	}
	// The Raft log or a snapshot must reach what the store holds, unless the node has set them aside to rejoin.
	var applied uint64
	if id.Rejoined == "" {
		applied = r.store.Recovered().RaftIndex
	}
	r.raft, err = raftnode.Open(raftnode.Config{
		NodeID:      cfg.NodeID,
		Incarnation: id.Incarnation,
		Log: raftlog.Config{
			Dir:                r.folder.RaftLog(cfg.RaftDir),
			Kind:               raftlog.Kind(cfg.RaftLogStore),
			Applied:            applied,
			UnsafeSyncInterval: cfg.UnsafeRaftSyncInterval,
			SegmentBytes:       int(sizes.walSegment),
			PlainSize:          command.PlainSize,
			NoSpace:            r.store.ReleaseReserve,
		},
		FSM:              r.fsm,
		Snapshots:        fsm.NewSnapshotStore(r.snapshots, r.store, staging, r.logger.Named("fsm")),
		Transport:        r.trans,
		Streams:          r.stream,
		PeerAddr:         func(nodeID string) string { return r.peers.RaftAddr(nodeID) },
		Receive:          r.receive,
		ReadSnapshot:     fsm.ReadSnapshot,
		FSMApplied:       r.fsm.Applied,
		FSMBatches:       r.fsm.Batches(),
		EntryHead:        command.AppendEntryHead(nil),
		Compress:         r.compressor(),
		Prepare:          r.prepareToLead,
		Admit:            func(encoded []byte) error { return command.Admit(encoded, r.tables.Level()) },
		HeartbeatTimeout: cfg.RaftHeartbeatTimeout,
		ElectionTimeout:  cfg.RaftElectionTimeout,
		DiskStallTimeout: cfg.DiskStallTimeout,
		DiskBusy:         r.flushing,
		ProbeOther:       r.probeStoreDisk,
		OnFatal:          r.fail,
		InFlightBytes:    sizes.inFlight,
		GatherSenders:    cfg.GatherSenders,
		SnapshotBytes:    min(cfg.RaftSnapshotBytes, sizes.raftLog),
		TrailingBytes:    min(cfg.RaftTrailingBytes, sizes.raftLog),
		Now:              cfg.Now,
		Logger:           r.logger.Named("raft"),
	})
	if err != nil {
		return err
	}
	r.opened = append(r.opened, r.raft.Close)
	r.raftLog.Store(r.raft)
	if id.BrokerGroupID != "" && id.Rejoined == "" && !r.raft.HasState() {
		// The node has voted and acknowledged before. Without its log it could contradict itself.
		return fmt.Errorf("%w: --data-dir %s belongs to a member of cluster %s, but its Raft log in raft/ is gone",
			raftlog.ErrDamaged, cfg.DataDir, id.BrokerGroupID)
	}
	return nil
}

func (r *Replica) compressor() func(entry []byte) []byte {
	if !r.cfg.CompressReplication {
		return nil
	}
	var c command.Compressor
	return func(entry []byte) []byte { return c.Smallest(entry, r.tables.Level()) }
}

func (r *Replica) openRaftPort(clusterID string) (err error) {
	cfg := r.cfg
	r.stream, err = cfg.Keys.OpenRaftPort(raftstream.Config{
		Bind:      cfg.RaftAddress,
		Advertise: cfg.RaftAdvertise,
		Self: func() raftstream.Hello {
			s, _ := r.tables.Settings()
			return raftstream.Hello{
				NodeID:        cfg.NodeID,
				ClusterName:   cfg.ClusterName,
				BrokerGroup:   cfg.BrokerName,
				BrokerGroupID: cmp.Or(clusterID, s.BrokerGroupID),
			}
		},
		OnOtherCluster: func(nodeID, address, clusterID string) {
			if r.started.Load() {
				r.members.Met(nodeID, address, clusterID)
			}
		},
		Expect:           func(address string) string { return r.raft.NodeAt(address) },
		HeartbeatTimeout: cfg.RaftHeartbeatTimeout,
		Compress:         cfg.CompressReplication,
		Distant:          cfg.NeverVote,
		Logger:           r.logger,
	})
	if err != nil {
		return fmt.Errorf("--raft-address %s: %w", cfg.RaftAddress, err)
	}
	r.trans = raftnode.NewTransport(r.stream, raftnode.QuietLogger(r.logger.Named("raft")))
	r.opened = append(r.opened, r.trans.Close, r.stream.Close)
	return nil
}

// receive takes a leader's snapshot before Raft does.
func (r *Replica) receive(ctx context.Context, leader string, snapshot []byte) error {
	err := r.catchUp.Receive(ctx, leader, snapshot)
	if errors.Is(err, fsm.ErrNotYet) {
		return fmt.Errorf("%w: %w", raftnode.ErrNotYet, err)
	}
	return err
}

// probeStoreDisk tests the store's disk if that is not the Raft log's, which Raft tests itself.
func (r *Replica) probeStoreDisk() error {
	if r.cfg.RaftDir == "" {
		return nil
	}
	return r.folder.ProbeStore()
}

// flushing names the commit log's flush that is under way. With ASYNC_FLUSH no answer waits for it and it writes much
// at once, so it may take six times as long.
func (r *Replica) flushing() (what string, since time.Time) {
	if since = r.store.FlushingSince(); since.IsZero() {
		return "", since
	}
	if r.cfg.FlushDiskType != config.SyncFlush {
		since = since.Add(5 * r.cfg.DiskStallTimeout)
	}
	return "flush of the commit log", since
}
