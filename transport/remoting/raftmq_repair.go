package remoting

// RequestRepairLog makes the node that is asked compare bytes of its commit log with another
// node's, and use the other node's bytes where they differ: body RepairLogRequest. The leader asks
// a node whose log differs.
const RequestRepairLog int32 = 9021

// RepairLogRequest is the body of RequestRepairLog: log bytes [From, To).
type RepairLogRequest struct {
	From   int64  `json:"from"`
	To     int64  `json:"to"`
	Reason string `json:"reason"`
}

// RequestRejoin makes the node that is asked set its data aside and join again as a new member,
// once a majority of the others is up: its state differs from theirs. Body RejoinRequest. The
// leader asks a node that differs.
const RequestRejoin int32 = 9022

// RejoinRequest is the body of RequestRejoin.
type RejoinRequest struct {
	NodeID string `json:"nodeId"` // the node that is meant
	Reason string `json:"reason"`
}

// RequestScrub makes the node that is asked start to verify all its data: body {}, answer
// ScrubAnswer. NodeStatus has the progress.
const RequestScrub int32 = 9023

// ScrubAnswer is the answer to RequestScrub.
type ScrubAnswer struct {
	NodeID string `json:"nodeId"`
	Bytes  int64  `json:"bytes"` // of commit log to verify
	Rate   int64  `json:"rate"`  // bytes a second
}

// ScrubStatus is the progress of a node's scrub.
type ScrubStatus struct {
	At      int64 `json:"at"`   // physical offset
	End     int64 `json:"end"`  // of the log
	Rate    int64 `json:"rate"` // bytes a second, 0 when it is switched off
	Passes  int64 `json:"passes"`
	BeganMs int64 `json:"beganMs,omitempty"` // of this pass, Unix ms
	EndedMs int64 `json:"endedMs,omitempty"` // of the last whole one
	// Segments is how many sealed segments there are, Agreed how many have a checksum that the replicas agree on.
	Segments int `json:"segments"`
	Agreed   int `json:"agreed"`
}

// RepairStatus is the damage that a node has found since it started, and what it cannot serve now.
type RepairStatus struct {
	Found         uint64         `json:"found"` // ranges
	Repaired      uint64         `json:"repaired"`
	RepairedBytes uint64         `json:"repairedBytes"`
	Units         uint64         `json:"units"` // consume queue units written again
	Damaged       []DamagedRange `json:"damaged,omitempty"`
}

// DamagedRange is a range of the commit log that a node does not serve until it is repaired.
type DamagedRange struct {
	From    int64  `json:"from"` // physical offsets
	To      int64  `json:"to"`
	File    string `json:"file"`
	Pos     int64  `json:"pos"` // of From in File
	SinceMs int64  `json:"sinceMs,omitempty"`
	Reason  string `json:"reason"`
	Tried   string `json:"tried,omitempty"` // why no other node's bytes have helped
}

// ReplicaStatus is the result of a leader's last comparison of the replicas.
type ReplicaStatus struct {
	AtMs  int64  `json:"atMs,omitempty"` // Unix ms, 0 before the first
	Index uint64 `json:"index,omitempty"`
	Equal int    `json:"equal"` // nodes whose state equals the majority's
	// Alarm names nodes and range that differ, "" when none do.
	Alarm string `json:"alarm,omitempty"`
	// Unasked are nodes that could not be asked.
	Unasked []string `json:"unasked,omitempty"`
}

// RequestProgress returns a node's running sums of what it has applied: body ProgressRequest, answer
// ProgressAnswer. The leader asks every member once per second.
const RequestProgress int32 = 9024

// ProgressRequest is the body of RequestProgress.
type ProgressRequest struct {
	Index uint64 `json:"index"` // the answer is for the last entry up to this one that the node has applied
}

// ProgressAnswer is a node's fsm.Progress; it is empty while the node has not caught up.
type ProgressAnswer struct {
	Run    string `json:"run"`
	Index  uint64 `json:"index"`
	LogEnd int64  `json:"logEnd"`
	Log    uint64 `json:"log"`
	Tables uint64 `json:"tables"`
}

// DataAside is data that a node has set aside, because it was damaged or differed from the majority's.
type DataAside struct {
	Folder string `json:"folder"`
	Reason string `json:"reason"`
}
