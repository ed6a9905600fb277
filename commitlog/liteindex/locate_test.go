package liteindex

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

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
