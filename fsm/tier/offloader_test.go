package tier

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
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

func TestAnOffloadNeedsTheSameBackupFromBeginningToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistory(t, segmentSize)
		h.store("T", 2, segmentSize/2)
		h.agree()
		for after, want := range map[string]string{"c": "<nil>", "c-2-x": "a new generation", "": errAway.Error()} {
			o, generation := Offloader{Store: h.Store, Tables: h.Tables, Bucket: h.bucket}, "c"
			o.Generation = func(_ context.Context, logEnd int64) (string, error) {
				if generation == "" || logEnd != segmentSize {
					return "", errAway
				}
				return generation, nil
			}
			o.Confirm = func(context.Context, command.TieredSegment) error {
				generation = after
				return nil
			}
			if _, err := o.Offload(t.Context(), 0, command.Terms{}); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("with the generation %q after the upload, the result is %v, want %s", after, err, want)
			}
		}
	})
}

func TestANodeWithoutABucketSaysSo(t *testing.T) {
	h, ctx := sparseHistory(t, 1), t.Context()
	h.store("U", 2, segmentSize/2)
	h.agree()
	v, o := &Verifier{Inspector: NewInspector(nil, h.Tables)}, Offloader{Store: h.Store, Tables: h.Tables}
	errs := map[string]error{"a check": CheckNewest(ctx, nil, h.Tables.Tier()), "a sweep": (*Sweeper)(nil).Resume(ctx)}
	_, errs["an offload"] = o.Offload(ctx, 0, command.Terms{})
	_, errs["a step"] = v.Step(ctx, Cursor{})
	_, errs["a list"] = v.Missing(ctx)
	_, errs["a loss"] = v.AcceptLoss(ctx, nil, true)
	_, errs["a read"] = newLoader(h.Tables, nil, 0, func() int64 { return 0 }).index(ctx, h.Tables.Tier().Segments[0])
	for call, err := range errs {
		if !errors.Is(err, ErrNoBucket) {
			t.Errorf("%s has the result %v", call, err)
		}
	}
	if got, err := o.Offload(ctx, 0, command.Terms{Expired: true}); err != nil || got.Segment != nil {
		t.Errorf("a segment without kept messages has the result %+v, %v", got, err)
	}
}

func TestASegmentWaitsForTheChecksumOfTheVoters(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.store("T", 2, segmentSize/2)
		if _, err := a.offloader(a.bucket).Offload(a.t.Context(), 0, command.Terms{}); !errors.Is(err, ErrNoSum) {
			a.t.Errorf("the result is %v", err)
		}
	})
}

func TestNothingIsUploadedAgainUntilTheVotersCanReadTheIndex(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.store("T", 2, segmentSize/2)
		a.agree()
		o := a.offloader(a.watched)
		for i, want := range []struct {
			err                 error
			puts, confirmations int
		}{{errAway, 2, 1}, {errAway, 0, 1}, {nil, 2, 2}, {nil, 2, 1}} {
			confirmations := 0
			o.Confirm = func(context.Context, command.TieredSegment) error {
				confirmations++
				return want.err
			}
			_, err := o.Offload(a.t.Context(), 0, command.Terms{})
			puts := len(a.watched.puts.take())
			if !errors.Is(err, want.err) || puts != want.puts || confirmations != want.confirmations {
				a.t.Errorf("attempt %d: %v, %d uploads, %d confirmations, want %+v", i, err, puts, confirmations, want)
			}
		}
	})
}

func TestACheckOfAnIndexDecodesItAndHasATimeLimit(t *testing.T) {
	withArchive(t, func(a *archive) {
		object, head := appendFrame(newEncoder(), nil, []byte("raftmq tier index 2\n"))
		row := command.TieredSegment{IndexLength: uint32(head.length), IndexSum: head.sum}
		a.bucket.objects[IndexName(row)] = object
		if err := CheckIndex(a.t.Context(), a.bucket, row); !errors.Is(err, ErrDamaged) {
			a.t.Errorf("an unknown format has the result %v", err)
		}
		a.bucket.hangs.Store(true)
		began := time.Now()
		err := CheckIndex(a.t.Context(), a.bucket, command.TieredSegment{IndexLength: 2 * slowestRate})
		if !errors.Is(err, context.DeadlineExceeded) || time.Since(began) != requestTime+2*time.Second {
			a.t.Errorf("a hanging read ends with %v after %v", err, time.Since(began))
		}
	})
}

func TestAnOffloadWithoutUploadsAlsoEndsWithItsContext(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.store("T", 2, segmentSize/2)
		a.agree()
		ctx, cancel := context.WithCancel(a.t.Context())
		cancel()
		if _, err := a.offloader(nil).Offload(ctx, 0, command.Terms{Expired: true}); !errors.Is(err, context.Canceled) {
			a.t.Errorf("the result is %v", err)
		}
	})
}

func TestAnOffloadLeavesItsSegmentFreeToBeRemoved(t *testing.T) {
	withNode(t, 1<<20, func(t *testing.T, n *node) {
		n.tierSegment("T")
		time.Sleep(aWhile)
		if n.Store.Cleaning() || n.Store.CleanedTo() != segmentSize {
			t.Errorf("files are removed below %d; some remain: %t", n.Store.CleanedTo(), n.Store.Cleaning())
		}
	})
}
