package metadata

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"raftmq/fsm/command"
)

const goldenTierHead = `{"topics":{"T":{"since":256,"queues":{"1":{"first":2,"end":9,"millis":5,"bytes":700,` +
	`"holes":[{"from":4,"to":6}]}}}},"generations":["c1"]}`

var goldenTierSection = slices.Concat([]byte{0, 0, 0, byte(len(goldenTierHead))}, []byte(goldenTierHead), []byte{
	0, 0, 0, 0, 0, 0, 1, 0, // from
	0, 0, 0, 0, 0, 0, 0, 5, // newest store time
	0, 0, 0, 0, 0, 0, 0, 6, // bytes of the objects
	0, 0, 0, 7, 0, 0, 0, 8, // length and checksum of the index
	0, 0, // generation
})

func encodeTier(tier *Tier) string {
	var part tierPart
	part.current.Store(tier)
	return string(part.Capture()(nil))
}

func TestTheSectionOfTheTierStays(t *testing.T) {
	tier, err := decodeTier(goldenTierSection)
	if err != nil {
		t.Fatal(err)
	}
	want := command.TieredSegment{From: 256, NewestMillis: 5, Generation: "c1", ObjectBytes: 6}
	want.IndexLength, want.IndexSum = 7, 8
	if tier.Segments[0] != want || encodeTier(tier) != string(goldenTierSection) {
		t.Errorf("%+v is encoded as %q", tier, encodeTier(tier))
	}
}

func FuzzTierSection(f *testing.F) {
	f.Add(goldenTierSection)
	f.Fuzz(func(t *testing.T, section []byte) {
		tier, err := decodeTier(section)
		if err != nil {
			return
		}
		again, err := decodeTier([]byte(encodeTier(tier)))
		if err != nil || encodeTier(again) != encodeTier(tier) {
			t.Errorf("%+v becomes %+v, %v", tier, again, err)
		}
	})
}

func TestAMalformedSectionOfTheTierIsRefused(t *testing.T) {
	golden := string(goldenTierSection)
	for name, section := range map[string]string{
		"a cut length":          golden[:3],
		"a cut head":            golden[:3+len(goldenTierHead)],
		"a cut row":             golden[:len(golden)-1],
		"a further byte":        golden + "\x00",
		"an unknown generation": golden[:len(golden)-1] + "\x01",
		"a repeated row":        encodeTier(&Tier{Segments: []command.TieredSegment{{From: 1}, {From: 1}}}),
		"descending rows":       encodeTier(&Tier{Segments: []command.TieredSegment{{From: 2}, {From: 1}}}),
		"a reversed hole":       strings.Replace(golden, `"to":6`, `"to":3`, 1),
	} {
		if _, err := new(tierPart).Restore(slices.Clip([]byte(section))); !errors.Is(err, errTierSection) {
			t.Errorf("a section with %s has the result %v", name, err)
		}
	}
}

func TestEachTieredSegmentKeepsItsGeneration(t *testing.T) {
	rows := []command.TieredSegment{{Generation: "b"}, {From: 1, Generation: "a"}, {From: 2, Generation: "b"}}
	for count := range len(rows) + 1 {
		got, err := decodeTier([]byte(encodeTier(&Tier{Segments: rows[:count]})))
		if err != nil || !slices.Equal(got.Segments, rows[:count]) {
			t.Errorf("%+v becomes %+v, %v", rows[:count], got, err)
		}
	}
}

func TestASnapshotWithoutATierRemovesTheRecord(t *testing.T) {
	tables := tieredTables(t)
	exported, err := filled(t).Export()
	if err := errors.Join(err, tables.Import(exported)); err != nil || tables.CountTiered("T") != 0 {
		t.Errorf("%+v is left, %v", tables.Tier(), err)
	}
}
