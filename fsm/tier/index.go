package tier

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unsafe"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// An index is a zstd frame of indexFormat and three lists. A list begins with its length, and numbers are unsigned
// varints. An extent is: first byte | length | CRC-32C.
//
//	data objects: size | CRC-32C
//	queues:       topic, or "" for the previous topic | queue id | end | bytes | list of blocks
//	  block:      id | data object | extent | size of the records | first offset | count | last time | last position
//	pages:        first position | extent, counted from the end of the index
const indexFormat = "raftmq tier index 1\n"

// queueName identifies a queue.
type queueName struct {
	topic string
	id    int32
}

func (a queueName) compare(b queueName) int {
	return cmp.Or(strings.Compare(a.topic, b.topic), cmp.Compare(a.id, b.id))
}

// index describes the objects of one segment.
type index struct {
	segment command.TieredSegment // It is in the tables, and not in the object.
	objects []dataObject
	// queues is sorted. It has every tiered queue, so that a binary search over indexes finds any offset.
	queues []indexedQueue
	pages  []page
}

type dataObject struct {
	size int64
	sum  uint32
}

type indexedQueue struct {
	queueName
	// end and bytes are those of metadata.TieredQueue after this segment.
	end, bytes int64
	blocks     []blockRef
}

// blockRef describes a block.
type blockRef struct {
	id     int // The position map names the block by this number.
	object int // an index into index.objects
	extent
	plainBytes               int64
	first, count             int64 // queue offsets
	lastMillis, lastPosition int64
}

func (b blockRef) end() int64 { return b.first + b.count }

// queue returns the zero value for a queue that was not tiered yet.
func (x *index) queue(name queueName) indexedQueue {
	i, found := slices.BinarySearchFunc(x.queues, name, indexedQueue.compare)
	if !found {
		return indexedQueue{}
	}
	return x.queues[i]
}

func (x *index) objectName(object int) string {
	return objectName(x.segment, object+1, x.objects[object].sum)
}

// place is everything that is needed to read a block.
type place struct {
	segment int64
	queue   queueName
	blockRef
	name string // of the data object
}

func (p place) frame() frame { return frame{p.name, p.extent} }

func (x *index) place(queue queueName, b blockRef) place {
	return place{x.segment.From, queue, b, x.objectName(b.object)}
}

// memory is about how many bytes the index takes in the cache.
func (x *index) memory() int64 {
	size := uintptr(len(x.pages)) * unsafe.Sizeof(page{})
	for _, q := range x.queues {
		size += unsafe.Sizeof(q) + uintptr(len(q.blocks))*unsafe.Sizeof(blockRef{})
	}
	return int64(size)
}

func (x *index) encode() []byte {
	b := record.AppendNumbers([]byte(indexFormat), int64(len(x.objects)))
	for _, o := range x.objects {
		b = record.AppendNumbers(b, o.size, int64(o.sum))
	}
	b = record.AppendNumbers(b, int64(len(x.queues)))
	for i, q := range x.queues {
		topic := q.topic
		if i > 0 && topic == x.queues[i-1].topic {
			topic = ""
		}
		b = append(record.AppendNumbers(b, int64(len(topic))), topic...)
		b = record.AppendNumbers(b, int64(q.id), q.end, q.bytes, int64(len(q.blocks)))
		for _, ref := range q.blocks {
			b = ref.appendTo(record.AppendNumbers(b, int64(ref.id), int64(ref.object)))
			b = record.AppendNumbers(b, ref.plainBytes, ref.first, ref.count, ref.lastMillis, ref.lastPosition)
		}
	}
	b = record.AppendNumbers(b, int64(len(x.pages)))
	for _, p := range x.pages {
		b = p.appendTo(record.AppendNumbers(b, p.firstPosition))
	}
	return b
}

func decodeIndex(segment command.TieredSegment, plain []byte) (*index, error) {
	rest, known := bytes.CutPrefix(plain, []byte(indexFormat))
	if !known {
		return nil, fmt.Errorf("%w: it does not begin with %q", ErrDamaged, indexFormat)
	}
	r := &numbers{rest: rest}
	x := &index{segment: segment, objects: make([]dataObject, r.count())}
	for i := range x.objects {
		x.objects[i] = dataObject{size: r.next(), sum: uint32(r.next())}
	}
	x.queues = make([]indexedQueue, r.count())
	var topic string
	for i := range x.queues {
		topic = cmp.Or(r.text(), topic)
		q := indexedQueue{queueName: queueName{topic, int32(r.next())}, end: r.next(), bytes: r.next()}
		q.blocks = make([]blockRef, r.count())
		for j := range q.blocks {
			q.blocks[j] = r.blockRef(len(x.objects))
		}
		x.queues[i] = q
	}
	x.pages = make([]page, r.count())
	for i := range x.pages {
		x.pages[i] = page{firstPosition: r.next(), extent: r.extent()}
	}
	if r.failed || len(r.rest) > 0 {
		return nil, fmt.Errorf("%w: the index is malformed", ErrDamaged)
	}
	return x, nil
}

func (r *numbers) blockRef(dataObjects int) blockRef {
	return blockRef{
		id:           r.upTo(maxPlain),
		object:       r.upTo(dataObjects - 1),
		extent:       r.extent(),
		plainBytes:   int64(r.upTo(maxPlain)),
		first:        r.next(),
		count:        int64(r.upTo(maxPlain)),
		lastMillis:   r.next(),
		lastPosition: r.next(),
	}
}
