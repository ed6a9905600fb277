package backup

import (
	"errors"
	"testing"
)

func TestALeaderNamesItsGenerationOnlyWhileItsBackupIsUpToDate(t *testing.T) {
	c, to := newCluster(), newMemory()
	c.grow(0, 100)
	m := write(t, &Transfer{From: c, To: to})
	point, refused := m.point(m.Point, false), &conflict{text: "refused"}
	for name, c := range map[string]struct {
		state  state
		logEnd int64
		want   error
	}{
		"up to date":            {state{own: true, point: point}, 100, nil},
		"a passing failure":     {state{own: true, point: point, err: errFault}, 100, nil},
		"one byte behind":       {state{own: true, point: point}, 101, errNotYet},
		"a former leader's":     {state{point: point}, 100, errNotYet},
		"no restore point":      {state{}, 0, errNotYet},
		"replaced by a cluster": {state{own: true, point: point, replaced: true}, 100, errNotYet},
		"a conflict":            {state{own: true, point: point, err: refused}, 100, refused},
	} {
		b := NewContinuous(Config{To: to})
		b.state = c.state
		generation, err := b.Generation(t.Context(), c.logEnd)
		if !errors.Is(err, c.want) || (generation == m.BrokerGroupID) != (c.want == nil) {
			t.Errorf("%s: the generation is %q, %v, want the error %v", name, generation, err, c.want)
		}
	}
}
