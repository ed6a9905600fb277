package liteindex

import (
	"errors"
	"fmt"
	"slices"
	"testing"
)

func TestAStreamBelongsOnlyToItsParent(t *testing.T) {
	x := New(Config{})
	at := x.t.insert([]byte("T"), []byte("a"), row{id: 1})
	x.t.insert([]byte("U"), []byte("a"), row{id: 2})
	ids := []int64{x.Get("T", 1, 0).ID, x.Get("U", 1, 0).ID, x.Find("U", []byte("a"), 0).ID}
	if !slices.Equal(ids, []int64{1, 0, 2}) {
		t.Errorf("the ids are %v", ids)
	}
	if ids := []int64{x.IDAt(at), x.IDAt(at + 1), x.IDAt(at + 2*chunkRows)}; !slices.Equal(ids, []int64{1, 0, 0}) {
		t.Errorf("a used place and two unused places have the ids %v", ids)
	}
	counts := x.CountsWith(slices.Values([]Name{{"T", "a"}, {"U", "b"}, {"V", "a"}}))
	if fmt.Sprint(counts) != "map[T:1 U:2 V:1]" {
		t.Errorf("the counts are %v", counts)
	}
}

func TestAVisitEndsOnRequestAndFailsAtARebuild(t *testing.T) {
	x := New(Config{})
	for id := range int64(chunkRows + 1) {
		x.t.insert([]byte("T"), fmt.Append(nil, id), row{id: id + 1})
	}
	for continues, want := range map[bool]int{true: chunkRows + 1, false: 1} {
		visited := 0
		err := x.Each("T", 0, func(*Stream) bool {
			visited++
			return continues
		})
		if err != nil || visited != want {
			t.Errorf("visited %d streams, want %d: %v", visited, want, err)
		}
	}
	rebuilt := newTable(0)
	err := x.Each("T", 0, func(*Stream) bool {
		x.t = rebuilt
		return true
	})
	if !errors.Is(err, ErrReplaced) {
		t.Errorf("a visit during a rebuild: %v", err)
	}
}
