package liteindex

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"runtime"
	"slices"
	"testing"

	"raftmq/commitlog/record"
)

func sealed(b []byte) []byte {
	return binary.BigEndian.AppendUint32(slices.Clone(b), crc32.Checksum(b, castagnoli))
}

func encodeAll(h head, t *table) []byte {
	b := h.encode()
	for _, c := range t.chunks[1:] {
		b = append(b, c.encode()...)
	}
	return b
}

func sample() []byte {
	t := newTable(0)
	for offset := range int64(70) {
		link := record.LiteLink{Stream: 7, Offset: offset, Previous: max(offset-1, 0) * 200}
		_, _ = t.addMessage(message("a", link, func(int) int64 { return offset * 200 }), link, []byte("a"))
	}
	t.addNote(record.LiteNote{Group: 2, Stream: 7, Offset: 40})
	return encodeAll(head{1, 2, 13800, 14000, 5}, t)
}

func TestGoldenCheckpoint(t *testing.T) {
	const golden = "524d514c495445010102e86bb06d05015401020101610746e86be807000002b8308032284c2d4096"
	b := sealed(sample())
	if got := hex.EncodeToString(b); got != golden {
		t.Errorf("the format is %q", got)
	}
	h, decoded, err := decodeCheckpoint(b)
	if err != nil || !slices.Equal(encodeAll(h, decoded), sample()) {
		t.Errorf("the checkpoint has changed by decoding: %v", err)
	}
	for i := range b {
		b[i] ^= 1
		if _, _, err := decodeCheckpoint(b); err == nil {
			t.Errorf("damage at byte %d is accepted", i)
		}
		b[i] ^= 1
	}
}

func FuzzCheckpoint(f *testing.F) {
	f.Add(sample())
	f.Fuzz(func(t *testing.T, b []byte) {
		_, decoded, err := decodeCheckpoint(sealed(b))
		if err != nil {
			return
		}
		for _, at := range decoded.byID {
			decoded.remove(at)
		}
		if len(decoded.parents) > 0 {
			t.Error("a row is not listed by its id")
		}
	})
}

func TestNamesWithEqualHashesStayApart(t *testing.T) {
	x, seen := newTable(0), map[uint32][]byte{}
	var pair [2][]byte
	for i := 0; pair[0] == nil; i++ {
		name := fmt.Append(nil, i)
		pair = [2][]byte{seen[x.hash(name)], name}
		seen[x.hash(name)] = name
	}
	for leaving := range pair {
		slots := []Place{x.insert([]byte("T"), pair[0], row{id: 1}), x.insert([]byte("T"), pair[1], row{id: 2})}
		x.remove(slots[leaving])
		if p := x.parents["T"]; x.find(p, pair[leaving]) != nowhere || x.find(p, pair[1-leaving]) != slots[1-leaving] {
			t.Errorf("removing %s has confused %s", pair[leaving], pair)
		}
		x.remove(slots[1-leaving])
	}
}

// BenchmarkMillionNames loads a checkpoint with names of 36 characters and one consumer group.
func BenchmarkMillionNames(b *testing.B) {
	t := newTable(0)
	for id := int64(1); id <= 1_000_000; id++ {
		at := t.insert([]byte("T"), fmt.Appendf(nil, "%036d", id), row{id: id, firstPosition: id << 10})
		t.chunk(at).extend(at.row(), 0, id<<10, 1<<41)
		t.addNote(record.LiteNote{Group: 1, Stream: id, Offset: 1})
	}
	var memory runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&memory)
	checkpoint := sealed(encodeAll(head{}, t))
	for b.Loop() {
		if _, _, err := decodeCheckpoint(checkpoint); err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(memory.HeapAlloc)/1e6, "heap-MB")
	b.ReportMetric(float64(len(checkpoint))/1e6, "file-MB")
}

func TestACheckpointWithImpossibleContentIsRefused(t *testing.T) {
	stream := func(name string, id, first, next int64, marks ...int64) []byte {
		b := record.AppendNumbers(record.AppendText(nil, name), id, next, 0, 0, first, 0, int64(len(marks)))
		return record.AppendNumbers(b, marks...)
	}
	checkpoint := func(rows ...[]byte) []byte {
		b := record.AppendNumbers(record.AppendText(head{}.encode(), "T"), 0, int64(len(rows)))
		return append(b, slices.Concat(rows...)...)
	}
	sound := checkpoint(stream("a", 1, 0, 1), stream("b", 2, 0, BlockSize, 5))
	if _, _, err := decodeCheckpoint(sealed(sound)); err != nil {
		t.Fatal(err)
	}
	for what, b := range map[string][]byte{
		"a bad name":              checkpoint(stream("a b", 1, 0, 1)),
		"no id":                   checkpoint(stream("a", 0, 0, 1)),
		"no message":              checkpoint(stream("a", 1, 1, 1)),
		"too many marks":          checkpoint(stream("a", 1, 0, BlockSize-1, 5)),
		"a repeated id":           checkpoint(stream("a", 1, 0, 1), stream("b", 1, 0, 1)),
		"a missing byte":          sound[:len(sound)-1],
		"a record behind its end": head{last: 2, to: 1}.encode(),
		"a later version":         append([]byte("RMQLITE\x02"), sound[len(magic):]...),
	} {
		if _, _, err := decodeCheckpoint(sealed(b)); !errors.Is(err, errMalformed) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

func TestACheckpointHasOnlyTheRowsAndMarksThatExist(t *testing.T) {
	x := newTable(0)
	x.remove(addNames(x, "T", 1, 3)[1])
	_, decoded, err := decodeCheckpoint(sealed(encodeAll(head{}, x)))
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "the ids", idsOf(decoded, "T", 1, 3), "[1 0 3]")
	wantEqual(t, "lists of marks", len(decoded.chunks[1].marks), 0)
}
