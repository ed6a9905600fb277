package raftlog

import (
	"bytes"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"
)

// keptEncoded is the largest buffer that an entryEncoder keeps for the next batch.
const keptEncoded = 8 << 20

// entryEncoder encodes entries with raft-wal's codec into one reused buffer. raft-wal itself allocates a new one for
// each entry, which doubles a node's garbage, and it accepts no other codec for the same format. So raft-wal gets
// entries that have only an index, and they are completed on their way to the segment.
type entryEncoder struct {
	types.SegmentFiler

	mu    sync.Mutex // held while a batch is stored; guards what follows
	batch []*raft.Log
	buf   bytes.Buffer
}

// store appends entries to w, whose segments must be e's.
func (e *entryEncoder) store(w *wal.WAL, logs []*raft.Log) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	indexes := make([]*raft.Log, len(logs))
	for i, l := range logs {
		indexes[i] = &raft.Log{Index: l.Index}
	}
	e.batch = logs
	err := w.StoreLogs(indexes)
	e.batch = nil
	if e.buf.Reset(); e.buf.Cap() > keptEncoded {
		e.buf = bytes.Buffer{}
	}
	return err
}

// Create implements types.SegmentFiler.
func (e *entryEncoder) Create(info types.SegmentInfo) (types.SegmentWriter, error) {
	return e.wrap(e.SegmentFiler.Create(info))
}

// RecoverTail implements types.SegmentFiler.
func (e *entryEncoder) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	return e.wrap(e.SegmentFiler.RecoverTail(info))
}

func (e *entryEncoder) wrap(w types.SegmentWriter, err error) (types.SegmentWriter, error) {
	if err != nil {
		return nil, err
	}
	return encodingWriter{w, e}, nil
}

type encodingWriter struct {
	types.SegmentWriter
	encoder *entryEncoder
}

// Append implements types.SegmentWriter. It runs inside entryEncoder.store.
func (w encodingWriter) Append(entries []types.LogEntry) error {
	e := w.encoder
	if len(entries) != len(e.batch) {
		return fmt.Errorf("raftlog: raft-wal appends %d entries of a batch of %d", len(entries), len(e.batch))
	}
	for i, l := range e.batch {
		start := e.buf.Len()
		if err := new(wal.BinaryCodec).Encode(l, &e.buf); err != nil {
			return err
		}
		entries[i].Data = e.buf.Bytes()[start:] // if the buffer grows, this keeps its old memory
	}
	return w.SegmentWriter.Append(entries)
}
