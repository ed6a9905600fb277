package remoting

import (
	"strings"

	"raftmq/fsm/phrase"
)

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

// unavailablePhrases are parts of remarks with their meanings; the first one that is found counts.
var unavailablePhrases = []struct {
	phrase  string
	meaning Unavailable
}{
	{phrase.Stopping, NotLeader},
	{phrase.LeadershipLost, OutcomeUnknown},
	{phrase.OutcomeUnknown, OutcomeUnknown},
	{phrase.CommandFailed, OutcomeUnknown},
	{phrase.DiskFull, StoreRefuses},
	{phrase.MajorityFull, StoreRefuses},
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
