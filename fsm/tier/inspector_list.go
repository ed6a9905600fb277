package tier

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/objects"
)

// listTime bounds a list of all objects.
const listTime = time.Hour

func listObjects(ctx context.Context, bucket objects.Target) ([]objects.Object, error) {
	if bucket == nil {
		return nil, ErrNoBucket
	}
	ctx, cancel := context.WithTimeout(ctx, listTime)
	defer cancel()
	return bucket.List(ctx, objects.TierDir)
}

// sizes lists the objects that are not archived.
func (in *Inspector) sizes(ctx context.Context) (map[string]int64, error) {
	list, err := listObjects(ctx, in.bucket)
	sizes := make(map[string]int64, len(list))
	for _, o := range list {
		if !o.Cold {
			sizes[o.Name] = o.Size
		}
	}
	return sizes, err
}

// Missing returns the needed objects that are missing, cut or archived. It reads nothing of a segment whose listed
// objects have as many bytes as were written.
func (in *Inspector) Missing(ctx context.Context) ([]Fault, error) {
	sizes, err := in.sizes(ctx)
	if err != nil {
		return nil, err
	}
	listed := map[origin]int64{}
	for name, size := range sizes {
		o, _, _ := parseName(name)
		listed[o] += size
	}
	doubtful := slices.DeleteFunc(slices.Clone(in.tables.Tier().Segments), func(row command.TieredSegment) bool {
		return sizes[IndexName(row)] > 0 && listed[originOf(row)] == row.ObjectBytes
	})
	found, err := in.compare(ctx, doubtful, sizes)
	return found.faults, err
}

// comparison is what the indexes of some rows and a list of the objects show.
type comparison struct {
	faults   []Fault
	unneeded []int64 // the rows without needed blocks
}

func (in *Inspector) compare(
	ctx context.Context, rows []command.TieredSegment, sizes map[string]int64,
) (all comparison, err error) {
	var mu sync.Mutex
	err = inspectEach(ctx, rows, func(ctx context.Context, row command.TieredSegment) error {
		found, err := in.compareRow(ctx, row, sizes)
		mu.Lock()
		defer mu.Unlock()
		all.faults = append(all.faults, found.faults...)
		all.unneeded = append(all.unneeded, found.unneeded...)
		return err
	})
	slices.SortFunc(all.faults, func(a, b Fault) int { return strings.Compare(a.Object, b.Object) })
	return all, err
}

// compareRow reads each object that is not listed with its size, because a list can be incomplete.
func (in *Inspector) compareRow(
	ctx context.Context, row command.TieredSegment, sizes map[string]int64,
) (found comparison, _ error) {
	c, fault, err := in.open(ctx, row)
	switch {
	case err != nil:
		return found, err
	case fault != nil:
		return comparison{faults: []Fault{*fault}}, nil
	case len(c.needed) == 0:
		return comparison{unneeded: []int64{row.From}}, nil
	}
	for _, number := range c.neededObjects() {
		if f := c.rest(number); sizes[f.object] == f.at+f.length {
			continue
		}
		_, fault, err := in.check(ctx, c, number)
		if err != nil {
			return found, err
		}
		if fault != nil {
			found.faults = append(found.faults, *fault)
		}
	}
	return found, nil
}
