package retention

import (
	"testing"
)

func TestLimitsAreStricterOnlyIfTheyCanDeleteMore(t *testing.T) {
	for _, c := range []struct {
		from, to Limits
		want     bool
	}{
		{Limits{FileReservedTime: 2}, Limits{FileReservedTime: 1}, true},
		{Limits{Tiered: true}, Limits{}, true},
		{Limits{}, Limits{CleanForcibly: true}, true},
		{Limits{CleanForcibly: true, CleanForciblyRatio: 9}, Limits{CleanForcibly: true, CleanForciblyRatio: 8}, true},
		{Limits{CleanForciblyRatio: 85}, Limits{CleanForciblyRatio: 84}, false},
	} {
		if got := c.to.Stricter(c.from); got != c.want {
			t.Errorf("%+v is stricter than %+v: %t", c.to, c.from, got)
		}
		if c.from.Stricter(c.to) || c.from.Stricter(c.from) {
			t.Errorf("%+v is stricter than itself or than %+v", c.from, c.to)
		}
	}
}
