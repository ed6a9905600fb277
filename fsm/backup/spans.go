package backup

import (
	"cmp"
	"slices"
	"sort"
)

// span is the range [From, To) of the log.
type span struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

func (f File) span() span { return span{f.Offset, f.end()} }

func (p Point) span() span { return span{p.LogMin, p.LogEnd} }

// spans is a set of log bytes. Its ranges are sorted, are not empty, and do not touch each other.
type spans []span

// union returns the bytes that are in any of the ranges.
func union(lists ...[]span) (set spans) {
	all := slices.Concat(lists...)
	slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range all {
		if last := len(set) - 1; last >= 0 && s.From <= set[last].To {
			set[last].To = max(set[last].To, s.To)
		} else if s.From < s.To {
			set = append(set, s)
		}
	}
	return set
}

// spansOf returns the bytes of some restore points or pieces.
func spansOf[T interface{ span() span }](items []T) spans {
	list := make([]span, len(items))
	for i, item := range items {
		list[i] = item.span()
	}
	return union(list)
}

// after returns the ranges that end after an offset.
func (set spans) after(offset int64) spans {
	return set[sort.Search(len(set), func(i int) bool { return set[i].To > offset }):]
}

func (set spans) overlaps(s span) bool {
	rest := set.after(s.From)
	return len(rest) > 0 && rest[0].From < s.To
}

func (set spans) covers(s span) bool { return len(spans{s}.without(set)) == 0 }

func (set spans) without(other spans) (rest spans) {
	for _, s := range set {
		for _, cut := range other.after(s.From) {
			if cut.From >= s.To {
				break
			}
			if cut.From > s.From {
				rest = append(rest, span{s.From, cut.From})
			}
			s.From = cut.To
		}
		if s.From < s.To {
			rest = append(rest, s)
		}
	}
	return rest
}

// below returns the bytes before an offset.
func (set spans) below(offset int64) (lower spans) {
	for _, s := range set {
		if s.From < offset {
			lower = append(lower, span{s.From, min(s.To, offset)})
		}
	}
	return lower
}

func (set spans) bytes() (total int64) {
	for _, s := range set {
		total += s.To - s.From
	}
	return total
}
