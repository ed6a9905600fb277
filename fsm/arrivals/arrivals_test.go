package arrivals

import (
	"testing"
	"time"
)

// The age of a message that came at once does not depend on its store time.
func TestAgeOfPromptMessages(t *testing.T) {
	const span = 20_000 * time.Second
	start := time.Now()
	a := New(span, start, noTier)
	for i := range 50_000 { // a message per second
		now := start.Add(time.Duration(i) * time.Second)
		a.Note(int64(i+1), now, true)
		for k, age := range []int{0, 1, 2, 77, 5000, 19_990} {
			if i < age {
				continue
			}
			stored := now.Add(time.Duration(k-3) * 10 * time.Hour)
			got, want := a.Age(int64(i-age), stored, 0, now), time.Duration(age)*time.Second
			if got > want || got < want-a.step {
				t.Fatalf("message %d is here for %v, said to be for %v", i-age, want, got)
			}
		}
	}
	if len(a.marks) > marksKept+2 {
		t.Errorf("%d marks are kept", len(a.marks))
	}
}

func TestAgeByStoreTime(t *testing.T) {
	start := time.Now()
	a := New(time.Minute, start, noTier)
	a.Note(10, start, false)
	a.Note(20, start.Add(time.Second), false) // while the node caught up
	a.Note(30, start.Add(time.Second), true)
	for _, tc := range []struct {
		name                          string
		offset                        int64
		stored, clockError, now, want time.Duration // stored and now count from the start
	}{
		{"there at the start", 9, -time.Hour, 0, 5 * time.Second, time.Hour + 5*time.Second},
		{"fetched late", 19, -time.Hour, 0, 5 * time.Second, time.Hour + 5*time.Second},
		{"a clock is known to be behind", 19, -time.Hour, time.Hour, 5 * time.Second, 5 * time.Second},
		{"stored by a clock that is ahead", 19, time.Hour, 0, 5 * time.Second, 4 * time.Second},
		{"prompt, right after late ones", 20, -time.Hour, 0, 5 * time.Second, 4 * time.Second},
		{"prompt and beyond the span", 20, -time.Hour, 0, time.Hour, 2 * time.Hour},
		{"not recorded yet", 30, -time.Hour, 0, 5 * time.Second, 0},
	} {
		if got := a.Age(tc.offset, start.Add(tc.stored).Round(0), tc.clockError, start.Add(tc.now)); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}

func noTier() int64 { return 0 }

func TestAPromptArrivalDoesNotMakeTieredMessagesYounger(t *testing.T) {
	now := time.Now()
	a := New(time.Hour, now, func() int64 { return 5 })
	a.Note(6, now, true)
	for offset, want := range map[int64]time.Duration{4: time.Minute, 5: 0} {
		if age := a.Age(offset, now.Add(-time.Minute), 0, now); age != want {
			t.Errorf("message %d is %v old, want %v", offset, age, want)
		}
	}
}
