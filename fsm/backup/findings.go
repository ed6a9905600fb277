package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/fsm/objects"
)

// Findings are what a comparison of all restore points with a list of the pieces shows.
type Findings struct {
	// Damage describes the restore points that cannot be restored, or is "".
	Damage string
	// Notes describe what no repair can change, and what may be harmless.
	Notes []string
}

// mostNamed is how many lost ranges the text about damage names.
const mostNamed = 5

// Examine lists the target and compares all of its restore points with the list. It reads the objects again that a
// leader has found damaged, since they may have been repaired.
func (b *Backup) Examine(ctx context.Context) (Findings, error) {
	t := &Transfer{To: b.from, m: b.Moment}
	if err := t.survey(ctx); err != nil {
		return Findings{}, err
	}
	series := t.has.continuousPoints()
	leaders, err := t.newestReadable(ctx, series)
	if err != nil && !isConflict(err) {
		return Findings{}, err
	}
	if leaders != nil {
		t.generation = series[len(series)-1].BrokerGroupID
		if err := t.readAgain(ctx, leaders.Ledger.Damaged); err != nil {
			return Findings{}, err
		}
	}
	return t.examine(ctx, b.Manifest), nil
}

// examine takes the manifest of a recent restore point.
func (t *Transfer) examine(ctx context.Context, recent *Manifest) Findings {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	notes := []string{t.describeGaps(ctx), t.has.describeUnexplained(recent)}
	return Findings{
		Damage: t.has.describeDamage(t.To, t.ledger.Damaged),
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

func (has *inventory) describeDamage(in objects.Target, damaged []string) string {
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
		lost = union(lost, lacking)
	}
	if len(broken) == 0 {
		return ""
	}
	var causes []string
	if len(lost) > 0 {
		causes = append(causes, "no intact object has the log bytes "+describeRanges(lost))
	}
	if len(damaged) > 0 {
		causes = append(causes, fmt.Sprintf("%s is damaged or incomplete", in.Where(damaged[0])))
	}
	if len(damaged) > 1 {
		causes = append(causes, fmt.Sprintf("%d objects are damaged in all", len(damaged)))
	}
	return fmt.Sprintf("restore points from %s to %s cannot be restored (%d of %d): %s. Copy the objects back, or "+
		"delete those restore points from %s", broken[0].Time.Format(TimeLayout),
		broken[len(broken)-1].Time.Format(TimeLayout), len(broken), len(has.points), strings.Join(causes, ", and "),
		in.Where(pointDir))
}

func describeRanges(set spans) string {
	var named []string
	for _, s := range set[:min(len(set), mostNamed)] {
		named = append(named, fmt.Sprintf("[%d, %d)", s.From, s.To))
	}
	text := strings.Join(named, ", ")
	if len(set) > mostNamed {
		text += fmt.Sprintf(" and more (%d ranges with %d bytes, up to offset %d)", len(set), set.bytes(),
			set[len(set)-1].To)
	}
	return text
}

// continuousPoints returns the series of restore points that leaders have written.
func (has *inventory) continuousPoints() []Point {
	return slices.DeleteFunc(withoutUndone(has.points), func(p Point) bool { return p.Manual })
}

// describeGaps names the latest part of the log that lies between two restore points of the continuous backup.
func (t *Transfer) describeGaps(ctx context.Context) (text string) {
	all, series := spansOf(t.has.points), t.has.continuousPoints()
	gaps := 0
	for i := 1; i < len(series); i++ {
		before, after := series[i-1], series[i]
		missed := t.missed(ctx, before, after).without(all)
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
