package backup

import (
	"context"
	"math"

	"raftmq/commitlog"
	"raftmq/commitlog/record"
	"raftmq/fsm/objects"
)

// A quiet cluster may close a segment and delete it between two restore points. No restore point has its filler then,
// and no message is lost. The opening record of the next segment states the size of that filler.

// openingBytes is more than an opening record has.
const openingBytes = 256

// fillers remembers the size of the filler before each piece that has been read.
type fillers map[File]int64

// before returns the size of the filler that ends where a piece begins. It returns 0 unless the piece proves that size.
func (known fillers) before(ctx context.Context, in objects.Target, f File) int64 {
	if size, ok := known[f]; ok {
		return size
	}
	data, err := in.Get(ctx, f.Name, 0, min(f.Length, openingBytes))
	if err != nil {
		return 0
	}
	known[f] = 0
	if n, err := record.Check(data, true); err == nil {
		known[f] = commitlog.FillerBefore(record.View(data[:n]))
	}
	return known[f]
}

// missed returns the range between two restore points that may have had messages.
func (t *Transfer) missed(ctx context.Context, before, after Point) spans {
	between := span{before.LogEnd, after.LogMin}
	if between.From >= between.To {
		return nil
	}
	if first := t.has.from(after.LogMin, math.MaxInt64, after.BrokerGroupID); len(first) > 0 {
		between.To -= t.fillers.before(ctx, t.To, first[0].File)
	}
	return union(spans{between})
}
