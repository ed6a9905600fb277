package tier

import (
	"regexp"
	"strconv"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

var objectPattern = regexp.MustCompile(`^` + objects.TierDir + `/([0-9A-Za-z-]+)_(\d{20})_(\d{1,9})_[0-9a-f]{8}$`)

// origin says which generation has written an object, and for which segment.
type origin struct {
	generation string
	segment    int64
}

// parseName is the reverse of objectName. The number of an index is 0.
func parseName(name string) (o origin, number int, ok bool) {
	fields := objectPattern.FindStringSubmatch(name)
	if fields == nil {
		return o, 0, false
	}
	segment, err := strconv.ParseInt(fields[2], 10, 64)
	number, _ = strconv.Atoi(fields[3]) // The pattern allows only numbers that fit.
	return origin{fields[1], segment}, number, err == nil
}

func originOf(row command.TieredSegment) origin { return origin{row.Generation, row.From} }

// rowIn returns the row that a state has for the objects of this origin.
func (o origin) rowIn(tier *metadata.Tier) (row command.TieredSegment, found bool) {
	rows := tier.SegmentsFrom(o.segment)
	if len(rows) == 0 || originOf(rows[0]) != o {
		return row, false
	}
	return rows[0], true
}
