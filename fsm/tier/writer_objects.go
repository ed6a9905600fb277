package tier

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftmq/commitlog/pace"
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

const (
	blockBytes  = 256 << 10
	objectBytes = 16 << 20
	// A topic with ownBytes in a window gets its own objects, so that a purge frees them.
	ownBytes = 4 << 20
	// readBackBytes is how much of an object is compared at once.
	readBackBytes = 4 << 20
	// uploadTime ends an upload that hangs in a folder. The client of a bucket notices silence much earlier.
	uploadTime = 10 * time.Minute
)

// sharing is equal for the topics whose blocks may be in one object.
func (t *walkedTopic) sharing() string {
	if t.windowBytes >= ownBytes {
		return t.name
	}
	return fmt.Sprint(t.keeping) // No topic has such a name.
}

// writeWindow sorts the window's records into blocks and objects, in an order that depends only on the records. An
// attempt that is repeated therefore writes the same objects.
func (w *writer) writeWindow(ctx context.Context) error {
	defer w.releaseWindow()
	shared := map[string][]*walkedTopic{}
	for _, name := range slices.Sorted(maps.Keys(w.topics)) {
		if t := w.topics[name]; t.windowBytes > 0 {
			shared[t.sharing()] = append(shared[t.sharing()], t)
			t.windowBytes = 0
		}
	}
	for _, sharing := range slices.Sorted(maps.Keys(shared)) {
		if err := w.writeTopics(ctx, shared[sharing]); err != nil {
			return err
		}
	}
	for records := range slices.Chunk(w.window, pageRecords) {
		w.addPage(records)
	}
	return nil
}

func (w *writer) writeTopics(ctx context.Context, topics []*walkedTopic) error {
	unrested := 0
	for _, t := range topics {
		for _, q := range t.sortedQueues() {
			for len(q.window) > 0 {
				w.addBlock(q)
				unrested += len(w.plain)
				if unrested >= blockBytes {
					w.rest(ctx, unrested)
					unrested = 0
				}
				if err := w.finishObject(ctx, objectBytes); err != nil {
					return err
				}
			}
			q.window = nil
		}
	}
	return w.finishObject(ctx, 1)
}

// addBlock moves the first records of a queue from the window into the present object.
func (w *writer) addBlock(q *walkedQueue) {
	b := blockRef{id: w.blocks, object: len(w.index.objects), first: w.window[q.window[0]].QueueOffset()}
	w.plain = w.plain[:0]
	for ; len(q.window) > 0 && len(w.plain) < blockBytes; q.window = q.window[1:] {
		r := &w.window[q.window[0]]
		r.block = b.id
		w.plain = append(w.plain, r.View...)
		b.lastMillis, b.lastPosition = r.StoreTimestamp(), r.PhyOffset()
		b.count++
	}
	b.plainBytes = int64(len(w.plain))
	if len(w.object) > objectBytes/8 { // Growing in small steps would leave several times its size as garbage.
		w.object = slices.Grow(w.object, objectBytes+2*blockBytes-len(w.object))
	}
	w.object, b.extent = appendFrame(w.encoder, w.object, w.plain)
	q.blocks = append(q.blocks, b)
	w.blocks++
}

func (w *writer) addPage(records []walkedRecord) {
	p := page{firstPosition: records[0].PhyOffset()}
	previous := p.firstPosition
	w.plain = w.plain[:0]
	for _, r := range records {
		w.plain = record.AppendNumbers(w.plain, r.PhyOffset()-previous, int64(r.block))
		previous = r.PhyOffset()
	}
	w.pages, p.extent = appendFrame(w.encoder, w.pages, w.plain)
	w.index.pages = append(w.index.pages, p)
}

// finishObject starts the upload of the present object if it has a size. The next object is built meanwhile.
func (w *writer) finishObject(ctx context.Context, size int) error {
	if len(w.object) < size {
		return ctx.Err()
	}
	if err := w.upload.Wait(); err != nil {
		return err
	}
	data := w.object
	w.object, w.spare = w.spare[:0], data
	w.index.objects = append(w.index.objects, dataObject{int64(len(data)), checksum(data)})
	w.index.segment.ObjectBytes += int64(len(data))
	name := w.index.objectName(len(w.index.objects) - 1)
	w.upload.Go(func() error { return w.put(ctx, name, data) })
	return nil
}

// put uploads an object, and reads all of it back (Read-Back-First).
func (w *writer) put(ctx context.Context, name string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTime)
	defer cancel()
	if err := w.Bucket.Put(ctx, name, data); err != nil {
		return err
	}
	var at int64
	for written := range slices.Chunk(data, readBackBytes) {
		read, err := w.Bucket.Get(ctx, name, at, int64(len(written)))
		if err != nil {
			return err
		}
		if !bytes.Equal(read, written) {
			return fmt.Errorf("%s: %w: it differs from what was just written", w.Bucket.Where(name), ErrDamaged)
		}
		at += int64(len(written))
		objects.Rest(ctx, min(len(written), pace.Slice))
	}
	return nil
}

// writeIndex uploads the index, and completes the offload with the segment's row.
func (w *writer) writeIndex(ctx context.Context, o *command.Offload) error {
	after, err := w.Tables.TierAfter(o)
	if err != nil {
		return err
	}
	x := &w.index
	for topic, tiered := range after.Topics {
		walked := cmp.Or(w.topics[topic], &walkedTopic{})
		for id, q := range tiered.Queues {
			blocks := cmp.Or(walked.queues[id], &walkedQueue{}).blocks
			x.queues = append(x.queues, indexedQueue{queueName{topic, id}, q.End, q.Bytes, blocks})
		}
	}
	slices.SortFunc(x.queues, func(a, b indexedQueue) int { return a.compare(b.queueName) })
	object, head := appendFrame(w.encoder, nil, x.encode())
	object = append(object, w.pages...)
	segment := x.segment
	segment.IndexLength, segment.IndexSum = uint32(head.length), head.sum
	segment.ObjectBytes += int64(len(object))
	o.Segment = &segment
	return w.put(ctx, IndexName(segment), object)
}
