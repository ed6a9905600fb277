package liteindex

import (
	"bytes"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog"
	"raftmq/commitlog/record"
)

func TestLocateReturnsNoOtherRecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, name := range []string{"a", "a", "b", "b"} {
			r.send(name)
		}
		note := r.store.PublishedEnd()
		r.note(record.LiteNote{Group: 1, Stream: 1, Offset: 1})
		synctest.Wait()
		for what, position := range map[string]int64{
			"another offset": r.streams["a"].positions[0],
			"another stream": r.streams["b"].positions[1],
			"a note":         note,
		} {
			s := r.Find("T", []byte("a"), 0)
			s.Tail = position
			if found, err := r.Locate(&s, 1, 0, 1); len(found) > 0 || !errors.Is(err, errBroken) {
				t.Errorf("at %s: %v, %v", what, found, err)
			}
		}
	})
}

func TestLocateReportsADamagedLinkAsDamage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for range 3 {
			r.send("a")
		}
		synctest.Wait()
		s := r.Find("T", []byte("a"), 0)
		path := filepath.Join(filepath.Dir(r.store.LiteIndexPath()), "commitlog", fmt.Sprintf("%020d", 0))
		segment, err := os.OpenFile(path, os.O_WRONLY, 0)
		r.check(err)
		defer segment.Close()
		_, err = segment.WriteAt([]byte("X"), s.Tail-1) // The second message ends with its link.
		r.check(err)
		var damage *commitlog.DamageError
		if found, err := r.Locate(&s, 0, 0, 3); len(found) > 0 || !errors.As(err, &damage) {
			t.Errorf("found %v, with the error %v", found, err)
		}
		if offset, err := r.OffsetAt(&s, 1); !errors.As(err, &damage) {
			t.Errorf("the offset is %d, with the error %v", offset, err)
		}
	})
}

func TestLocateFailsIfTheIndexNoLongerHasTheStream(t *testing.T) {
	x := New(Config{})
	x.t.insert([]byte("T"), []byte("a"), row{id: 1, next: BlockSize})
	for what, id := range map[string]int64{"is being rebuilt": 1, "has ended": 2} {
		if found, err := x.Locate(&Stream{ID: id, Next: BlockSize + 1}, 0, 0, 1); !errors.Is(err, errChanged) {
			t.Errorf("a stream that %s: %v, %v", what, found, err)
		}
	}
}

func TestLocateReadsOnlyTheBlocksOfItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for name, next := range map[string]int{"whole": 3 * BlockSize, "begun": 3*BlockSize + 4} {
			positions := r.sendMany(name, next)
			s := r.Find("T", []byte(name), 0)
			for _, first := range []int{0, 1, 31, 32, 33, 64, next - 1} {
				for _, from := range []int{0, 31, 32, 70, next - 1} {
					for _, limit := range []int{1, 32, 40} {
						start := max(first, from)
						end := min(start+limit, next)
						blocksEnd := min((end+BlockSize-1)/BlockSize*BlockSize, next)
						r.reads.Store(0)
						found, err := r.Locate(&s, int64(from), positions[first], limit)
						r.check(err)
						what := fmt.Sprintf("%d of %s from %d on, with the first at %d", limit, name, from, first)
						wantEqual(t, what, positionsOf(found), positions[start:end])
						wantEqual(t, "the reads for "+what, r.reads.Load(), blocksEnd-start)
					}
				}
			}
		}
	})
}

func positionsOf(found []Location) (positions []int64) {
	for _, at := range found {
		positions = append(positions, at.Position)
	}
	return positions
}

func TestTheLastBlockCanBeReadAfterItsStreamHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		positions := r.sendMany("a", 2*BlockSize)
		s := r.Find("T", []byte("a"), 0)
		r.note(record.LiteNote{Group: record.LiteEnded, Stream: s.ID})
		synctest.Wait()
		found, err := r.Locate(&s, BlockSize, positions[40], 2)
		r.check(err)
		wantEqual(t, "the positions", positionsOf(found), positions[40:42])
	})
}

func TestOnlyAReadThatReachesTheFloorMakesTheFirstOffsetExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		positions := r.sendMany("a", 100)
		r.purged.Store(positions[40])
		time.Sleep(1500 * time.Millisecond)
		var s Stream
		begins := func(what string, offset, position int64) {
			t.Helper()
			s = r.Find("T", []byte("a"), 0)
			wantEqual(t, "the beginning "+what, []int64{s.First, s.FirstPosition}, []int64{offset, position})
		}
		begins("by the marks", 32, positions[31])
		_, err := r.Locate(&s, 41, positions[40], 1)
		r.check(err)
		begins("after a read behind the first message", 32, positions[31])
		found, err := r.Locate(&s, s.First, positions[40], 40)
		r.check(err)
		wantEqual(t, "the positions", positionsOf(found), positions[40:80])
		begins("after a read of the first message", 40, positions[40])

		r.unreadable.Store(true)
		offset, err := r.OffsetAt(&s, positions[40])
		wantEqual(t, "the offset at the floor, which needs no read", []any{offset, err}, []any{40, nil})
	})
}

// A read has no lock, so a rebuild or another read may come between its start and its end.
func TestALateReadDoesNotSpoilTheFirstOffset(t *testing.T) {
	x := New(Config{})
	addStream(x.t, 1, 10)
	for _, c := range []struct {
		at   Location
		want string
	}{
		{Location{Offset: 10, Position: 1000}, "[0 0]"},
		{Location{Offset: 0, Position: 50}, "[0 50]"},
		{Location{Offset: 5, Position: 500}, "[5 500]"},
		{Location{Offset: 4, Position: 600}, "[5 500]"},
		{Location{Offset: 5, Position: 400}, "[5 500]"},
		{Location{Offset: 6, Position: 500}, "[5 500]"},
	} {
		x.noteFirst(1, c.at)
		s := x.Get("T", 1, 0)
		wantEqual(t, fmt.Sprintf("the beginning after %+v", c.at), []int64{s.First, s.FirstPosition}, c.want)
	}
}

func TestLocateDoesNotTakeTheCopyOfARecordInABody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		original := message("a", record.LiteLink{Stream: 1}, r.store.NextPosition)
		r.append(original)
		host := netip.MustParseAddrPort("127.0.0.1:1")
		m := record.Message{Topic: []byte("T"), Body: original, BornHost: host, StoreHost: host}
		carrier := record.Append(nil, &m)
		position := r.store.PublishedEnd() + int64(bytes.Index(carrier, original))
		r.append(carrier)
		synctest.Wait()
		s := r.Find("T", []byte("a"), 0)
		s.Tail = position
		if found, err := r.Locate(&s, 0, 0, 1); len(found) > 0 || !errors.Is(err, errBroken) {
			t.Errorf("found %v, with the error %v", found, err)
		}
	})
}
