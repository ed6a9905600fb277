package api

import (
	"fmt"
	"net/url"
)

// TransferLeadership makes another voter the leader.
var TransferLeadership = declare(Operation[TransferRequest, TransferAnswer]{
	Code:     9002,
	Name:     "TRANSFER_LEADERSHIP",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
	ConsoleAudit: func(r TransferRequest) string {
		return "to=" + url.QueryEscape(fmt.Sprintf("%.64s", r.To))
	},
})

// RemoveNode removes a node from the Raft configuration.
var RemoveNode = declare(Operation[RemoveRequest, Empty]{
	Code:     9003,
	Name:     "REMOVE_NODE",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
})

// ReadmitNode makes a node a member that does not become a member by itself. If it is repeated, it returns the
// progress.
var ReadmitNode = declare(Operation[ReadmitRequest, ReadmitAnswer]{
	Code:     9004,
	Name:     "READMIT_NODE",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
})

// Leave makes a node leave its cluster permanently and shut down. The response comes when the node is no longer a
// member.
var Leave = declare(Operation[Empty, Empty]{
	Code:     9008,
	Name:     "LEAVE",
	ServedBy: AskedNode,
	For:      Administrators,
	Changes:  true,
})

// TakeSnapshot takes a Raft snapshot.
var TakeSnapshot = declare(Operation[Empty, SnapshotAnswer]{
	Code:            9005,
	Name:            "SNAPSHOT",
	ServedBy:        AskedNode,
	For:             Administrators,
	WhileCatchingUp: true,
	Changes:         true,
})

// Mark appends a mark to the log, at which replicas can be compared.
var Mark = declare(Operation[MarkRequest, MarkRequest]{
	Code:     9006,
	Name:     "MARK",
	ServedBy: Leader,
	For:      Administrators,
	Fresh:    true,
})

// GetChecksum waits until a node has applied a mark, and returns the checksums of its state there.
var GetChecksum = declare(Operation[ChecksumRequest, ChecksumAnswer]{
	Code:     9007,
	Name:     "CHECKSUM",
	ServedBy: AskedNode,
	For:      Administrators,
	Fresh:    true,
})

// Upgrade raises the cluster's feature level to what all members can apply.
var Upgrade = declare(Operation[UpgradeRequest, UpgradeAnswer]{
	Code:     9030,
	Name:     "UPGRADE",
	ServedBy: Leader,
	For:      Administrators,
	Changes:  true,
})

// Drain makes a node ready to be stopped. The node transfers leadership, and forwards the writes of clients that do not
// know the new leader yet.
var Drain = declare(Operation[DrainRequest, DrainStatus]{
	Code:            9031,
	Name:            "DRAIN",
	ServedBy:        AskedNode,
	For:             Administrators,
	WhileCatchingUp: true,
	Changes:         true,
	Polled:          true,
})

// StartBackup takes a snapshot from which a backup can be copied.
var StartBackup = declare(Operation[Empty, BackupStart]{
	Code:     9032,
	Name:     "BACKUP_START",
	ServedBy: AskedNode,
	For:      Administrators,
	Changes:  true,
})

// GetBackupState returns a part of the tables of a snapshot that StartBackup has taken.
var GetBackupState = declare(Operation[BackupState, Raw]{
	Code:     9033,
	Name:     "BACKUP_STATE",
	ServedBy: AskedNode,
	For:      Administrators,
	Fresh:    true,
})

// GetDiagnostics returns what belongs in a bug report about a node.
var GetDiagnostics = declare(Operation[DiagnosticsRequest, DiagnosticsAnswer]{
	Code:            9060,
	Name:            "DIAGNOSTICS",
	ServedBy:        AskedNode,
	For:             Administrators,
	WhileCatchingUp: true,
	Fresh:           true,
})

// Advertise changes the external address of a node until its process ends.
var Advertise = declare(Operation[Advertisement, Advertisement]{
	Code:     9110,
	Name:     "ADVERTISE",
	ServedBy: AskedNode,
	For:      Administrators,
	Changes:  true,
})

// TransferRequest is the body of TransferLeadership.
type TransferRequest struct {
	To string `json:"to,omitempty"` // node id; "": the most caught-up voter
	// Forward makes the former leader forward writes until stock clients have asked for new routes.
	Forward bool `json:"forward,omitempty"`
}

// TransferAnswer names the new leader.
type TransferAnswer struct {
	From   string `json:"from"`
	Leader string `json:"leader"`
	// ForwardMillis is for how long the former leader forwards writes. A leader of 0.4 or earlier ignores Forward.
	ForwardMillis int64 `json:"forwardMillis,omitempty"`
}

// RemoveRequest is the body of RemoveNode.
type RemoveRequest struct {
	NodeID string `json:"nodeId"`
	// Force removes it although it is alive. It is not added again until ReadmitNode, or
	// until it comes without its data.
	Force bool `json:"force,omitempty"`
	// Leaving: the node itself asks, and is about to end.
	Leaving bool `json:"leaving,omitempty"`
}

// ReadmitRequest is the body of ReadmitNode. NodeID may be left out when Gossip is given.
type ReadmitRequest struct {
	NodeID string `json:"nodeId,omitempty"`
	// Gossip is contacted first: for a node that was started without --join.
	Gossip string `json:"gossip,omitempty"`
	// Promote makes a non-voter a voter at once, although it has not caught up.
	Promote bool `json:"promote,omitempty"`
}

// ReadmitAnswer is the progress of a node that is becoming a member.
type ReadmitAnswer struct {
	NodeID string `json:"nodeId"`
	// Suffrage is voter, nonvoter, or none as long as the leader has not added it yet, which it does by itself.
	Suffrage string `json:"suffrage"`
	// NeverVotes: the node stays a non-voter.
	NeverVotes bool `json:"neverVotes,omitempty"`
	// Readmitted: it had been removed while it was alive, and may join again now.
	Readmitted bool `json:"readmitted,omitempty"`
	// ClientAddr is where its status can be requested.
	ClientAddr string `json:"clientAddr,omitempty"`
}

// SnapshotAnswer is the newest snapshot's place.
type SnapshotAnswer struct {
	NodeID string `json:"nodeId"`
	Index  uint64 `json:"index"`
}

// MarkRequest names a mark. In an answer the id is the one that was given to it.
type MarkRequest struct {
	ID string `json:"id,omitempty"`
}

// ChecksumRequest asks for the checksums of a node's state at a mark.
type ChecksumRequest struct {
	ID string `json:"id"`
	// Log also asks for the checksum of log bytes [From, LogEnd).
	Log  bool  `json:"log,omitempty"`
	From int64 `json:"from,omitempty"`
	// To, if it is not 0, asks only for the checksum of [From, To), which needs no mark. Older nodes ignore it.
	To int64 `json:"to,omitempty"`
	// WaitMillis is how long to wait for the mark.
	WaitMillis int64 `json:"waitMillis,omitempty"`
}

// ChecksumAnswer is the checksums of a node's state at a mark.
type ChecksumAnswer struct {
	NodeID string `json:"nodeId"`
	Index  uint64 `json:"index"`  // Raft index of the mark
	LogMin int64  `json:"logMin"` // of what the node holds now
	LogEnd int64  `json:"logEnd"` // at the mark
	// Incarnation tells the node from an earlier one of the same id; "" from an older node.
	Incarnation string `json:"incarnation,omitempty"`
	// LogApplied is where the bytes begin that the node has applied itself; those before came with
	// a snapshot. 0 from an older node.
	LogApplied int64 `json:"logApplied,omitempty"`
	// Tables and Queues are CRC-32C, 8 hex digits: of the replicated tables, and of the queues' next offsets.
	Tables string `json:"tables"`
	Queues string `json:"queues"`
	// Log is CRC-32C of the bytes [LogFrom, LogEnd) when it was asked for.
	LogFrom int64  `json:"logFrom,omitempty"`
	Log     string `json:"log,omitempty"`
	// LogTo repeats the request's To. The answer then has nothing else but LogFrom and Log.
	LogTo int64 `json:"logTo,omitempty"`
}

// UpgradeRequest is the body of Upgrade.
type UpgradeRequest struct {
	Check bool `json:"check,omitempty"` // only say what it would do
	// Most, if it is not 0, is the highest level that the nodes of the other broker groups can apply.
	Most int `json:"most,omitempty"`
}

// UpgradeAnswer is what Upgrade did or would do: nothing when To is From.
type UpgradeAnswer struct {
	From  int         `json:"from"`
	To    int         `json:"to"`
	Nodes []NodeLevel `json:"nodes"`
}

// NodeLevel is what one node's raftmq can apply.
type NodeLevel struct {
	NodeID  string `json:"nodeId"`
	Version string `json:"version"`
	Level   int    `json:"level"`
}

// DrainRequest is the body of Drain.
type DrainRequest struct {
	Cancel bool `json:"cancel,omitempty"` // the node is not going to be stopped after all
	Force  bool `json:"force,omitempty"`  // drain even if the other voters are no majority
}

// DrainStatus is how far a node is with being drained.
type DrainStatus struct {
	NodeID  string `json:"nodeId"`
	Leading bool   `json:"leading"`
	// DrainingMillis is how long the node has been draining, -1 when it is not.
	DrainingMillis int64 `json:"drainingMillis"`
	// LedMillis is how long ago the node last led, 0 while it does, -1 for never since its start.
	// Clients may send to it for as long as they keep a route after that.
	LedMillis int64 `json:"ledMillis"`
	// ForwardedWrites went to the leader since the node's start, the newest ForwardedMillis ago (-1 for never).
	ForwardedWrites uint64 `json:"relayedWrites"`
	ForwardedMillis int64  `json:"relayedMillis"`
	// StandbyClients are connected to the node's standby port, and send to it until they have asked
	// for routes.
	StandbyClients int `json:"standbyClients,omitempty"`
}

// BackupStart is the answer to StartBackup: a point up to which the node has everything on
// its disk, for the tool that copies it.
type BackupStart struct {
	NodeID        string `json:"nodeId"`
	Version       string `json:"version"`
	BrokerGroupID string `json:"clusterId"`
	ClusterName   string `json:"clusterName"`
	BrokerName    string `json:"brokerName"`
	SegmentSize   int64  `json:"segmentSize"`
	Level         int    `json:"level"`
	Millis        int64  `json:"millis,omitempty"` // the node's clock
	// Snapshot is what GetBackupState asks for: StateBytes of tables, at this place of the Raft log.
	Snapshot   string `json:"snapshot"`
	Index      uint64 `json:"index"`
	Term       uint64 `json:"term"`
	StateBytes int64  `json:"stateBytes"`
	StateCRC   string `json:"stateCrc32c"` // 8 hex digits
	// The log bytes that belong to it. Any node of the cluster has the same ones (RequestLogRange).
	LogMin int64 `json:"logMin"`
	LogEnd int64 `json:"logEnd"`
}

// BackupState is the body of GetBackupState: a part of the tables from Offset on, as much as an answer may have.
type BackupState struct {
	Snapshot string `json:"snapshot"`
	Offset   int64  `json:"offset"`
}

// DiagnosticsRequest is the body of GetDiagnostics.
type DiagnosticsRequest struct {
	// CPUProfileMillis is how long the CPU is profiled, which delays the answer; 0 leaves it out.
	CPUProfileMillis int64 `json:"cpuProfileMillis,omitempty"`
}

// DiagnosticsAnswer has the files of one node.
type DiagnosticsAnswer struct {
	NodeID string            `json:"nodeId"`
	Files  []DiagnosticsFile `json:"files"`
}

// DiagnosticsFile is a file, compressed.
type DiagnosticsFile struct {
	Name string `json:"name"`
	Gzip []byte `json:"gzip"`
}

// Advertisement is the body and the answer of Advertise.
type Advertisement struct {
	NodeID  string `json:"nodeId,omitempty"` // only in the answer
	Address string `json:"address"`
}
