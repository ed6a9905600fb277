package age

import (
	"math"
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

func TestItemsAreYoungOnlyIfTheCallerWasInStepAtBothLooks(t *testing.T) {
	for inStep, want := range map[[2]bool]int64{
		{true, true}: 10, {true, false}: math.MaxInt64, {false, true}: math.MaxInt64,
	} {
		synctest.Test(t, func(t *testing.T) {
			var line Timeline
			line.Look(0, 10, inStep[0])
			time.Sleep(time.Second)
			line.Look(0, 20, inStep[1])
			if oldBelow, youngFrom := line.Bounds(time.Minute); oldBelow != 0 || youngFrom != want {
				t.Errorf("in step %v, the bounds are %d and %d, want 0 and %d", inStep, oldBelow, youngFrom, want)
			}
		})
	}
}

func TestALookWithoutGrowthNotesNothing(t *testing.T) {
	var line Timeline
	for range 3 {
		line.Look(0, 10, true)
	}
	if len(line.growths) != 1 {
		t.Errorf("the growths are %+v, want only that of the first look", line.growths)
	}
}

func TestTheGrowthsOfDeletedItemsAreMergedOnceInManyLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var line Timeline
		for end := range int64(precision + 1) {
			time.Sleep(time.Second)
			line.Look(end, end+1, true)
		}
		if len(line.growths) != precision+1 {
			t.Errorf("%d growths are left before the merge is due", len(line.growths))
		}
		time.Sleep(time.Second)
		line.Look(precision+1, precision+2, true)
		if len(line.growths) != 2 || line.growths[1].from != precision+1 {
			t.Errorf("the growths are %+v, want one for all deleted items and one for the last item", line.growths)
		}
	})
}

func TestGrowthsAreMergedOnlyWhileTheySpanLessThanAFractionOfTheirAge(t *testing.T) {
	for age, want := range map[time.Duration]int{2 * precision * time.Second: 3, 3 * precision * time.Second: 2} {
		synctest.Test(t, func(t *testing.T) {
			var line Timeline
			for end := range int64(3) {
				time.Sleep(time.Second)
				line.Look(0, end+1, true)
			}
			time.Sleep(age)
			line.Look(0, 3, true)
			line.thin(0)
			if len(line.growths) != want {
				t.Errorf("at the age of %v, %d growths are left, want %d", age, len(line.growths), want)
			}
		})
	}
}
