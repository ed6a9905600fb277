package api

import "fmt"

// RepairLog makes a node compare bytes of its commit log with another node's, and use the other node's bytes where they
// differ. The leader sends it to a node whose log differs.
var RepairLog = declare(Operation[RepairLogRequest, Empty]{
	Code:     9021,
	Name:     "REPAIR_LOG",
	ServedBy: AskedNode,
	For:      OnlyNodes,
})

// Rejoin makes a node set its data aside and join again as a new member, once a majority of the others is up. The
// leader sends it to a node whose state differs.
var Rejoin = declare(Operation[RejoinRequest, Empty]{
	Code:     9022,
	Name:     "REJOIN",
	ServedBy: AskedNode,
	For:      Administrators,
	Changes:  true,
})

// Scrub makes a node start to verify all its data. NodeStatus has the progress.
var Scrub = declare(Operation[Empty, ScrubAnswer]{
	Code:            9023,
	Name:            "SCRUB",
	ServedBy:        AskedNode,
	For:             Administrators,
	WhileCatchingUp: true,
	Changes:         true,
})

// GetProgress returns a node's running sums of what it has applied. The leader asks every member once per second.
var GetProgress = declare(Operation[ProgressRequest, ProgressAnswer]{
	Code:     9024,
	Name:     "PROGRESS",
	ServedBy: AskedNode,
	For:      OnlyNodes,
})

// RepairLogRequest is the body of RepairLog: log bytes [From, To).
type RepairLogRequest struct {
	From   int64  `json:"from"`
	To     int64  `json:"to"`
	Reason string `json:"reason"`
}

// RejoinRequest is the body of Rejoin.
type RejoinRequest struct {
	NodeID string `json:"nodeId"` // the node that is meant
	Reason string `json:"reason"`
}

// ScrubAnswer is the answer to Scrub.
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

// ProgressRequest is the body of GetProgress.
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

// Problem describes in one sentence the damage of a node's log, and what to do; "" when there is
// none.
func (r *RepairStatus) Problem() string {
	if r == nil || len(r.Damaged) == 0 {
		return ""
	}
	d := r.Damaged[0]
	text := fmt.Sprintf("log bytes %d to %d are damaged (%s, offset %d)", d.From, d.To, d.File, d.Pos)
	if more := len(r.Damaged) - 1; more > 0 {
		text += fmt.Sprintf(", and %d other ranges", more)
	}
	if d.Tried == "" {
		return text + ": they are being fetched from another node, everything else is served"
	}
	return text + ", and no other node could help (" + d.Tried +
		"): start the other nodes, or restore a node that has an intact copy; everything else is served"
}
