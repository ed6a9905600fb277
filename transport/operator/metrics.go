package operator

import "raftmq/transport/metrics"

// Metrics reports this node's figures that no single part lists by itself.
func (o *Service) Metrics(gauge, counter metrics.Report) {
	g, broker := &o.cfg, o.cfg.Broker.Stats()
	gauge("leader", "1 while this node leads and accepts writes", metrics.Flag(g.Raft.State().Ready))
	gauge("feature_level", "feature level that the cluster uses", float64(g.Tables.Level()))
	gauge("clock_difference_seconds", "largest difference between the clocks of this node and another node",
		g.Members.ClockDifference().Seconds())
	gauge("draining", "1 while this node is being drained", metrics.Flag(g.Drain.On()))
	counter("relayed_writes_total", "writes that this node forwarded to the leader while it was drained",
		float64(broker.ForwardedWrites))
	counter("paced_pulls_total", "pulls and receives of old messages that waited so that sends keep their latency",
		float64(broker.PacedPulls))
	gauge("raft_term", "current Raft term", float64(g.Raft.State().Term))
	gauge("raft_applied_index", "last applied Raft entry", float64(g.Raft.Indexes().Applied))
	gauge("raft_log_bytes", "approximate size of the entries in the Raft log, in bytes",
		float64(g.Raft.Indexes().HeldBytes))
	gauge("store_running_flags", "1 not readable, 2 not writeable, 4 consume queues wait for space, 8 key index waits "+
		"for space, 16 disk full", float64(g.Store.Flags()))
	gauge("disk_used_ratio", "part of the commit log's disk that is in use", g.Store.Space().CommitLog.Ratio())
	gauge("disk_usable_bytes", "space on the commit log's disk that this process can use",
		float64(g.Store.Space().CommitLog.Usable))
	if disk := g.Store.Space().RaftLog; disk.Path != "" {
		gauge("raft_disk_usable_bytes", "space on the disk of --raft-dir that this process can use",
			float64(disk.Usable))
	}
	gauge("apply_batch_seconds", "how long the present Apply batch has taken", g.Store.LockTime().Seconds())
	counter("catch_up_served_bytes_total", "log bytes that this node sent to peers",
		float64(o.cfg.LogRanges.Served.Load()))
	gauge("replicas_differ", "nodes whose data differed when this leader last compared them",
		float64(g.Auditor.Differing()))
	givenUp, _ := g.Messaging.Transactions.GivenUp()
	gauge("transaction_given_up_waiting", "transactions that were given up and have not ended since",
		float64(givenUp))
	outlook := g.Disk.Outlook()
	gauge("disk_pressure", "0 fine, 1 the disk is filling, 2 unexpired messages are being deleted, 3 new messages "+
		"are refused", float64(outlook.Pressure))
	gauge("disk_deletion_seconds", "time until the disk is so full that unexpired messages are deleted or new "+
		"ones refused; +Inf if it is not filling", outlook.Seconds)
	o.limitMetrics(gauge)
	o.neverVoteMetrics(gauge)
	AsideMetrics(g.DataDir, gauge)
}
