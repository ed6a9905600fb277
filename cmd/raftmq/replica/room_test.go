package replica

import "testing"

func TestRoomOfMajority(t *testing.T) {
	for _, test := range []struct {
		own    int64
		others []int64
		voters int
		want   int64
	}{
		{7, nil, 1, 7},
		{7, []int64{0, 5}, 3, 5},
		{3, []int64{9, 5}, 3, 3},
		{7, []int64{2}, 3, 2},
		{7, []int64{6, 1, 4, 0}, 5, 4},
	} {
		if got := roomOfMajority(test.own, test.others, test.voters); got != test.want {
			t.Errorf("%+v: %d", test, got)
		}
	}
}
