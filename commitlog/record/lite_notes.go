package record

import (
	"encoding/binary"
	"errors"
	"net/netip"
)

// LiteNote is a fact about a stream that the log keeps: the offset of a consumer group, or the end of the stream.
//
// Notes are stored in records of RocketMQ's rollback type, which no queue and no key index lists, and which no client
// can send. The body has three signed varints for each note. Group and Stream are differences from the note before.
type LiteNote struct {
	// Group is the number of a consumer group in the stream's parent topic, or LiteEnded.
	Group, Stream, Offset int64
}

// LiteEnded is the Group of a note that ends its stream.
const LiteEnded = 0

const (
	liteNotesTopic = "RMQ_SYS_LITE"
	// liteNotesBytes bounds the body of a record, so that the record fits the smallest segment.
	liteNotesBytes = 3000
)

// IsLiteNotes reports whether a record holds notes.
func IsLiteNotes(v View) bool {
	return v.SysFlag() == SysFlagRollback && string(v.Topic()) == liteNotesTopic
}

// EncodeLiteNotes returns the records for some notes, and their number. Sorted notes take the least space.
func EncodeLiteNotes(notes []LiteNote) (records []byte, n int) {
	nowhere := netip.AddrPortFrom(netip.IPv4Unspecified(), 0)
	m := Message{Topic: []byte(liteNotesTopic), SysFlag: SysFlagRollback, BornHost: nowhere, StoreHost: nowhere}
	var last LiteNote
	for i, note := range notes {
		m.Body = binary.AppendVarint(m.Body, note.Group-last.Group)
		m.Body = binary.AppendVarint(m.Body, note.Stream-last.Stream)
		m.Body = binary.AppendVarint(m.Body, note.Offset)
		last = note
		if len(m.Body) >= liteNotesBytes || i == len(notes)-1 {
			records = Append(records, &m)
			n++
			m.Body, last = m.Body[:0], LiteNote{}
		}
	}
	return records, n
}

var errLiteNotes = errors.New("record: the notes of lite topics are malformed")

// RangeLiteNotes calls visit for each note in the body of a record.
func RangeLiteNotes(body []byte, visit func(LiteNote)) error {
	var note LiteNote
	for len(body) > 0 {
		var numbers [3]int64
		for i := range numbers {
			number, size := binary.Varint(body)
			if size <= 0 {
				return errLiteNotes
			}
			numbers[i], body = number, body[size:]
		}
		note = LiteNote{Group: note.Group + numbers[0], Stream: note.Stream + numbers[1], Offset: numbers[2]}
		if note.Group < 0 || note.Stream <= 0 || note.Offset < 0 {
			return errLiteNotes
		}
		visit(note)
	}
	return nil
}
