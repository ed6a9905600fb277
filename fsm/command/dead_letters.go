package command

import (
	"cmp"
	"slices"
	"sort"
)

// LevelChosenDeadLetters is the level from which on dead letters can be discarded, or resent out of order.
const LevelChosenDeadLetters Level = 5

// Stretch is the dead letters of a queue from the offset From up to, but not including, To.
type Stretch struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
	// Discarded is false for dead letters that were resent.
	Discarded bool `json:"discarded,omitempty"`
}

// Stretches ascend and do not overlap. Methods do not change their receiver.
type Stretches []Stretch

// DeadLettersSettle is the payload of KindDeadLettersSettle. It marks dead letters as resent or discarded.
type DeadLettersSettle struct {
	Topic string `json:"topic"`
	// First is the oldest offset of the queue. Marks below it are deleted.
	First   int64     `json:"first"`
	Settled Stretches `json:"settled"`
}

// Valid reports whether the stretches ascend, do not overlap, and are not empty.
func (s Stretches) Valid() bool {
	end := int64(0)
	for _, r := range s {
		if r.From < end || r.To <= r.From {
			return false
		}
		end = r.To
	}
	return true
}

// Count is the number of dead letters.
func (s Stretches) Count() (n int64) {
	for _, r := range s {
		n += r.To - r.From
	}
	return n
}

// after returns the stretches that end after an offset.
func (s Stretches) after(offset int64) Stretches {
	return s[sort.Search(len(s), func(i int) bool { return s[i].To > offset }):]
}

// At returns the stretch that has an offset.
func (s Stretches) At(offset int64) (Stretch, bool) {
	if s = s.after(offset); len(s) > 0 && s[0].From <= offset {
		return s[0], true
	}
	return Stretch{}, false
}

// Append is append for a stretch that begins at or after the end of s. It may reuse the memory of s.
func (s Stretches) Append(r Stretch) Stretches {
	switch last := len(s) - 1; {
	case r.To <= r.From:
		return s
	case last >= 0 && s[last].To == r.From && s[last].Discarded == r.Discarded:
		s[last].To = r.To
		return s
	}
	return append(s, r)
}

// Within returns the parts between two offsets.
func (s Stretches) Within(from, to int64) (part Stretches) {
	for _, r := range s.after(from) {
		if r.From >= to {
			break
		}
		part = part.Append(Stretch{max(r.From, from), min(r.To, to), r.Discarded})
	}
	return part
}

// Oldest returns the first n dead letters.
func (s Stretches) Oldest(n int64) (part Stretches) {
	for _, r := range s {
		if n <= 0 {
			break
		}
		r.To = r.From + min(n, r.To-r.From)
		part, n = append(part, r), n-(r.To-r.From)
	}
	return part
}

// Without returns the parts that other does not have.
func (s Stretches) Without(other Stretches) (rest Stretches) {
	for _, r := range s {
		for _, o := range other.Within(r.From, r.To) {
			rest, r.From = rest.Append(Stretch{r.From, o.From, r.Discarded}), o.To
		}
		rest = rest.Append(r)
	}
	return rest
}

// With adds the parts of other that s does not have.
func (s Stretches) With(other Stretches) (all Stretches) {
	both := slices.Concat(s, other.Without(s))
	slices.SortFunc(both, func(a, b Stretch) int { return cmp.Compare(a.From, b.From) })
	for _, r := range both {
		all = all.Append(r)
	}
	return all
}

// DeadLetterQueue says what has become of each dead letter of a group.
type DeadLetterQueue struct {
	// First and End are the offsets that the queue has. No dead letter below Next waits.
	First int64 `json:"first"`
	Next  int64 `json:"next"`
	End   int64 `json:"end"`
	// Settled were chosen, and resent or discarded. The others below Next were resent in order.
	Settled Stretches `json:"settled,omitempty"`
}

// Waiting returns the dead letters that were neither resent nor discarded.
func (q DeadLetterQueue) Waiting() Stretches {
	return Stretches{{From: q.Next, To: q.End}}.Without(q.Settled)
}

// Discarded returns the dead letters that were discarded and have not expired.
func (q DeadLetterQueue) Discarded() Stretches {
	return slices.DeleteFunc(q.Settled.Within(q.First, q.End), func(r Stretch) bool { return !r.Discarded })
}
