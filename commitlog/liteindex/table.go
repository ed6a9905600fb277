package liteindex

import (
	"bytes"
	"fmt"
	"hash/maphash"
	"slices"

	"raftmq/commitlog/record"
)

// table is the content of an Index, whose lock guards it.
type table struct {
	// to is the position up to which the log has been read, and last is the position of the last record before it.
	to, last int64
	// completeFrom is the position from which on no message was missed or pruned.
	completeFrom int64

	parents map[string]*parent
	chunks  []*chunk // by number; a number that is free has nil
	byID    map[idKey]Place
	seed    maphash.Seed
}

// idKey is a stream's id without the alignment of an int64, which would enlarge the map by a third.
type idKey [2]uint32

func keyOf(id int64) idKey { return idKey{uint32(id >> 32), uint32(id)} }

// Place says where a row is: the number of its chunk × chunkRows + its number in the chunk. No chunk has the number 0.
// Unlike ids, places are dense. A stream keeps its place until it ends, or until a rebuild, which calls Config.Arrived
// for its messages again. Another stream may then get the place.
type Place uint32

const nowhere Place = 0

func (p Place) row() int { return int(p % chunkRows) }

// parent has the streams of one topic.
type parent struct {
	name    string
	streams int
	chunks  []*chunk
	full    int              // so many of the first chunks have no room
	byName  map[uint32]Place // by the hash of the name; row.sameHash continues the list
}

func newTable(from int64) *table {
	return &table{
		to:           from,
		last:         from,
		completeFrom: from,
		parents:      map[string]*parent{},
		chunks:       []*chunk{nil},
		byID:         map[idKey]Place{},
		seed:         maphash.MakeSeed(),
	}
}

func (t *table) chunk(at Place) *chunk { return t.chunks[at/chunkRows] }

func (t *table) row(at Place) *row { return &t.chunk(at).rows[at.row()] }

func (t *table) hash(name []byte) uint32 { return uint32(maphash.Bytes(t.seed, name)) }

func (t *table) find(p *parent, name []byte) Place {
	if p == nil {
		return nowhere
	}
	at := p.byName[t.hash(name)]
	for at != nowhere && !bytes.Equal(t.chunk(at).name(at.row()), name) {
		at = t.row(at).sameHash
	}
	return at
}

func (t *table) stream(at Place, group int64) Stream {
	if at == nowhere {
		return Stream{Indexed: t.to}
	}
	c := t.chunk(at)
	return c.stream(at.row(), c.offsets[group], t.to)
}

// addMessage continues the stream of a record, or begins it. It returns the name of the parent.
func (t *table) addMessage(v record.View, link record.LiteLink, name []byte) (string, error) {
	at := t.find(t.parents[string(v.Topic())], name)
	known := at != nowhere && t.row(at).id == link.Stream
	var fits bool
	if known {
		fits = t.row(at).next == link.Offset && t.row(at).tail == link.Previous
	} else {
		fits = (link.Offset == 0 || link.Previous < t.completeFrom) && t.byID[keyOf(link.Stream)] == nowhere
	}
	if !fits {
		return "", fmt.Errorf("%w: offset %d of %s in %s", errBroken, link.Offset, name, v.Topic())
	}
	if !known {
		if at != nowhere {
			t.remove(at) // Its messages are gone, or Apply would have continued it.
		}
		at = t.insert(v.Topic(), name, row{id: link.Stream, first: link.Offset, firstPosition: v.PhyOffset()})
	}
	c := t.chunk(at)
	c.extend(at.row(), link.Offset, v.PhyOffset(), v.StoreTimestamp())
	return c.parent.name, nil
}

// addNote ignores the note of an unknown stream, because all messages that the note concerns are gone.
func (t *table) addNote(note record.LiteNote) {
	switch at := t.byID[keyOf(note.Stream)]; {
	case at == nowhere:
	case note.Group == record.LiteEnded:
		t.remove(at)
	default:
		t.chunk(at).setOffset(at.row(), note.Group, note.Offset)
	}
}

func (t *table) insert(topic, name []byte, r row) Place {
	p := t.parents[string(topic)]
	if p == nil {
		p = &parent{name: string(topic), byName: map[uint32]Place{}}
		t.parents[p.name] = p
	}
	hash := t.hash(name)
	r.sameHash = p.byName[hash]
	c := t.chunkWithRoom(p)
	at := c.place(c.insert(name, r))
	p.byName[hash] = at
	t.byID[keyOf(r.id)] = at
	p.streams++
	return at
}

func (t *table) chunkWithRoom(p *parent) *chunk {
	for ; p.full < len(p.chunks); p.full++ {
		if c := p.chunks[p.full]; c.used() < chunkRows {
			return c
		}
	}
	number := 1 + slices.Index(t.chunks[1:], nil)
	if number == 0 {
		number = len(t.chunks)
		t.chunks = append(t.chunks, nil)
	}
	c := &chunk{parent: p, number: number, marks: map[int][]int64{}, offsets: map[int64][]int64{}}
	t.chunks[number] = c
	p.chunks = append(p.chunks, c)
	return c
}

func (t *table) remove(at Place) {
	c := t.chunk(at)
	p := c.parent
	t.unlinkName(p, at)
	delete(t.byID, keyOf(t.row(at).id))
	c.remove(at.row())
	p.streams--
	p.full = 0
	if c.used() == 0 {
		t.chunks[c.number] = nil
		p.chunks = slices.DeleteFunc(p.chunks, func(other *chunk) bool { return other == c })
	}
	if p.streams == 0 {
		delete(t.parents, p.name)
	}
}

func (t *table) unlinkName(p *parent, at Place) {
	hash, after := t.hash(t.chunk(at).name(at.row())), t.row(at).sameHash
	switch before := p.byName[hash]; {
	case before != at:
		for t.row(before).sameHash != at {
			before = t.row(before).sameHash
		}
		t.row(before).sameHash = after
	case after == nowhere:
		delete(p.byName, hash)
	default:
		p.byName[hash] = after
	}
}

// prune removes what a chunk has below the floor of its parent.
func (t *table) prune(c *chunk, floor int64) {
	t.completeFrom = max(t.completeFrom, floor)
	for i := range c.rows {
		switch r := &c.rows[i]; {
		case r.id == 0 || r.firstPosition >= floor:
		case r.tail < floor:
			t.remove(c.place(i))
		default:
			c.dropMarksBelow(i, floor)
		}
	}
}
