package metadata

import (
	"slices"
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
