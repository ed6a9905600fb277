package backup

import "testing"

func TestWhichPieceARestorePointLacks(t *testing.T) {
	first, second := newPiece("c1", 0, 10, "00000001"), newPiece("c1", 10, 20, "00000002")
	larger := newPiece("c1", 0, 20, "00000003")
	m := &Manifest{Segments: []File{first.File, second.File}}
	for name, c := range map[string]struct {
		listed         []piece
		archived, want string
	}{
		"both are there":           {listed: []piece{first, second}},
		"both are replaced":        {listed: []piece{larger}},
		"the second is missing":    {listed: []piece{first}, want: second.Name},
		"the larger is archived":   {listed: []piece{larger}, archived: larger.Name, want: first.Name},
		"other bytes in the range": {listed: []piece{first, newPiece("c1", 10, 20, "00000004")}, want: second.Name},
		"another generation":       {listed: []piece{newPiece("c1-2-ab", 0, 20, "00000003")}, want: first.Name},
	} {
		has := &inventory{pieces: map[int64][]piece{}, archived: map[string]bool{c.archived: true}}
		for _, p := range c.listed {
			has.add(p)
		}
		if got := has.lacksPiece(m); got != c.want {
			t.Errorf("%s: %q is lacking, want %q", name, got, c.want)
		}
	}
}
