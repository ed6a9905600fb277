package messaging

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"time"

	"raftmq/commitlog/record"
)

// Clients keep the key of a message object for as long as the object lives, and do not always make keys that are
// unique. The rules here find sends that equal an earlier message and may be new nevertheless. Those are stored.

// propertyTransactionID is what the clients add to a message object once its half message was answered with an id.
const propertyTransactionID = "__transactionId__"

// history is what the properties of a send, as the client has given them, say about its message object.
type history struct {
	received   bool // a consumer has got it: only brokers set CLUSTER
	transacted bool // it has begun a transaction before
}

func historyOf(m *Send, properties []byte) (h history) {
	_, h.received = record.Property(properties, record.PropertyCluster)
	_, h.transacted = record.Property(properties, propertyTransactionID)
	for batch := m.Message.Body; m.Options.Batch && len(batch) > 0 && !h.received; {
		var e record.BatchEntry
		e, batch, _ = record.NextBatchEntry(batch) // prepareBatch has checked all entries
		_, h.received = record.Property(e.Properties, record.PropertyCluster)
	}
	return h
}

// mayBeNew reports whether the send may be something else than a retry of an equal stored message.
func (r *resent) mayBeNew(have *record.Message) bool {
	switch {
	case r.waited: // It came before the other was answered, and was compared with it then.
		return false
	case r.superseded(have): // The application may have changed a value back.
		return true
	case r.transacted && bytes.Equal(have.Topic, halfTopic): // The end of the other may be on its way.
		return true
	case r.received && r.s.consumable(have): // It may be that message, sent on once more.
		return true
	}
	// Go's client does retry at once after an error, which it gets when a leader fails.
	return have.PhyOffset >= r.s.duplicates.ownFrom.Load() && r.fromOtherProcess(birthOf(have))
}

// consumable reports whether consumers may have got a stored message. An open half message counts as not consumable,
// and one that has ended is never a first copy.
func (s *Service) consumable(m *record.Message) bool {
	switch string(m.Topic) {
	case record.HalfTopic:
		return false
	case record.ScheduleTopic:
		return m.QueueOffset < s.tables.DelayProgress(int(m.QueueID)+1)
	case record.TimerTopic:
		return s.tables.Timers().Finished(m.QueueOffset, record.TimerOf(m.Properties).Expiry())
	}
	return true
}

// birth tells the tries of a message apart.
type birth struct {
	millis int64
	port   uint16
}

func birthOf(m *record.Message) birth { return birth{m.BornTimestamp, m.BornHost.Port()} }

// fromOtherProcess reports whether an equal send is that of another process with Go's remoting client. Its keys have
// only the address, the process id, the second and a counter, so containers make the same ones. It retries a send
// without an answer only after its timeout, while two processes make equal keys only within one second.
func (r *resent) fromOtherProcess(other birth) bool {
	mine := birthOf(&r.Message)
	apart := time.UnixMilli(mine.millis).Sub(time.UnixMilli(other.millis)).Abs()
	if mine.port == other.port || apart >= time.Second {
		return false
	}
	var buffer [16]byte
	key, err := hex.AppendDecode(buffer[:0], r.UniqueKey)
	return err == nil && len(key) == len(buffer) && binary.BigEndian.Uint32(key[6:]) == 0 &&
		binary.BigEndian.Uint32(key[10:])%1000 == 0
}
