package backup

import "testing"

const goldenFork = `{"raftIndex":20,"raftTerm":3,"lastOwnPoint":"p"}`

func TestTheForkMarkerKeepsItsFormat(t *testing.T) {
	if got := (fork{RaftIndex: 20, RaftTerm: 3, LastOwn: "p"}).encode(); string(got) != goldenFork {
		t.Errorf("the marker is %s", got)
	}
}

func TestWhichRestorePointsAForkPutsInDoubt(t *testing.T) {
	for name, c := range map[string]struct {
		marker      string
		index, term uint64
		want        bool
	}{
		"before the fork":                  {goldenFork, 19, 3, false},
		"of the other cluster":             {goldenFork, 20, 3, true},
		"of a clone that wrote the marker": {goldenFork, 19, 4, true},
		"with a damaged marker":            {goldenFork[:30], 1, 1, true},
	} {
		m := &Moment{Manifest: &Manifest{RaftIndex: c.index}}
		m.Saved.Term = c.term
		if got := decodeFork([]byte(c.marker)).mayBeOfClone(m); got != c.want {
			t.Errorf("a restore point %s is in doubt: %v", name, got)
		}
	}
}

func FuzzForkMarker(f *testing.F) {
	f.Add([]byte(goldenFork))
	f.Fuzz(func(t *testing.T, object []byte) {
		decoded := decodeFork(object)
		if again := decodeFork(decoded.encode()); again != decoded {
			t.Errorf("%v has become %v", decoded, again)
		}
	})
}
