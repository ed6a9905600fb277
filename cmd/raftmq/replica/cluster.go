package replica

import (
	"context"
	"fmt"

	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/rollback"
	"raftmq/membership"
)

// prepareToLead runs on a new leader before it accepts writes.
func (r *Replica) prepareToLead(apply func([]byte) error) error {
	_, formed := r.tables.Settings()
	_, end := r.store.LogRange()
	isNew := !formed && end == 0
	if err := r.formCluster(apply); err != nil {
		return err
	}
	leader := rollback.Leader{First: !isNew && !r.peers.CaughtUp(), BacksUp: r.cfg.Bucket != ""}
	if err := r.messaging.Rollback.Prepare(r.ctx, leader, commitBy(apply)); err != nil {
		return err
	}
	r.copyUsersAfterOutage(commitBy(apply))
	r.messaging.Quotas.PrepareToLead(r.ctx)
	return nil
}

// commitBy returns the Commit of a leader that does not accept writes yet.
func commitBy(apply func([]byte) error) command.Commit {
	return func(_ context.Context, changes ...command.Change) (err error) {
		var entry []byte
		for i := 0; i < len(changes) && err == nil; i++ {
			entry, err = command.AppendJSON(entry, changes[i].Kind(), changes[i])
		}
		if err != nil {
			return err
		}
		return apply(entry)
	}
}

// formCluster lets the first leader of a cluster fix its settings, and its feature level: the highest that all of its
// first nodes can apply.
func (r *Replica) formCluster(apply func([]byte) error) error {
	if r.cfg.FurtherTo() != "" && !r.tables.Directory().Joined {
		return r.joinHome(apply)
	}
	if _, ok := r.tables.Settings(); ok {
		return nil
	}
	settings := r.cfg.ClusterSettings()
	settings.BrokerGroupID = clusterid.New()
	b, err := command.AppendJSON(nil, command.KindSettings, settings)
	if level := r.operator.FirstLevel(); err == nil && level > command.Oldest {
		b, err = command.AppendJSON(b, command.KindLevel, command.Raise{Level: level})
	}
	if err != nil {
		return err
	}
	return apply(b)
}

// clusterID returns the first id of the home group, or "" if this node does not know it yet.
func (r *Replica) clusterID() string {
	if r.cfg.FurtherTo() != "" {
		home, _ := r.tables.Directory().Entry(r.cfg.Home())
		return clusterid.First(home.ID)
	}
	settings, _ := r.tables.Settings()
	return clusterid.First(settings.BrokerGroupID)
}

// checkCluster refuses a cluster that does not fit this node's settings or its folder.
func (r *Replica) checkCluster(s command.Settings) error {
	if err := r.cfg.CheckCluster(s); err != nil {
		r.fail(err) // Raft only logs why it cannot restore a snapshot.
		return err
	}
	own := r.folder.Identity().BrokerGroupID
	if clusterid.Succeeds(own, s.BrokerGroupID) {
		return fmt.Errorf("--data-dir %s was being recovered, and that did not finish: run raftmq cluster recover "+
			"again", r.cfg.DataDir)
	}
	if own != "" && own != s.BrokerGroupID {
		return fmt.Errorf("--data-dir %s belongs to cluster %s, its peers to cluster %s: join the right cluster, "+
			"or move the data folder aside and start with an empty data folder", r.cfg.DataDir, own, s.BrokerGroupID)
	}
	return nil
}

// tablesChanged runs on the FSM goroutine.
func (r *Replica) tablesChanged() {
	s, ok := r.tables.Settings()
	if !ok {
		return
	}
	r.directoryChanged()
	r.guest.TablesChanged()
	r.joined.Do(func() { r.spawn(func() { r.joinedCluster(s) }) })
	if r.folder.Identity().Behind(r.tables.Level()) {
		r.spawn(r.levelRaised)
	}
}

// fixedSetting is a setting whose value at bootstrap counts, whatever a node's flag says.
type fixedSetting struct {
	flag          string
	here, cluster any
}

func (r *Replica) fixedSettings(s command.Settings) []fixedSetting {
	return []fixedSetting{
		{"auto-create-topic", r.cfg.AutoCreateTopic, s.AutoCreateTopic},
		{"auto-create-group", r.cfg.AutoCreateGroup, s.AutoCreateGroup},
		{"default-topic-queues", r.cfg.DefaultTopicQueues, s.DefaultTopicQueues},
	}
}

// joinedCluster records and announces the cluster's id. It warns about settings that the cluster has fixed otherwise.
func (r *Replica) joinedCluster(s command.Settings) {
	r.stream.CloseOtherClusters()
	for _, f := range r.fixedSettings(s) {
		if f.here != f.cluster {
			r.logger.Warn("flag has no effect, the cluster's value was fixed at bootstrap", "flag", "--"+f.flag,
				"value", f.here, "cluster-value", f.cluster)
		}
	}
	if r.note("the cluster's id", func(id *datadir.Identity) {
		id.BrokerGroupID, id.HomeGroup = s.BrokerGroupID, r.cfg.FurtherTo()
	}) {
		r.announce("the cluster id", func(t *membership.Tags) { t.ClusterID, t.HasData = s.BrokerGroupID, true })
	}
}

// levelRaised records and announces the cluster's feature level, so that an older raftmq refuses to start or to join.
func (r *Replica) levelRaised() {
	level := r.tables.Level()
	if r.note("the cluster's feature level", func(id *datadir.Identity) { id.Raise(level) }) {
		r.logger.Info("the cluster has a new feature level, an older raftmq cannot start with this folder any more",
			"level", int(level))
		r.announce("the feature level", func(t *membership.Tags) { t.ClusterLevel = int(level) })
	}
}

// checkGeneration ends a replica that has met a higher generation of its cluster (Newer-Generation-Wins). The note in
// its folder keeps it down when a supervisor starts it again, also while that generation cannot be reached.
func (r *Replica) checkGeneration() {
	m, met := r.members.Successor()
	if !met || r.folder.Identity().ReplacedBy != "" {
		return
	}
	r.ports.gate.close()
	if r.note("that the cluster was replaced", func(id *datadir.Identity) { id.ReplacedBy = m.ClusterID }) {
		r.fail(fmt.Errorf("it has met node %s at %s: %w", m.NodeID, m.GossipAddr,
			r.folder.ReplacedError(r.folder.Identity())))
	}
}
