package store

import (
	"slices"
	"testing"

	"raftmq/commitlog/mappedfile"
)

func TestHasZerosLooksAtTheLastPageOfEachSegment(t *testing.T) {
	page, one := make([]byte, mappedfile.PageSize), []byte{1}
	for what, c := range map[string]struct {
		segments [][]byte
		want     bool
	}{
		"no bytes":                {nil, false},
		"a page":                  {[][]byte{page}, true},
		"less than a page":        {[][]byte{page[1:], slices.Concat(one, page[1:])}, false},
		"zeros before a record":   {[][]byte{slices.Concat(page, one)}, false},
		"in an earlier segment":   {[][]byte{slices.Concat(one, page), one}, true},
		"in the last one of them": {[][]byte{one, page}, true},
	} {
		if got := (&LogBytes{Bufs: c.segments}).HasZeros(); got != c.want {
			t.Errorf("%s: %t", what, got)
		}
	}
}
