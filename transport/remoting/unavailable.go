package remoting

import "strings"

// Unavailable is what an answer with code 14 says about its request. Stock clients treat them all
// alike, so only the remark tells them apart. That holds for released versions too, with one exception:
// a released node that is stopping uses the remark of a full disk, so its client gets that answer.
type Unavailable uint8

// Meanings of code 14.
const (
	// NotLeader: the node does not lead, or is stopping. It has stored nothing, and the leader may
	// accept the request.
	NotLeader Unavailable = iota
	// OutcomeUnknown: the request may have been carried out.
	OutcomeUnknown
	// StoreRefuses: the leader cannot store messages, for example because disks are full. It has stored
	// nothing, and would refuse the request again.
	StoreRefuses
)

// RemarkStopping ends the remark of a node that refuses a write because it is stopping.
const RemarkStopping = " This node is stopping."

// unavailablePhrases are parts of remarks with their meanings; the first one that is found counts.
var unavailablePhrases = []struct {
	phrase  string
	meaning Unavailable
}{
	{RemarkStopping, NotLeader},
	{"leadership lost while the entry was in flight", OutcomeUnknown},
	{"the outcome is unknown", OutcomeUnknown},
	{"The command failed on this node", OutcomeUnknown},
	{"the broker's disk is full", StoreRefuses},
	{"no majority could store", StoreRefuses},
}

// UnavailableOf returns the meaning of a remark that came with code 14.
func UnavailableOf(remark string) Unavailable {
	for _, p := range unavailablePhrases {
		if strings.Contains(remark, p.phrase) {
			return p.meaning
		}
	}
	return NotLeader
}
