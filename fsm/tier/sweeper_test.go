package tier

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"

	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

// expireFirstObject offloads two segments, calls between, and lets the object of topic A in the first segment expire.
func (w *world) expireFirstObject(between func()) (index, data string) {
	w.offload(w.production)
	w.offload(w.production)
	index = IndexName(w.production.tables.Tier().Segments[0])
	between()
	w.cut(w.production, "A", 1)
	return index, w.dataOf[index]["A"]
}

// condemnFirstObject returns when an object has waited for most of the time to keep.
func (w *world) condemnFirstObject() (index, data string) {
	index, data = w.expireFirstObject(func() {})
	for i := 0; i < 3*sweepsPerKeep && w.production.tables.Tier().Sweep.Ledger.Name == ""; i++ {
		w.pass(modelInterval)
	}
	w.pass(modelKeep - 2*modelInterval)
	return index, data
}

func (w *world) wantSweptSoon(name string) {
	w.Helper()
	w.pass(3 * modelKeep)
	if w.bucket.has(name) {
		w.Errorf("%s is not deleted", name)
	}
}

func TestTheSweepSparesARestorePointThatListsLackAgainAndAgain(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		var point string
		_, data := w.expireFirstObject(func() { point = w.backUp(false) })
		for range 4 {
			w.bucket.hidden.Store(point, true)
			w.pass(modelKeep - modelInterval)
			w.bucket.hidden.Clear()
			w.pass(modelInterval)
			w.wantWhole()
		}
		w.bucket.objects.Delete(point)
		w.wantSweptSoon(data)
	})
}

func TestTheSweepDeletesNothingThatAnUnreadableObjectMayNeed(t *testing.T) {
	for _, damaged := range []string{"root", "index", "newest index"} {
		t.Run(damaged, func(t *testing.T) {
			withWorld(t, 0, func(w *world) {
				index, data := w.condemnFirstObject()
				newest := IndexName(w.production.tables.Tier().Segments[1])
				name := map[string]string{"root": w.backUp(false), "index": index, "newest index": newest}[damaged]
				intact, _ := w.bucket.objects.Swap(name, []byte("damaged"))
				w.pass(3 * modelKeep)
				w.wantObjects("the bucket", []string{data})
				w.bucket.objects.Store(name, intact)
				w.wantSweptSoon(data)
				w.wantWhole()
			})
		})
	}
}

func TestTheSweepWaitsAgain(t *testing.T) {
	for name, event := range map[string]func(*world){
		"in another place": func(w *world) {
			w.production.stop()
			w.bucket.name = "moved"
			w.lead(w.production, w.bucket)
		},
		"in a new generation": func(w *world) {
			w.production.stop()
			w.must(w.production.tables.Rename("c-2-recovered"))
			w.lead(w.production, w.bucket)
		},
		"without its ledger": func(w *world) { w.bucket.objects.Delete(w.production.tables.Tier().Sweep.Ledger.Name) },
	} {
		t.Run(name, func(t *testing.T) {
			withWorld(t, 0, func(w *world) {
				_, data := w.condemnFirstObject()
				event(w)
				w.resume()
				w.pass(modelKeep)
				w.wantObjects("the bucket", []string{data})
				w.wantSweptSoon(data)
			})
		})
	}
}

func TestTheSweepCountsTheTimeOfAllLeadersButNoDowntime(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		_, data := w.condemnFirstObject()
		w.production.stop()
		w.pass(day)
		for leader := range 4 {
			w.lead(w.production, w.bucket)
			w.pass(modelInterval + 2*shortestTick)
			if has := w.bucket.has(data); leader == 0 && !has || leader == 3 && has {
				w.Errorf("after leader %d, the object exists: %v", leader, has)
			}
		}
	})
}

// Each sweep lists the whole bucket, which costs money.
func TestSweepsAreAPeriodApart(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		w.offload(w.production)
		w.pass(modelKeep)
		swept := func() int64 { return w.production.tables.Tier().Sweep.SweptMillis }
		w.production.keep = sweepsPerKeep * 3 * longestTick
		w.lead(w.production, w.bucket)
		for ticks, want := range []bool{false, false, true, false} {
			before := swept()
			w.pass(longestTick + modelInterval)
			if got := swept() > before; got != want {
				w.Errorf("after %d thirds of the period, a sweep has happened: %v", ticks+1, got)
			}
		}
	})
}

func TestTheSweepDeletesNothingWithoutItsCommit(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		_, data := w.condemnFirstObject()
		s := w.production
		s.stop()
		onlyClock := func(ctx context.Context, changes ...command.Change) error {
			if changes[0].(command.TierSweep).SweptMillis != s.tables.Tier().Sweep.SweptMillis {
				return errors.New("the leadership has ended during the sweep")
			}
			return s.commit(ctx, changes...)
		}
		s.stop = w.run(s.backup.Run, s.newSweeper(w.bucket, s.backup, onlyClock).Run)
		w.pass(modelKeep)
		w.wantObjects("the bucket", []string{data})
	})
}

func TestTheSweepSparesTheNamesThatARepeatedUploadWrites(t *testing.T) {
	withWorld(t, 0, func(w *world) {
		unfinished := IndexName(*w.upload(w.production, 0).Segment) + objects.Unfinished
		w.must(w.bucket.Put(w.Context(), unfinished, nil))
		w.bucket.deleteTime.Store(int64(modelKeep / 2))
		w.pass(modelKeep + 3*modelInterval)
		w.offload(w.production)
		w.wantSweptSoon(unfinished)
		w.wantWhole()
	})
}

func TestTheSweepDeletesIndexesLast(t *testing.T) {
	row := command.TieredSegment{Generation: "c"}
	want := []string{objectName(row, 1, 0), IndexName(row)}
	if got := (ledger{}).continued(want, 5).foundBy(5); !slices.Equal(got, want) {
		t.Errorf("the order is %v", got)
	}
}

const goldenLedger = "raftmq tier ledger 1\n\x02\x06tier/a\x00\x06tier/b\xac\x02"

func TestTheLedgerKeepsItsFormat(t *testing.T) {
	if got := (ledger{"tier/b": 300, "tier/a": 0}).encode(); string(got) != goldenLedger {
		t.Errorf("the ledger is %q", got)
	}
}

func TestThePermitKeepsItsFormat(t *testing.T) {
	put := metadata.SweepPermit{Generation: "g", Place: "p", Term: 2, Endpoints: "a b"}.Put()
	if put.Key != "sweep" || put.Value != `{"generation":"g","place":"p","term":2,"endpoints":"a b"}` {
		t.Errorf("the permit is %+v", put)
	}
}

func FuzzLedger(f *testing.F) {
	f.Add([]byte(goldenLedger))
	f.Fuzz(func(t *testing.T, plain []byte) {
		l, _ := decodeLedger(plain)
		if again, err := decodeLedger(l.encode()); err != nil || !maps.Equal(l, again) {
			t.Errorf("%v has become %v: %v", l, again, err)
		}
	})
}

// fixedAuthority is a backup whose authority never changes.
type fixedAuthority struct {
	Backup
	authority backup.Authority
}

func (b fixedAuthority) Authority(context.Context) (backup.Authority, error) { return b.authority, nil }

func TestASweepDeletesNothingAfterItsAuthorityHasChanged(t *testing.T) {
	began, name := backup.Authority{Generation: "c", Keep: day}, IndexName(command.TieredSegment{Generation: "c"})
	for _, now := range []backup.Authority{began, {Generation: "c-2-x", Keep: day}, {Generation: "c", Keep: 2 * day}} {
		bucket := &memoryBucket{objects: map[string][]byte{name: nil}}
		w := &sweeping{Sweeper: &Sweeper{Bucket: bucket, Backup: fixedAuthority{authority: now}}, authority: began}
		err := w.delete(t.Context(), []string{name})
		if _, stays := bucket.objects[name]; stays != (now != began) || stays != (err != nil) {
			t.Errorf("with %+v, the result is %v, and the object stays: %t", now, err, stays)
		}
	}
}

func TestThereIsNoSweepWithoutTieredStorage(t *testing.T) {
	w := &sweeping{Sweeper: &Sweeper{Tables: metadata.New(), Backup: fixedAuthority{}}}
	if err := w.round(t.Context()); err != nil {
		t.Errorf("a round has the result %v", err)
	}
	if err := w.Resume(t.Context()); err == nil || !strings.Contains(err.Error(), "tiered storage is off") {
		t.Errorf("resume-sweep has the result %v", err)
	}
}
