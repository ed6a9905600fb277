package raftstream

import "testing"

func TestHasTwin(t *testing.T) {
	for _, c := range []struct {
		asks, listens string
		want          bool
	}{{"c", "c", true}, {"c-2-a", "c-2-a", true}, {"c-2-a", "c", false}, {"c", "d", false}, {"c", "", false}} {
		asks, listens := openIn(t, c.asks, Config{}), openIn(t, c.listens, Config{})
		if got := asks.HasTwin(listens.Addr().String(), wait); got != c.want {
			t.Errorf("%+v: %t", c, got)
		}
		if asks.HasTwin(asks.Addr().String(), wait) {
			t.Errorf("%+v: a node is its own twin", c)
		}
		if listens.met.Load() != "" || asks.met.Load() != "" {
			t.Errorf("%+v: the question counts as a meeting of two clusters", c)
		}
	}
}
