// Package destination keeps damage on the leader from dropping a delayed message, a timer message or a half message.
// Such a message names its destination in its properties, which the record's own checksum does not cover.
package destination

import (
	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
)

// Log is what a Checker needs of store.Store. It finds no damage in a tiered record, whose block has a checksum.
type Log interface {
	DamageAt(phyOffset int64) error
}

// Checker checks destinations. The zero value is ready. It is not safe for concurrent use.
type Checker struct {
	// missing is the last topic that does not exist although an intact record names it. Without it, each message of a
	// deleted topic's backlog would cost the checksum of a whole Raft entry.
	missing string
}

// Check returns an error if a record names no existing topic and is damaged on this node. The store then repairs the
// record, and the caller tries again later (Facts-Only).
func (c *Checker) Check(st Log, tables *metadata.Tables, v record.View) error {
	topic, _, named := record.RealQueue(v.Properties())
	if _, exists := tables.TopicBytes(topic); named && (exists || string(topic) == c.missing) {
		return nil
	}
	if err := st.DamageAt(v.PhyOffset()); err != nil {
		return err
	}
	c.missing = string(topic)
	return nil
}
