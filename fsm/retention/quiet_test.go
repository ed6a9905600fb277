package retention

import (
	"errors"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

func TestAFullQuotaOpensOnAQuietCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, false)
		n.change(command.QuotasChange{Set: []command.Quota{{Name: "T", MaxStored: 1500}}})
		n.send()
		n.hasAfter(kept-2*time.Second, 1)
		if err := n.trySend(); !errors.Is(err, messaging.ErrQuota) {
			t.Fatalf("a send beyond the quota has the result %v", err)
		}
		if !n.Store.Hot(0) {
			t.Error("the closing of its segment has made the message too old for a new consumer group")
		}
		n.hasAfter(3*time.Second, 0)
		time.Sleep(3 * kept)
		if _, end := n.Store.LogRange(); n.Store.Stats().FileMin != segment || end/segment != 1 {
			t.Errorf("the files reach from %d to %d, want only the second segment", n.Store.Stats().FileMin, end)
		}
		n.send()
	})
}

func TestATrickleOfMessagesExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 4 * time.Second
		n := newNode(t, command.Newest, false)
		for sent := range time.Duration(40) {
			span := n.svc.Span("T", 0)
			oldest := time.Duration(span.End-span.First) * pause
			if oldest < min(sent*pause, kept-pause) || oldest > kept+kept/closings {
				t.Fatalf("after %d messages the oldest is %v old", sent, oldest)
			}
			n.send()
			time.Sleep(pause)
		}
	})
}

func TestTheLastSegmentGoesOnlyFromItsFeatureLevelOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.LevelSegmentClose-1, false)
		n.send()
		n.hasAfter(2*kept, 1)
		if p, err := n.loop.Preview(n.limits); err != nil || p.Bytes != 0 {
			t.Errorf("the preview before the upgrade is %+v, %v", p, err)
		}
		n.change(command.Raise{Level: command.LevelSegmentClose})
		if p, err := n.loop.Preview(n.limits); err != nil || p.Bytes != p.LogBytes {
			t.Errorf("the preview after the upgrade is %+v, %v", p, err)
		}
		n.hasAfter(3*time.Second, 0)
	})
}

func TestAnotherProgramsFilesDoNotEmptyAQuietLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, false)
		n.usedPercent.Store(88)
		for sent := range int64(kept/time.Second) - 2 {
			n.send()
			n.hasAfter(time.Second, sent+1)
		}
		if _, end := n.Store.LogRange(); end < 3*segment {
			t.Fatalf("the log ends at %d, so its segments were not closed by age", end)
		}
		if p, err := n.loop.Preview(n.limits); err != nil || p.Bytes != 0 {
			t.Errorf("the preview is %+v, %v", p, err)
		}
		n.hasAfter(2*kept, 0)
	})
}

func TestForcedDeletionSparesOneSegmentOfMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, false)
		for end := int64(0); end <= 3*segment; _, end = n.Store.LogRange() {
			n.send()
		}
		n.usedPercent.Store(88)
		time.Sleep(kept / 2)
		if low, _ := n.Store.LogRange(); low != 2*segment {
			t.Errorf("the log begins at %d, want the start of the newest full segment", low)
		}
	})
}

func TestWaitingTimersDoNotPushOtherMessagesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, false)
		due := strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10)
		properties := record.AppendProperty(nil, record.PropertyTimerDeliverMillis, due)
		for range 25 {
			if err := n.trySendWith(segment/10, properties); err != nil {
				t.Fatal(err)
			}
		}
		n.usedPercent.Store(88)
		for sent := range int64(30) {
			n.send()
			n.hasAfter(time.Second, sent+1)
		}
	})
}
