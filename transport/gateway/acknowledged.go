package gateway

import (
	"hash/maphash"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// acknowledged knows where the acknowledged sends of a session are stored. The leader must not take their records for
// the first copy of a repeat, although a client may send equal messages within one millisecond.
type acknowledged struct {
	// from is a physical offset before which no open send is stored.
	from int64
	// ahead has the acknowledged sends that may be stored behind the first copy of an open send.
	ahead []storedSend
}

type storedSend struct {
	fingerprint uint64
	phyOffset   int64 // of its last record
}

// add notes the response to a send that is still among the open requests.
func (a *acknowledged) add(r *request, phyOffset int64) {
	// A repeat may have been stored behind the first try of a later send, which the leader must still find.
	if r.repeated || !r.isOldestSend() {
		a.ahead = append(a.ahead, storedSend{fingerprint(r), phyOffset})
		return
	}
	a.from = max(a.from, phyOffset+1) // Within a dedup window, a response can name an old record.
	for len(a.ahead) > 0 && a.ahead[0].phyOffset < a.from {
		a.ahead = a.ahead[1:]
	}
}

// unansweredFrom returns a physical offset from which on no acknowledged send equals an open send.
func (a *acknowledged) unansweredFrom(open *requests) int64 {
	if len(a.ahead) == 0 {
		return a.from
	}
	isOpen := map[uint64]bool{}
	for r := range open.all {
		if r.kind == send && r.repeated {
			isOpen[fingerprint(r)] = true
		}
	}
	from := a.from
	for _, s := range a.ahead {
		if isOpen[s.fingerprint] {
			from = max(from, s.phyOffset+1)
		}
	}
	return from
}

// truncate forgets the sends beyond the end of the leader's log. There are such sends only after a rollback.
func (a *acknowledged) truncate(logEnd int64) {
	a.from = min(a.from, logEnd)
	a.ahead = slices.DeleteFunc(a.ahead, func(s storedSend) bool { return s.phyOffset >= logEnd })
}

var fingerprintSeed = maphash.MakeSeed()

// fingerprint is the same for sends that the leader cannot tell apart.
func fingerprint(r *request) uint64 {
	cmd := decode(r.frame)
	var h remoting.SendHeader
	_ = h.Decode(cmd) // The leader stores no send with an invalid header.
	key, _ := record.Property(h.Properties, record.PropertyUniqKey)
	return maphash.Comparable(fingerprintSeed, [...]uint64{
		uint64(h.BornTimestamp),
		uint64(h.QueueID),
		maphash.Bytes(fingerprintSeed, h.Topic),
		maphash.Bytes(fingerprintSeed, key),
		maphash.Bytes(fingerprintSeed, cmd.Body),
	})
}
