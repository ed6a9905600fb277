package messaging

import (
	"bytes"
	"hash/maphash"

	"raftmq/commitlog/record"
)

// An application may change a message object and send it again, and the object keeps its key. A value that changes
// back then equals an earlier message. So only a sender's newest message with a key can be the first copy of a retry.
// The key index shows newer messages once it has them, and keyUses shows them until then.

// keyUse describes the sends with one key that the key index may not have.
type keyUse struct {
	proposed int   // how many have no outcome yet
	newest   int64 // the physical offset of the newest stored send, or 0
}

// keyUses has a keyUse for each result of keyHash. It covers only topics with a dedup window, and ignores the key 0.
type keyUses map[uint64]keyUse

func (k keyUses) put(key uint64, use keyUse) {
	if use == (keyUse{}) {
		delete(k, key)
	} else {
		k[key] = use
	}
}

func (k keyUses) begin(key uint64) {
	if key != 0 {
		use := k[key]
		k.put(key, keyUse{use.proposed + 1, use.newest})
	}
}

// finish takes the outcome of a send. phyOffset is 0 if the send has failed.
func (k keyUses) finish(key uint64, phyOffset int64) {
	if use, ok := k[key]; ok {
		k.put(key, keyUse{use.proposed - 1, max(use.newest, phyOffset)})
	}
}

// forget leaves the sends up to phyOffset to the key index.
func (k keyUses) forget(key uint64, phyOffset int64) {
	if use, ok := k[key]; ok && use.newest <= phyOffset {
		k.put(key, keyUse{proposed: use.proposed})
	}
}

// keyHash covers all that usesKey compares. It is 0 only for a topic without a dedup window.
func (r *resent) keyHash(seed maphash.Seed, key []byte) uint64 {
	if r.window == 0 {
		return 0
	}
	sender, _ := record.Property(r.props, record.PropertySender)
	parts := struct {
		topic, storedIn, key, sender uint64
		from                         [16]byte
	}{
		topic:    maphash.String(seed, r.topic),
		storedIn: maphash.Bytes(seed, r.Message.Topic),
		key:      maphash.Bytes(seed, key),
		sender:   maphash.Bytes(seed, sender),
		from:     r.Message.BornHost.Addr().As16(),
	}
	return maphash.Comparable(seed, parts) | 1
}

// usesKey reports whether a stored message has the key, the topic and the sender of the send.
func (r *resent) usesKey(have *record.Message) bool {
	topic := have.Topic
	if isHidden(topic) {
		topic, _, _ = record.RealQueue(have.Properties)
	}
	key, _ := record.Property(have.Properties, record.PropertyUniqKey)
	itsSender, _ := record.Property(have.Properties, record.PropertySender)
	sender, _ := record.Property(r.props, record.PropertySender)
	return string(topic) == r.topic && bytes.Equal(key, r.key()) && bytes.Equal(itsSender, sender) &&
		have.BornHost.Addr().Unmap() == r.Message.BornHost.Addr().Unmap()
}

// passOver notes a candidate that is no copy of the send. A candidate that cannot be read may have used the key.
func (r *resent) passOver(phyOffset int64) {
	usesKey := true
	_ = r.s.readLocal(phyOffset, func(_ record.View, have *record.Message) error {
		usesKey = r.usesKey(have)
		return nil
	})
	r.keyReused = r.keyReused || usesKey
}

// superseded reports whether the sender has used the key again after a stored message.
func (r *resent) superseded(have *record.Message) bool {
	return r.keyReused || r.keyUsedAt > have.PhyOffset
}
