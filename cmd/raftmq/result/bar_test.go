package result

import (
	"bytes"
	"testing"
	"time"
)

func TestBarFollowsTheRecentSpeed(t *testing.T) {
	b, began := &Bar{title: "copying", unit: Number}, time.Unix(1000, 0)
	for _, step := range []struct {
		second, done int64
		want         string
	}{
		{0, 200, "copying [###-------------]  20% 200 of 1000"}, // what was done before does not count as speed
		{10, 300, "copying [####------------]  30% 300 of 1000, 1m10s left"},
		{20, 400, "copying [######----------]  40% 400 of 1000, 1m0s left"},
		{40, 402, "copying [######----------]  40% 402 of 1000, 1h40m left"},
		{41, 0, "copying [----------------]   0% 0 of 1000"},
		{43, 1200, "copying [################] 100% 1000 of 1000, 0s left"},
	} {
		if got := b.line(began.Add(time.Duration(step.second)*time.Second), step.done, 1000); got != step.want {
			t.Errorf("%q, want %q", got, step.want)
		}
	}
}

func TestNoBarWithoutTerminal(t *testing.T) {
	var out bytes.Buffer
	b := NewBar(&out, "copying", Number)
	b.Set(1, 2)
	b.Wait(1, 2)
	if b.Erase(); out.Len() > 0 {
		t.Errorf("%q", out.String())
	}
}
