package quota

import "fmt"

// AdmitLiteTopic decides whether a parent topic may get a further lite topic. count returns the number of lite topics
// in each parent, with those that are admitted and not stored yet. It is called only if a quota limits them.
func (s *Service) AdmitLiteTopic(parent string, count func() map[string]int) error {
	a := s.accounts()
	var used map[int]int64
	for _, i := range a.AppendMatching(nil, parent) {
		q := a.All[i]
		if q.MaxLiteTopics == 0 {
			continue
		}
		if used == nil {
			used = a.sumByQuota(count())
		}
		if used[i]+a.of[i].elsewhere.liteTopics.Load() >= q.MaxLiteTopics {
			s.noteRefusal(a.of[i])
			return fmt.Errorf("quota %s %w: its topics may have %d lite topics together (--max-lite-topics)", q.Name,
				ErrFull, q.MaxLiteTopics)
		}
	}
	return nil
}

// sumByQuota adds up the counts of topics, by the index of each quota.
func (a *accounts) sumByQuota(counts map[string]int) map[int]int64 {
	sums := map[int]int64{}
	var matching []int
	for topic, n := range counts {
		matching = a.AppendMatching(matching[:0], topic)
		for _, i := range matching {
			sums[i] += int64(n)
		}
	}
	return sums
}
