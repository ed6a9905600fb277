package retention

import (
	"context"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"

	"github.com/hashicorp/go-hclog"
)

func TestAnOrdinaryDeletionLogsNoWarning(t *testing.T) {
	var warnings strings.Builder
	now, deleted := time.Now(), false
	l := newLoop(Config{
		Store:              &fakeStore{ages: hours(100, 90, 80, 1, 0), space: used(10), now: time.Now},
		Now:                func() time.Time { return now },
		Current:            usual([]int{now.Hour()}, true),
		Logger:             hclog.New(&hclog.LoggerOptions{Output: &warnings, Level: hclog.Warn}),
		GiveUpTransactions: func(_ context.Context, _, to int64) (int64, error) { return to, nil },
		Commit: func(context.Context, ...command.Change) error {
			deleted = true
			return nil
		},
	})
	l.round(t.Context())
	if !deleted || warnings.Len() > 0 {
		t.Errorf("segments were deleted: %v, with the warnings %q", deleted, warnings.String())
	}
}

func TestAGivenUpTransactionIsLostOnlyBeforeItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, host := newNode(t, command.Newest, false), netip.MustParseAddrPort("10.0.0.7:4000")
		n.stop()
		ends, done := []int64{0}, make(chan error, 1)
		for range 2 {
			m := record.Message{Topic: []byte(record.CheckMaxTopic), BornHost: host, StoreHost: host}
			n.svc.StoreMessage(&m, func(_ command.Result, err error) { done <- err })
			if err := <-done; err != nil {
				t.Fatal(err)
			}
			n.AwaitDispatch()
			_, end := n.Store.LogRange()
			ends = append(ends, end)
		}
		for expired, want := range [][]command.Loss{
			{{Topic: record.CheckMaxTopic, ByDisk: 2}}, {{Topic: record.CheckMaxTopic, ByDisk: 1}}, nil,
		} {
			if got, err := n.loop.cfg.Unread(0, ends[expired], ends[2]); err != nil || !slices.Equal(got, want) {
				t.Errorf("with %d expired copies, the losses are %+v, %v, want %+v", expired, got, err, want)
			}
		}
	})
}

func TestTheWaitForTheCopiesOfTransactionsBeginsAgainWithEachSegment(t *testing.T) {
	m := newMover(t)
	var copied int64
	m.cfg.GiveUpTransactions = func(context.Context, int64, int64) (int64, error) { return copied, errFailed }
	rounds := func(count int, want int64) {
		t.Helper()
		for range count {
			if got, _ := m.giveUpTransactions(t.Context(), trigger{forSpace, 2}, 0, 0, 2*segment); got != want {
				t.Fatalf("the deletion may go up to %d, want %d", got, want)
			}
		}
	}
	rounds(grace, 0)
	copied = segment
	rounds(1, segment)
	copied = 0
	for range 2 {
		rounds(grace, 0)
		rounds(1, segment)
	}
}

func TestTheOutlookNamesTheCopiesThatADeletionWaitsFor(t *testing.T) {
	for saved, want := range map[int64]string{0: "timers", 2 * segment: "open transactions"} {
		save := func(context.Context, int64) (int64, error) { return saved, errFailed }
		l := newLoop(Config{
			Store:              &fakeStore{ages: hours(100, 90, 1), space: used(80), now: time.Now},
			Holders:            []Holder{{"timers", save}},
			GiveUpTransactions: func(context.Context, int64, int64) (int64, error) { return 0, errFailed },
		})
		l.round(t.Context())
		l.Watch.look()
		if got := l.Watch.Outlook().DeletionWaitsFor; got != "the copies of "+want+" (it has failed)" {
			t.Errorf("the deletion waits for %q, want the copies of %s", got, want)
		}
	}
}
