package tier

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// queueScan is the rest of one queue in a segment.
type queueScan struct {
	records []record.View
	blocks  []place
}

// Scan calls each with the records of the needed blocks that some topics have in a segment, in the order of the log.
// It holds one block of each queue in memory.
func (in *Inspector) Scan(
	ctx context.Context, row command.TieredSegment, topics []string, each func(record.View) error,
) error {
	c, fault, err := in.open(ctx, row)
	if err != nil {
		return err
	}
	if fault != nil {
		return fmt.Errorf("%s %s", in.bucket.Where(fault.Object), fault.Problem)
	}
	blocks := map[queueName][]place{}
	for _, number := range c.neededObjects() {
		for _, p := range c.needed[number] {
			if slices.Contains(topics, p.queue.topic) {
				blocks[p.queue] = append(blocks[p.queue], p)
			}
		}
	}
	var waiting []*queueScan
	for _, places := range blocks {
		waiting, err = in.enqueue(ctx, waiting, &queueScan{blocks: places})
		if err != nil {
			return err
		}
	}
	for len(waiting) > 0 && err == nil {
		q := waiting[0]
		if err := each(q.records[0]); err != nil {
			return err
		}
		q.records = q.records[1:]
		waiting, err = in.enqueue(ctx, waiting[1:], q)
	}
	return err
}

// enqueue inserts a queue by the position of its next record, unless the queue has ended.
func (in *Inspector) enqueue(ctx context.Context, waiting []*queueScan, q *queueScan) ([]*queueScan, error) {
	if len(q.records) == 0 {
		if len(q.blocks) == 0 {
			return waiting, nil
		}
		p := q.blocks[0]
		plain, err := in.plain(ctx, p.frame())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", in.bucket.Where(p.name), err)
		}
		b, err := decodeBlock(p, plain)
		if err != nil {
			return nil, err
		}
		q.records, q.blocks = b.records, q.blocks[1:]
	}
	at, _ := slices.BinarySearchFunc(waiting, q, func(a, b *queueScan) int {
		return cmp.Compare(a.records[0].PhyOffset(), b.records[0].PhyOffset())
	})
	return slices.Insert(waiting, at, q), nil
}
