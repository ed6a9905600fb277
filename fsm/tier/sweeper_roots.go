package tier

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/fsm/backup"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

// candidates are the names of the objects that nothing has spared yet.
type candidates map[origin][]string

// unneeded returns the listed objects that meet the conditions 1 to 3. It holds one root in memory at a time.
func (w *sweeping) unneeded(ctx context.Context, list []objects.Object) ([]string, error) {
	left := candidates{}
	for _, object := range list {
		o, _, named := parseName(strings.TrimSuffix(object.Name, objects.Unfinished))
		if named && w.authority.Owns(o.generation) { // This is condition 3.
			left[o] = append(left[o], object.Name)
		}
	}
	// The own tables take longest. They come first, so that pruning seldom deletes a root before it is read.
	if err := left.spareNeeded(ctx, w.Bucket, w.Tables); err != nil {
		return nil, err
	}
	listing, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	roots, err := w.Backup.Roots(listing, w.authority)
	if err != nil {
		return nil, err
	}
	for _, root := range roots {
		left.spareRecordable(root)
		if len(left) == 0 {
			break
		}
		tables, err := w.Backup.TablesOf(ctx, root)
		if err != nil {
			return nil, fmt.Errorf("a restore point that may need objects cannot be read: %w", err)
		}
		if err := left.spareNeeded(ctx, w.Bucket, tables); err != nil {
			return nil, err
		}
	}
	return slices.Concat(slices.Collect(maps.Values(left))...), nil
}

// spareNeeded is condition 1. A row needs its index even without needed blocks, because searches read that index. An
// unreadable index spares its whole segment.
func (left candidates) spareNeeded(ctx context.Context, bucket objects.Target, root *metadata.Tables) error {
	inspector := NewInspector(bucket, root)
	for o, names := range left {
		row, found := o.rowIn(root.Tier())
		if !found {
			continue
		}
		c, fault, err := inspector.open(ctx, row)
		if err != nil {
			return err
		}
		if fault != nil {
			delete(left, o)
			continue
		}
		needed := map[string]bool{}
		for _, number := range c.neededObjects() {
			needed[c.rest(number).object] = true
		}
		left[o] = slices.DeleteFunc(names, func(name string) bool { return needed[name] })
		if len(left[o]) == 0 {
			delete(left, o)
		}
	}
	return nil
}

// spareRecordable is condition 2. A trim after an automatic root may have recorded these objects, or may yet do so.
func (left candidates) spareRecordable(root backup.Point) {
	maps.DeleteFunc(left, func(o origin, _ []string) bool {
		return !root.Manual && o.generation == root.BrokerGroupID && o.segment >= root.LogMin
	})
}
