package liteindex

import "slices"

const (
	chunkRows = 1024
	// BlockSize is how many offsets of a stream share a mark, which is the position of the block's last record.
	BlockSize = 32
)

// row is a Stream without pointers, so that the garbage collector does not read it. A free row has the id 0.
type row struct {
	id, next, tail, tailMillis int64
	first, firstPosition       int64
	sameHash                   Place
	nameAt                     uint32 // in chunk.names, where the name follows its length
}

// chunk has some rows of one parent. Work on all streams takes the lock for one chunk at a time.
type chunk struct {
	parent *parent
	number int
	rows   []row
	free   []uint16
	// names only grows or is replaced, so a name can be read without the lock. unused counts its bytes that no row has.
	names  []byte
	unused int
	// marks has, by row, the marks of the newest complete blocks.
	marks map[int][]int64
	// offsets has, by consumer group, the offsets by row. Rows beyond the end of a list have the offset 0.
	offsets map[int64][]int64
	// wanted is where a checkpoint expects the encoding of this chunk as it is now, or nil.
	wanted *[]byte
}

func (c *chunk) used() int { return len(c.rows) - len(c.free) }

func (c *chunk) place(i int) Place { return Place(c.number*chunkRows + i) }

func (c *chunk) name(i int) []byte {
	from := c.rows[i].nameAt + 1
	to := from + uint32(c.names[from-1])
	return c.names[from:to:to]
}

func offsetAt(offsets []int64, i int) int64 {
	if i < len(offsets) {
		return offsets[i]
	}
	return 0
}

func (c *chunk) stream(i int, offsets []int64, indexed int64) Stream {
	r := &c.rows[i]
	return Stream{
		ID:            r.id,
		Place:         c.place(i),
		Name:          c.name(i),
		Next:          r.next,
		Tail:          r.tail,
		TailMillis:    r.tailMillis,
		First:         r.first,
		FirstPosition: r.firstPosition,
		Offset:        offsetAt(offsets, i),
		Indexed:       indexed,
	}
}

func (c *chunk) appendStreams(dst []Stream, group, indexed int64) []Stream {
	offsets := c.offsets[group]
	for i := range c.rows {
		if c.rows[i].id != 0 {
			dst = append(dst, c.stream(i, offsets, indexed))
		}
	}
	return dst
}

// preserve precedes each change, so that a checkpoint has all chunks as they were at one moment.
func (c *chunk) preserve() {
	if c.wanted != nil {
		*c.wanted = c.encode()
		c.wanted = nil
	}
}

func (c *chunk) insert(name []byte, r row) (i int) {
	c.preserve()
	if c.unused > len(c.names)/2 {
		c.compactNames()
	}
	r.nameAt = uint32(len(c.names))
	c.names = append(append(c.names, byte(len(name))), name...)
	if last := len(c.free) - 1; last >= 0 {
		i, c.free = int(c.free[last]), c.free[:last]
		c.rows[i] = r
		return i
	}
	c.rows = append(c.rows, r)
	if len(c.rows) == chunkRows { // Both lists have reserved room that they will not need.
		c.rows, c.names = slices.Clone(c.rows), slices.Clone(c.names)
	}
	return len(c.rows) - 1
}

func (c *chunk) compactNames() {
	names := make([]byte, 0, len(c.names)-c.unused)
	for i := range c.rows {
		if c.rows[i].id != 0 {
			name := c.name(i)
			c.rows[i].nameAt = uint32(len(names))
			names = append(append(names, byte(len(name))), name...)
		}
	}
	c.names, c.unused = names, 0
}

func (c *chunk) remove(i int) {
	c.preserve()
	c.unused += 1 + len(c.name(i))
	c.rows[i] = row{}
	c.free = append(c.free, uint16(i))
	delete(c.marks, i)
	for _, offsets := range c.offsets {
		if i < len(offsets) {
			offsets[i] = 0
		}
	}
}

func (c *chunk) extend(i int, offset, position, millis int64) {
	c.preserve()
	r := &c.rows[i]
	r.next, r.tail, r.tailMillis = offset+1, position, millis
	if r.next%BlockSize == 0 {
		c.marks[i] = append(c.marks[i], position)
	}
}

func (c *chunk) setOffset(i int, group, offset int64) {
	if offsetAt(c.offsets[group], i) == offset {
		return
	}
	c.preserve()
	if missing := len(c.rows) - len(c.offsets[group]); missing > 0 {
		c.offsets[group] = append(c.offsets[group], make([]int64, missing)...)
	}
	c.offsets[group][i] = offset
}

// firstMarkedBlock is the block of a row's first mark.
func (c *chunk) firstMarkedBlock(i int) int64 {
	return c.rows[i].next/BlockSize - int64(len(c.marks[i]))
}

func (c *chunk) dropMarksBelow(i int, floor int64) {
	marks := c.marks[i]
	n, _ := slices.BinarySearch(marks, floor)
	if n == 0 {
		return
	}
	c.preserve()
	if n == len(marks) {
		delete(c.marks, i)
	} else {
		c.marks[i] = marks[n:]
	}
	c.raiseFirst(i, c.firstMarkedBlock(i)*BlockSize, marks[n-1])
}

func (c *chunk) raiseFirst(i int, first, position int64) {
	if r := &c.rows[i]; first >= r.first && position > r.firstPosition {
		c.preserve()
		r.first, r.firstPosition = first, position
	}
}
