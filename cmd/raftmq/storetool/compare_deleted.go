package storetool

import (
	"fmt"
	"io"

	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
)

// deletedRecords are the records that a folder's own node no longer serves, because they were purged, have expired, or
// belong to a deleted topic. Only the folder's tables decide that: a record that only the broker lacks may be lost.
type deletedRecords struct {
	tables *metadata.Tables
	count  int64
	// scattered has the physical offsets of those records that are not at the start of a queue, such as retries.
	scattered map[int64]bool
	scratch   []byte
}

// deletedRecordsOf reads the tables of a node's folder. Without tables, no record counts as deleted.
func deletedRecordsOf(s *inspect.Store, notes io.Writer) *deletedRecords {
	d := &deletedRecords{tables: metadata.New(), scattered: map[int64]bool{}}
	if s.Node == "" {
		return d
	}
	t, err := readTables(s)
	if err != nil {
		fmt.Fprintf(notes, "raftmq: the node's tables cannot be read, so purged messages are compared too: %v\n", err)
		return d
	}
	d.tables = t.tables
	return d
}

// note reports whether an intact record is deleted. It must get all records before the queues are compared.
func (d *deletedRecords) note(r *inspect.Record) bool {
	if r.QueueOffset >= d.tables.QueueFirst(r.Topic, r.QueueID) {
		head := r.Message
		head.Body = nil
		d.scratch = record.Append(d.scratch[:0], &head)
		if !d.tables.Expired(d.scratch) {
			return false
		}
		d.scattered[r.PhyOffset] = true
	}
	d.count++
	return true
}

// has reports whether the record of a unit is deleted.
func (d *deletedRecords) has(q *inspect.Queue, u inspect.Unit) bool {
	return u.Index < d.tables.QueueFirst([]byte(q.Topic), q.ID) || d.scattered[u.PhyOffset]
}
