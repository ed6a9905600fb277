package failover

import (
	"testing"
	"time"

	"raftmq/transport/remoting"
)

func TestWaitingRetryInTimeSpans(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	withoutOffset := now.UnixMilli() + 1
	for _, c := range []struct {
		name         string
		first, delay int64
		want         bool
	}{
		{"an empty queue without an offset", -1, withoutOffset, false},
		{"a new retry without an offset", ago(time.Second), withoutOffset, false},
		{"an old retry without an offset", ago(time.Minute), withoutOffset, true},
		{"an old retry that was consumed", ago(time.Hour), 0, false},
		{"a new retry after an old retry", ago(time.Hour), 1000, false},
		{"an old retry after an older retry", ago(time.Hour), 60_000, true},
	} {
		spans := remoting.TimeSpans{Queues: []remoting.QueueTimeSpan{
			{MinTimeStamp: -1},
			{MinTimeStamp: c.first, DelayTime: c.delay},
		}}
		if got := hasWaitingRetry(spans, now); got != c.want {
			t.Errorf("%s counts as waiting: %v, want %v", c.name, got, c.want)
		}
	}
}
