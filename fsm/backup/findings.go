package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Findings are what a comparison of all restore points with a list of the pieces shows.
type Findings struct {
	// Damage describes the restore points that cannot be restored, or is "".
	Damage string
	// Notes describe what no repair can change, and what may be harmless.
	Notes []string
}

// Examine lists the target and compares all of its restore points with the list. It reads no object.
func (b *Backup) Examine(ctx context.Context) (Findings, error) {
	has, err := list(ctx, b.from)
	if err != nil {
		return Findings{}, err
	}
	return has.examine(b.from, b.Manifest, nil), nil
}

// examine takes the manifest of a recent restore point, and the names of objects that reads have found damaged.
func (has *inventory) examine(in Target, recent *Manifest, damaged []string) Findings {
	notes := []string{has.describeGaps(), has.describeUnexplained(recent)}
	return Findings{
		Damage: has.describeDamage(in, damaged),
		Notes:  slices.DeleteFunc(notes, func(note string) bool { return note == "" }),
	}
}

// coverage returns the log bytes in the pieces that a function selects.
func (has *inventory) coverage(selects func(piece) bool) spans {
	var list []span
	for p := range has.all() {
		if selects(p) {
			list = append(list, p.span())
		}
	}
	return union(list)
}

func (has *inventory) describeDamage(in Target, damaged []string) string {
	var broken []Point
	var lost spans
	covered := map[string]spans{}
	for _, p := range has.points {
		id := p.BrokerGroupID
		if _, known := covered[id]; !known {
			covered[id] = has.coverage(func(p piece) bool {
				return owns(id, p.cluster) && !slices.Contains(damaged, p.Name)
			})
		}
		lacking := spans{p.span()}.without(covered[id])
		if len(lacking) > 0 || slices.Contains(damaged, p.object()) {
			broken = append(broken, p)
		}
		if len(lost) == 0 {
			lost = lacking
		}
	}
	if len(broken) == 0 {
		return ""
	}
	var causes []string
	if len(lost) > 0 {
		causes = append(causes, fmt.Sprintf("no intact object has the log bytes [%d, %d)", lost[0].From, lost[0].To))
	}
	if len(damaged) > 0 {
		causes = append(causes, fmt.Sprintf("%s is damaged or incomplete", in.Where(damaged[0])))
	}
	return fmt.Sprintf("restore points from %s to %s cannot be restored (%d of %d): %s. Copy the objects back, or "+
		"delete those restore points from %s", broken[0].Time.Format(TimeLayout),
		broken[len(broken)-1].Time.Format(TimeLayout), len(broken), len(has.points), strings.Join(causes, ", and "),
		in.Where(pointDir))
}

// describeGaps names the latest part of the log that lies between two restore points of the continuous backup.
func (has *inventory) describeGaps() (text string) {
	all := spansOf(has.points)
	series := slices.DeleteFunc(withoutUndone(has.points), func(p Point) bool { return p.Manual })
	gaps := 0
	for i := 1; i < len(series); i++ {
		before, after := series[i-1], series[i]
		missed := spans{{before.LogEnd, after.LogMin}}.without(all)
		if len(missed) == 0 {
			continue
		}
		gaps++
		text = fmt.Sprintf("there is a gap between %s and %s: no restore point has the log bytes [%d, %d), and the "+
			"cluster has deleted them", before.Time.Format(time.RFC3339), after.Time.Format(time.RFC3339),
			missed[0].From, missed[0].To)
	}
	if gaps > 1 {
		text += fmt.Sprintf("; this is the latest of %d gaps", gaps)
	}
	return text
}

// describeUnexplained counts the pieces that are held although no restore point is known to need them.
func (has *inventory) describeUnexplained(recent *Manifest) string {
	held := spansOf(slices.DeleteFunc(slices.Clone(recent.Ledger.Holds), func(h hold) bool { return !h.Unexplained }))
	unexplained := has.coverage(func(p piece) bool { return held.overlaps(p.span()) }).without(spansOf(has.points))
	if len(unexplained) == 0 {
		return ""
	}
	return fmt.Sprintf("objects with %d bytes of the log belong to no restore point, and are kept for %d days; if the "+
		"backup was moved, copy the rest of its folder %q", unexplained.bytes(), holdTime(recent.Keep())/day, pointDir)
}
