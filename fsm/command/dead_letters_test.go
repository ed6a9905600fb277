package command

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Stretches are compared with an array that has the state of each offset: 0 none, 1 resent, 2 discarded.
func TestStretchesAgainstModel(t *testing.T) {
	type model [24]int
	of := func(m model) (s Stretches) {
		for i, state := range m {
			if state > 0 {
				s = s.Append(Stretch{int64(i), int64(i + 1), state == 2})
			}
		}
		return s
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 3000 {
		var a, b, with, without, within, oldest model
		from, to, n := random.IntN(25), random.IntN(25), random.IntN(20)
		count := 0
		for i := range a {
			a[i], b[i] = random.IntN(3), random.IntN(3)
			if with[i] = a[i]; a[i] == 0 {
				with[i] = b[i]
				continue
			}
			if b[i] == 0 {
				without[i] = a[i]
			}
			if i >= from && i < to {
				within[i] = a[i]
			}
			if count++; count <= n {
				oldest[i] = a[i]
			}
		}
		s := of(a)
		_, has := s.At(int64(from % 24))
		if !slices.Equal(s.With(of(b)), of(with)) || !slices.Equal(s.Without(of(b)), of(without)) ||
			!slices.Equal(s.Within(int64(from), int64(to)), of(within)) || s.Count() != int64(count) ||
			!slices.Equal(s.Oldest(int64(n)), of(oldest)) || has != (a[from%24] > 0) || !s.Valid() ||
			!slices.Equal(s, of(a)) {
			t.Fatalf("%v and %v, from %d to %d, oldest %d", a, b, from, to, n)
		}
	}
}
