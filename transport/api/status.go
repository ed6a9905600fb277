package api

import "time"

// ChecksumToField is an ext field of GetStatus, with which the node also computes the checksum of its log bytes up to
// an offset. The checksums for two adjacent offsets reveal a byte of the log, so only administrators may set it.
const ChecksumToField = "checksumTo"

// GetStatus returns the identity and the status of a node.
var GetStatus = declare(Operation[Empty, NodeStatus]{
	Code:            9001,
	Name:            "NODE_STATUS",
	ServedBy:        AskedNode,
	For:             ClusterReaders,
	WhileCatchingUp: true,
})

// Values of NodeStatus.Mode.
const (
	ModeDurable = "durable"
	ModeUnsafe  = "unsafe"
)

// GroupProblem describes a misconfiguration of a group's consumers, what it causes and what to do.
type GroupProblem struct {
	Group   string `json:"group"`
	Problem string `json:"problem"`
}

// NodeStatus is the body of a GetStatus answer and of GET /v1/status.
type NodeStatus struct {
	NodeID        string  `json:"nodeId"`
	Version       string  `json:"version"`
	ClusterName   string  `json:"clusterName"`
	BrokerGroupID string  `json:"clusterId"`
	BrokerGroup   string  `json:"group"` // RocketMQ brokerName
	UptimeSeconds float64 `json:"uptimeSeconds"`
	// Instance is random, and new at each start. It tells a node from a clone of that node.
	Instance string `json:"instance,omitempty"`
	// ClockMillis is the node's wall clock when it answered, Unix milliseconds.
	ClockMillis int64 `json:"clockMillis,omitempty"`
	// Level is the highest feature level that the node's raftmq can apply, ClusterLevel the
	// cluster's (raftmq cluster upgrade raises it).
	Level        int `json:"level,omitempty"`
	ClusterLevel int `json:"clusterLevel,omitempty"`

	Role     string `json:"role"` // leader, follower, candidate, stopped
	Term     uint64 `json:"term"`
	LeaderID string `json:"leaderId"` // "" while none is known
	Ready    bool   `json:"ready"`    // leads and takes writes
	CaughtUp bool   `json:"caughtUp"` // has once held all that its leader had applied when they met
	// NeverVotes is set for a node that only keeps a copy (--never-vote): it has no vote and serves no client.
	NeverVotes bool `json:"neverVotes,omitempty"`
	// LastContactMillis is how long ago the leader was last heard, 0 on the leader, -1 for never.
	LastContactMillis int64 `json:"lastContactMillis"`

	AppliedIndex  uint64 `json:"appliedIndex"` // last Raft entry with commands that the FSM has applied
	CommitIndex   uint64 `json:"commitIndex"`
	LastRaftIndex uint64 `json:"lastRaftIndex"`
	SnapshotIndex uint64 `json:"snapshotIndex"`

	LogMin       int64 `json:"logMin"` // commit log, physical offsets
	LogMax       int64 `json:"logMax"`
	FlushedTo    int64 `json:"flushedTo"`
	DispatchedTo int64 `json:"dispatchedTo"`
	// LogFileMin is the first offset that a file holds: below LogMin while trimmed segments wait for their removal.
	LogFileMin int64 `json:"logFileMin"`
	// RunningFlags names what the store cannot do now (disk-full and so on), "" when it can all.
	// DiskRatio is how much of the commit log's disk is in use, 0 to 1, -1 when not known.
	RunningFlags string  `json:"runningFlags,omitempty"`
	DiskRatio    float64 `json:"diskRatio"`
	// DiskFree and DiskTotal are bytes of the data folder's file system; DiskProblem is why the
	// node is suspended because of its disk, "" when the disk works.
	DiskFree    int64  `json:"diskFree,omitempty"`
	DiskTotal   int64  `json:"diskTotal,omitempty"`
	DiskProblem string `json:"diskProblem,omitempty"`
	// DiskReserve is what the node holds beside DiskFree and gives up when its disk is full.
	DiskReserve int64 `json:"diskReserve,omitempty"`
	// RaftDiskFree and RaftDiskTotal are bytes of the file system of --raft-dir, if the node has one.
	RaftDiskFree  int64 `json:"raftDiskFree,omitempty"`
	RaftDiskTotal int64 `json:"raftDiskTotal,omitempty"`
	// Disk is the forecast for this node's disk. Lost counts the delayed messages and undecided transactions that were
	// deleted, if that has happened within LossIsRecent. The list of groups has the losses of groups.
	Disk *DiskOutlook `json:"disk,omitempty"`
	Lost *LossList    `json:"lost,omitempty"`
	// GivenUp is set while the log has transactions that were given up, and have not ended or been resumed since.
	GivenUp *GivenUpTransactions `json:"givenUpTransactions,omitempty"`
	// Rollback is set while the broker group is marked as rolled back.
	Rollback *RollbackMark `json:"rollback,omitempty"`
	// Quotas has the leader's quotas that are not QuotaOK, the worst first.
	Quotas []QuotaUse `json:"quotas,omitempty"`
	// LargestTopics is set while the disk is not DiskFine.
	LargestTopics []TopicSize `json:"largestTopics,omitempty"`
	// LogChecksum is CRC-32C over [LogMin, ChecksumTo) when it was asked for.
	ChecksumTo  int64  `json:"checksumTo,omitempty"`
	LogChecksum string `json:"logChecksum,omitempty"` // 8 hex digits

	// CatchUp is how far the node is with fetching log bytes that the Raft log no longer has, nil when it is not.
	CatchUp *CatchUpStatus `json:"catchUp,omitempty"`

	FlushDiskType string `json:"flushDiskType"`
	RaftLogStore  string `json:"raftLogStore"`
	// Mode is durable, or unsafe when acknowledged messages can be lost; Durability describes what
	// SEND_OK guarantees.
	Mode       string         `json:"mode,omitempty"`
	Durability string         `json:"durability"`
	Queues     int            `json:"queues"`
	Segments   int            `json:"segments"`
	Scrub      *ScrubStatus   `json:"scrub,omitempty"`
	Repair     *RepairStatus  `json:"repair,omitempty"`
	Replicas   *ReplicaStatus `json:"replicas,omitempty"` // of the leader
	Aside      []DataAside    `json:"aside,omitempty"`
	Backup     *BackupStatus  `json:"backup,omitempty"` // of a node with --bucket
	// Tiered is set if the broker group has tiered storage or tiered messages.
	Tiered *TierStatus `json:"tiered,omitempty"`
	// LiteIndexUnready is set while the node's index of lite topics fails or is being rebuilt.
	LiteIndexUnready bool `json:"liteIndexUnready,omitempty"`
	// Unprotected is the address at which everybody who reaches this node can read and change everything, "" when it
	// has access control or listens on loopback only.
	Unprotected string `json:"unprotected,omitempty"`
	// Problem is what is wrong in one sentence with what to do, "" when there is none.
	Problem string `json:"problem,omitempty"`
	// Warnings describe what needs attention although the node serves, in one sentence each.
	Warnings []string `json:"warnings,omitempty"`

	// GroupProblems are mistakes in how consumer groups are set up, as this node's clients show them.
	GroupProblems []GroupProblem `json:"groupProblems,omitempty"`

	// Standby is nil for a node of a release in which standby names are no choice.
	Standby *StandbyStatus `json:"standby,omitempty"`
	// LeaderAddress is what this node's routes name instead of the leader's own address, "" for that one.
	LeaderAddress string `json:"leaderAddress,omitempty"`

	// Registrations has an entry for each name server of --register-with.
	Registrations []Registration `json:"registrations,omitempty"`

	// Drain is set while the node is being drained.
	Drain *DrainStatus `json:"drain,omitempty"`
	// External is set if the status was requested at an external port. Client and standby addresses are then external.
	External bool `json:"external,omitempty"`
	// Stopping is set from the moment that a node with --drain-on-stop is told to stop.
	Stopping bool `json:"stopping,omitempty"`

	Peers []PeerStatus `json:"peers"`
	// Refused are nodes that have tried to join within the last 15 seconds and were rejected.
	Refused []RefusedNode `json:"refused,omitempty"`

	// These are set only in a cluster with several broker groups. BrokerGroups has this node's too, and
	// ChangedSettings are the values of "raftmq config set" in this node's group, under RocketMQ's names.
	HomeGroup       string              `json:"homeGroup,omitempty"`
	BrokerGroups    []BrokerGroupStatus `json:"brokerGroups,omitempty"`
	ChangedSettings map[string]string   `json:"changedSettings,omitempty"`
}

// BrokerGroupStatus is a broker group as the answering node knows it.
type BrokerGroupStatus struct {
	Name  string       `json:"name"`
	State string       `json:"state,omitempty"` // "retiring", or "" for an open one
	ID    string       `json:"id,omitempty"`    // as the directory has it; nodes before 0.6 leave it out
	Nodes []ListedNode `json:"nodes,omitempty"` // none for the node's own group, which has Peers
}

// ListedNode is a node of another broker group.
type ListedNode struct {
	NodeID       string `json:"nodeId"`
	ClientAddr   string `json:"clientAddr"`
	ExternalAddr string `json:"externalAddr,omitempty"`
}

// GivenUpTransactions counts transactions that were given up. LastMillis is the time of the last one, or 0 if its
// message cannot be read.
type GivenUpTransactions struct {
	Count      int64 `json:"count"`
	LastMillis int64 `json:"lastMillis,omitempty"`
}

// BackupStatus describes the continuous backup. Only the leader knows more than its place and its interval.
type BackupStatus struct {
	Place          string `json:"place"`
	IntervalMillis int64  `json:"intervalMillis"` // as large tables have stretched it
	// AgeMillis is how much time a loss of all nodes would cost now, or -1 if no point is known.
	AgeMillis int64  `json:"ageMillis"`
	Point     string `json:"point,omitempty"` // the newest
	Error     string `json:"error,omitempty"` // of the last attempt
	// Notes name gaps between restore points, and objects that belong to no restore point.
	Notes []string `json:"notes,omitempty"`
	// TierFaults counts the objects of tiered storage that the leader has found missing, damaged or archived.
	TierFaults     int    `json:"tierFaults,omitempty"`
	FirstTierFault string `json:"firstTierFault,omitempty"`
}

// CatchUpStatus is how far a node is with fetching what it lacks. Offsets are physical ones of the commit log.
type CatchUpStatus struct {
	// comparing, fetching, waiting (after a failure), fetched (to be installed), installing
	State  string `json:"state"`
	Leader string `json:"leader"`
	// From to To is what it lacks, At how far it is.
	From int64 `json:"from"`
	At   int64 `json:"at"`
	To   int64 `json:"to"`
	// Replaces: the whole log is fetched again.
	Replaces bool `json:"replaces,omitempty"`
	// FetchedBytes were fetched since the start of the process, without those of earlier runs.
	FetchedBytes   int64   `json:"fetchedBytes"`
	BytesPerSecond int64   `json:"bytesPerSecond"`
	Seconds        float64 `json:"seconds"`
	Problem        string  `json:"problem,omitempty"` // why it waits
}

// ClockTolerance is how far the clocks of two nodes may differ without a warning.
const ClockTolerance = time.Second

// PeerStatus is one member as the answering node sees it, itself included.
type PeerStatus struct {
	NodeID     string `json:"nodeId"`
	BrokerID   int64  `json:"brokerId"` // 0 for the leader, else the stable replica id
	ClientAddr string `json:"clientAddr"`
	RaftAddr   string `json:"raftAddr"`
	GossipAddr string `json:"gossipAddr,omitempty"`
	HTTPAddr   string `json:"httpAddr,omitempty"`
	Gossip     string `json:"gossip"`   // alive, suspect, failed, left, unknown
	Suffrage   string `json:"suffrage"` // voter, nonvoter, none
	Leader     bool   `json:"leader"`
	// ExternalAddr is where clients outside reach the node, "" if it has no external port.
	ExternalAddr string `json:"externalAddr,omitempty"`
	// Of other members as the leader knows them: how long ago one last answered it (-1 for not in
	// its term), and the end of the Raft log that it is known to hold.
	LastContactMillis int64  `json:"lastContactMillis,omitempty"`
	LastRaftIndex     uint64 `json:"lastRaftIndex,omitempty"`
	// NeverVotes is set for a member that only keeps a copy. The leader sets LagMillis for such a member: the age of
	// the oldest committed entry that it lacks.
	NeverVotes bool  `json:"neverVotes,omitempty"`
	LagMillis  int64 `json:"lagMillis,omitempty"`
	// ClockAheadMillis is how far its wall clock is ahead of the answering node's, 0 when that is not known.
	ClockAheadMillis int64 `json:"clockAheadMillis,omitempty"`
}

// RefusedNode is a node that tries to join and is rejected.
type RefusedNode struct {
	NodeID     string `json:"nodeId"`
	GossipAddr string `json:"gossipAddr"`
	Reason     string `json:"reason"` // with what to do
}

// StandbyStatus is what a node knows about standby names.
type StandbyStatus struct {
	// ByDefault is set if topics without a choice of their own get a standby name, InUse if any topic may.
	ByDefault bool `json:"byDefault"`
	InUse     bool `json:"inUse"`
	// Address is the node's standby port as routes name it. Problem says why there is none although it is needed.
	Address string `json:"address,omitempty"`
	Problem string `json:"problem,omitempty"`
	// Unreached are hosts whose producers send to this node, the leader, and have reached no standby port.
	Unreached []string `json:"unreached,omitempty"`
}
