package tier

import (
	"errors"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

const keepUnread = record.KeepUnreadAttribute + "=true"

func TestEachTopicHasItsOwnRetention(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		for topic, attributes := range map[string]string{"T": record.RetentionAttribute + "=4m", "default": ""} {
			n.topic(topic, 1, attributes)
			n.commit(topic, 0)
			n.send(topic, 0, 100)
		}
		time.Sleep(3 * time.Minute)
		n.wantFrom("T", 0)
		n.wantFrom("default", 100)
		n.wantLost(100, 0)
		n.commit("T", 30)
		n.send("T", 0, 5)
		time.Sleep(2 * time.Minute)
		n.wantFrom("T", 100)
		n.wantLost(170, 0)
	})
}

func TestAFullDiskDeletesNothingBeforeItsTime(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "")
		n.commit("T", 0)
		n.send("T", 0, 300)
		n.usedPercent.Store(88)
		time.Sleep(reserved / 2)
		if n.logMin() < 3*segmentSize {
			t.Errorf("the log begins at %d", n.logMin())
		}
		n.wantFrom("T", 0)
		n.wantLost(0, 0)
		time.Sleep(reserved)
		n.wantFrom("T", 300)
		n.wantLost(300, 0)
	})
}

// Read-Back-First.
func TestASegmentStaysUntilItsObjectsAreConfirmed(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, forADay)
		n.usedPercent.Store(88)
		for i, fault := range []func(bool){n.bucket.damages.Store, n.bucket.away.Store, n.unshared.Store} {
			low := n.logMin()
			fault(true)
			n.send("T", 0, 130)
			time.Sleep(2 * reserved)
			if n.logMin() != low || n.loop.Stalled() == nil {
				t.Fatalf("with fault %d, the log begins at %d", i, n.logMin())
			}
			fault(false)
			time.Sleep(10 * time.Second)
			if n.logMin() == low || n.loop.Stalled() != nil {
				t.Fatalf("after fault %d: %+v", i, n.loop.Stalled())
			}
		}
		n.wantFrom("T", 0)
	})
}

func TestASegmentWithAnotherChecksumStays(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, forADay)
		n.send("T", 0, 100)
		n.change(command.SegmentSum{From: 0, Sum: 1})
		time.Sleep(2 * reserved)
		if n.logMin() != 0 || !errors.Is(n.loop.Stalled().Err, errDamagedLog) {
			t.Errorf("the log begins at %d: %+v", n.logMin(), n.loop.Stalled())
		}
	})
}

func TestUnreadMessagesAndDeadLettersStay(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, keepUnread)
		n.send("T", 0, 100)
		time.Sleep(2 * reserved)
		n.wantFrom("T", 0)
		n.commit("T", 70)
		n.topic("%DLQ%g", 1, "")
		n.send("%DLQ%g", 0, 3)
		time.Sleep(2 * reserved)
		n.wantFrom("T", 70)
		n.wantFrom("%DLQ%g", 0)
		n.wantLost(0, 0)
		late := command.Cut{Version: n.Tables.Cuts()["T"].Version + 1, Firsts: []int64{71}}
		err := n.svc.Commit(t.Context(), command.TopicsCut{Cuts: map[string]command.Cut{"T": late}})
		if !errors.Is(err, metadata.ErrCutOutdated) {
			t.Errorf("a cut that a reset has overtaken: %v", err)
		}
		_, err = n.topics.Purge(t.Context(), "T", false)
		n.must(err)
		n.wantFrom("T", 100)
		n.wantLost(30, 0)
	})
}

func TestApplyRefusesATrimAfterASettingHasChanged(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.topic("T", 1, "")
		n.send("T", 0, 100)
		terms := command.Terms{Expired: true, Reserved: reserved, Settings: n.Tables.ChangedSettings()}
		offload, err := n.offload(t.Context(), 0, terms)
		n.must(err)
		wantRefused := func(offload *command.Offload) {
			t.Helper()
			err := n.svc.Commit(t.Context(), command.LogTrim{MinOffset: segmentSize, Offload: offload})
			if !errors.Is(err, metadata.ErrOffloadOutdated) {
				t.Fatal(err)
			}
		}
		wantRefused(nil)
		for _, attributes := range []string{forADay, keepUnread} {
			n.topic("T", 1, attributes)
			wantRefused(offload)
		}
		n.topic("T", 1, "")
		n.change(n.Tables.SettingChanges("fileReservedTime", "100")...)
		wantRefused(offload)
	})
}

func TestForcedDeletionLeavesAHoleThatIsCountedOnce(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.fillTier(100)
		n.commit("T", 0)
		n.setTiered("false")
		n.send("T", 0, 300)
		n.usedPercent.Store(88)
		time.Sleep(reserved / 2)
		n.setTiered("true")
		time.Sleep(2 * reserved)
		got := n.consume(queueT)
		if len(got) < 150 || len(got) > 250 || got[99] != 99 || got[len(got)-1] != 399 {
			t.Fatalf("the consumer gets %v", got)
		}
		n.wantLost(0, int64(400-len(got)))
		n.topic("T", 1, "")
		time.Sleep(reserved)
		n.wantFrom("T", 400)
		n.wantLost(int64(len(got)), int64(400-len(got)))
	})
}
