package app

import (
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/raftlog"
)

var raftSettings = settings{
	{
		Name:    "raft-log-store",
		Kind:    setting.Word(string(raftlog.WAL), string(raftlog.Bolt)),
		Default: string(raftlog.WAL),
		Help:    "Format of the Raft log. It cannot be changed in a data folder that is in use",
	},
	{
		Name:    "unsafe-raft-sync-interval",
		Kind:    setting.Duration(time.Millisecond, time.Minute, 0).Or0("before each acknowledgement"),
		Default: "0s",
		Help: "Fsync the Raft log on a timer; 0 fsyncs before each acknowledgement. A timer is faster, but when a " +
			"majority loses power, acknowledged messages can be lost",
		Check: func(c *config.Node) *conflict {
			if c.UnsafeRaftSyncInterval == 0 || c.RaftLogStore != string(raftlog.Bolt) {
				return nil
			}
			return &conflict{
				With:   "raft-log-store",
				Reason: "a bolt file without fsync does not survive a loss of power; allowed: wal",
			}
		},
	},
	{
		Name:    "raft-heartbeat-timeout",
		Kind:    setting.Duration(50*time.Millisecond, time.Minute, 0),
		Default: "800ms",
		Help:    "Start an election when the leader has been silent for one to three times this duration",
	},
	{
		Name:    "raft-election-timeout",
		Kind:    setting.Duration(50*time.Millisecond, time.Minute, 0),
		Default: "800ms",
		Help:    "Time that a candidate waits for votes",
		Check: func(c *config.Node) *conflict {
			if c.RaftElectionTimeout >= c.RaftHeartbeatTimeout {
				return nil
			}
			return &conflict{With: "raft-heartbeat-timeout", Reason: "allowed: that or longer"}
		},
	},
	{
		Name:    "raft-snapshot-bytes",
		Kind:    setting.Size(setting.MiB, 64*setting.GiB),
		Default: "128MiB",
		Help: "Take a snapshot when the Raft log has grown by this size. It limits what a restart has " +
			"to apply again",
	},
	{
		Name:    "raft-trailing-bytes",
		Kind:    setting.Size(0, 64*setting.GiB),
		Default: "128MiB",
		Help: "Size of the Raft log that is kept after a snapshot, so that a follower that was briefly away " +
			"needs no snapshot",
	},
	{
		Name:    "gather-senders",
		Kind:    setting.Bool(),
		Default: "true",
		Help: "Let the leader delay a commit by up to 45 ms, so that synchronous senders that have just got their " +
			"responses share the commit. It tries that from time to time, and keeps it while more messages get " +
			"through. It also lets messages that arrive steadily wait about a millisecond to share a commit",
	},
	{
		Name:    "compress-replication",
		Kind:    setting.Bool(),
		Default: "true",
		Help: "Compress what this node sends to other nodes: Raft entries of 8 KiB and more, which also take less " +
			"of each disk's bandwidth, the log for a node that catches up, and all for a member that never votes",
	},
	{
		Name:    "catch-up-rate",
		Kind:    setting.Size(0, 64*setting.GiB),
		Default: "0",
		Help: "Maximum bytes per second that this node fetches from the leader while it is far behind; with 0, " +
			"it fetches at full speed",
	},
}

var repairSettings = settings{
	{
		Name:    "disk-stall-timeout",
		Kind:    setting.Duration(100*time.Millisecond, time.Hour, 0),
		Default: "5s",
		Help:    "Step down when a write or fsync takes longer than this, until the disk recovers",
	},
	{
		Name:    "scrub-rate",
		Kind:    setting.Size(0, 100*setting.GiB),
		Default: "16MiB",
		Help:    "Bytes of the commit log per second that are verified in the background; 0 turns the check off",
	},
	{
		Name:    "replica-check-interval",
		Kind:    setting.Duration(time.Second, setting.Day, 0).Or0("never"),
		Default: "1m",
		Help:    "Longest time between full comparisons of the nodes' data; checksums are compared every second",
	},
	{
		Name:    "rejoin-wait",
		Kind:    setting.Duration(time.Second, setting.Day, 0),
		Default: "1m",
		Help:    "Time that a node with damaged data waits for a healthy majority before it exits",
	},
}
