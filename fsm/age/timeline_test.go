package age

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAgesStayPreciseInLittleMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const looks, age = 100_000, 50_000
		var line Timeline
		for end := range int64(looks) {
			time.Sleep(time.Second)
			line.Look(0, end+1, true)
		}
		oldBelow, youngFrom := line.Bounds(age * time.Second)
		if oldBelow > looks-age || youngFrom < looks-age || youngFrom-oldBelow > age/precision ||
			len(line.growths) > 12_000 {
			t.Errorf("%d growths say that the age is reached between %d and %d", len(line.growths), oldBelow, youngFrom)
		}
	})
}
