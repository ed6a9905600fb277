package ledger

import "testing"

func TestTotals(t *testing.T) {
	for name, test := range map[string]struct {
		deliveries []int // after three acknowledged sends, and before the fourth is acknowledged
		want       Totals
		disorder   bool
	}{
		"before the acknowledgement": {[]int{0, 1, 2, 3}, Totals{Consumed: 4}, false},
		"a batch again":              {[]int{0, 1, 0, 1}, Totals{Consumed: 2, Repeated: 2, Waiting: 2}, false},
		"a gap":                      {[]int{0, 2}, Totals{Consumed: 2, Skipped: 1, Waiting: 1}, false},
		"swapped":                    {[]int{1, 0}, Totals{Consumed: 1, Skipped: 1, Waiting: 2}, true},
		"never sent":                 {[]int{4}, Totals{Waiting: 4}, true},
	} {
		l := New(2)
		for range 3 {
			l.Acknowledge(1)
		}
		for _, number := range test.deliveries {
			l.Consume(Message{1, number})
		}
		l.Acknowledge(1)
		got := l.Totals()
		test.want.Sent, test.want.Disorder = 4, got.Disorder
		if got != test.want || (got.Disorder != nil) != test.disorder {
			t.Errorf("%s: got %+v, want %+v and disorder %v", name, got, test.want, test.disorder)
		}
	}
}
