package failover

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/transport/leader"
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

func TestAnotherBrokerGroupIsAskedForItsRetriesInTheBackground(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var asked atomic.Int64
		responses := make(chan *remoting.Command, 1)
		invoke := func(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
			asked.Add(1)
			if cmd.GetString("group") != "g" || cmd.GetString("topic") != "%RETRY%g" {
				t.Errorf("the request is %+v", cmd)
			}
			select {
			case resp := <-responses:
				return resp, nil
			case <-ctx.Done():
				return nil, ctx.Err()
			}
		}
		follower := messagingtest.Open(t, messagingtest.Settings(), store.Config{})
		follower.Follow(1, "n2")
		way := leader.New(leader.Config{Raft: follower, Invoke: invoke})
		defer way.Stop()
		m := newMeasures(t, Config{LeaderOf: func(string) *leader.Router { return way }})
		query := func(want bool, requests int) {
			t.Helper()
			got := m.retriesWait("g", []string{ownGroup, "z"})
			synctest.Wait()
			if got != want || asked.Load() != int64(requests) {
				t.Fatalf("retries wait: %t after %d requests, want %t after %d", got, asked.Load(), want, requests)
			}
		}
		previous := false
		for i, c := range []struct {
			code    int32
			age     time.Duration
			waiting bool
		}{
			{remoting.ResponseSuccess, RebalanceTime, false},
			{remoting.ResponseSuccess, RebalanceTime + time.Millisecond, true},
			{remoting.ResponseSystemError, time.Hour, false},
		} {
			query(previous, i+1)
			query(previous, i+1)
			spans := remoting.TimeSpans{Queues: []remoting.QueueTimeSpan{{DelayTime: c.age.Milliseconds()}}}
			body, err := json.Marshal(spans)
			if err != nil {
				t.Fatal(err)
			}
			responses <- &remoting.Command{Code: c.code, Body: body}
			time.Sleep(retryCheckTime - time.Nanosecond)
			query(c.waiting, i+1)
			time.Sleep(time.Nanosecond)
			previous = c.waiting
		}
	})
}
