package liteindex

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"maps"
	"slices"

	"raftmq/commitlog/record"
)

// In a checkpoint, numbers are unsigned varints, and texts and lists follow their length:
//
//	"RMQLITE\x01" | first | completeFrom | last | to | witness | chunk* | u32 CRC-32C of all before
//	chunk: parent | list of consumer groups | list of rows
//	row:   name | id | next | tail | tailMillis | first | firstPosition | list of marks | an offset for each group
//
// A mark is the difference from the mark before it.
const magic = "RMQLITE\x01"

var (
	castagnoli   = crc32.MakeTable(crc32.Castagnoli)
	errMalformed = errors.New("it is damaged, or has an unknown version")
)

type head struct {
	first, completeFrom, last, to int64
	witness                       uint32
}

func (h head) encode() []byte {
	return record.AppendNumbers([]byte(magic), h.first, h.completeFrom, h.last, h.to, int64(h.witness))
}

func (c *chunk) encode() []byte {
	groups := slices.Sorted(maps.Keys(c.offsets))
	b := record.AppendText(make([]byte, 0, len(c.names)+32*len(c.rows)), c.parent.name)
	b = record.AppendNumbers(b, int64(len(groups)))
	b = record.AppendNumbers(b, groups...)
	b = record.AppendNumbers(b, int64(c.used()))
	for i, r := range c.rows {
		if r.id == 0 {
			continue
		}
		b = record.AppendText(b, c.name(i))
		b = record.AppendNumbers(b, r.id, r.next, r.tail, r.tailMillis, r.first, r.firstPosition)
		b = record.AppendNumbers(b, int64(len(c.marks[i])))
		before := int64(0)
		for _, mark := range c.marks[i] {
			b = record.AppendNumbers(b, mark-before)
			before = mark
		}
		for _, group := range groups {
			b = record.AppendNumbers(b, offsetAt(c.offsets[group], i))
		}
	}
	return b
}

func decodeCheckpoint(b []byte) (head, *table, error) {
	end := len(b) - crc32.Size
	if end < len(magic) || !bytes.HasPrefix(b, []byte(magic)) ||
		binary.BigEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return head{}, nil, errMalformed
	}
	in := record.NewFields(b[len(magic):end])
	h := head{in.Number(), in.Number(), in.Number(), in.Number(), uint32(in.Number())}
	t := newTable(h.completeFrom)
	t.last, t.to = h.last, h.to
	for in.More() {
		parent := in.Text()
		groups := make([]int64, in.Length())
		for i := range groups {
			groups[i] = in.Number()
		}
		for range in.Length() {
			if !t.decodeRow(&in, parent, groups) {
				return h, nil, errMalformed
			}
		}
	}
	if !in.Whole() || h.last > h.to {
		return h, nil, errMalformed
	}
	return h, t, nil
}

func (t *table) decodeRow(in *record.Fields, parent []byte, groups []int64) bool {
	name := in.Text()
	r := row{id: in.Number(), next: in.Number(), tail: in.Number(), tailMillis: in.Number()}
	r.first, r.firstPosition = in.Number(), in.Number()
	marks := make([]int64, in.Length())
	if !record.ValidLiteTopic(name) || r.id == 0 || r.first >= r.next || int64(len(marks)) > r.next/BlockSize {
		return false
	}
	if t.byID[keyOf(r.id)] != nowhere {
		return false
	}
	at := t.insert(parent, name, r)
	position := int64(0)
	for i := range marks {
		position += in.Number()
		marks[i] = position
	}
	if len(marks) > 0 {
		t.chunk(at).marks[at.row()] = marks
	}
	for _, group := range groups {
		t.chunk(at).setOffset(at.row(), group, in.Number())
	}
	return true
}
