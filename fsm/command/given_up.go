package command

import (
	"encoding/binary"
	"fmt"
)

// LevelOutcomes is the level from which on the tables record how each transaction has ended, and a transaction that was
// given up can still be committed or rolled back.
const LevelOutcomes Level = 6

// LevelHalfDuplicates is the level from which on the tables count the duplicates that share a half message.
const LevelHalfDuplicates Level = 8

// TransactionAdopt is the payload of KindTransactionAdopt. It names a transaction that was given up and of which the
// tables know only that it has ended.
type TransactionAdopt struct {
	Half int64 `json:"half"` // the queue offset of the half message
	Copy int64 `json:"copy"` // the queue offset of its copy in TRANS_CHECK_MAX_TIME_TOPIC
}

// TransactionResume stores a new half message for a transaction that was given up. It is rejected when that transaction
// was resumed, committed or rolled back since. The layout is big-endian:
//
//	KindTransactionResume  u64 queue offset of the copy | record
type TransactionResume struct {
	Copy   int64
	Record []byte
}

const resumeHead = 8

// AppendTransactionResume appends the command.
func AppendTransactionResume(dst []byte, r *TransactionResume) []byte {
	dst = appendHead(dst, KindTransactionResume, resumeHead+len(r.Record))
	return append(binary.BigEndian.AppendUint64(dst, uint64(r.Copy)), r.Record...)
}

// TransactionResume decodes the payload of a KindTransactionResume command. Record is a view of it.
func (c Command) TransactionResume() (r TransactionResume, err error) {
	if len(c.Payload) <= resumeHead || int64(binary.BigEndian.Uint64(c.Payload)) < 0 {
		return r, fmt.Errorf("%w: a resumed transaction in %d bytes", ErrMalformed, len(c.Payload))
	}
	return TransactionResume{int64(binary.BigEndian.Uint64(c.Payload)), c.Payload[resumeHead:]}, nil
}
