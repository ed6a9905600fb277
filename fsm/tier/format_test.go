package tier

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// goldenIndex is version 1 before compression. Buckets keep it for years.
const goldenIndex = "raftmq tier index 1\n" +
	"\x01\xac\x02\x07" + // one data object
	"\x02" + // two queues
	"\x01T\x00\x0c\x64\x01" + "\x05\x00\x01\x02\x03\x60\x0a\x02\x09\x08" + // T/0 with one block
	"\x00\x01\x04\x20\x00" + // T/1 without blocks
	"\x01\x40\x00\x10\x11" // one page

// goldenPage has records at 64 and 264, in the blocks 5 and 6.
const goldenPage = "\x00\x05\xc8\x01\x06"

func TestTheFormatStays(t *testing.T) {
	want := &index{
		segment: command.TieredSegment{From: 4096, Generation: "c1", IndexSum: 0xab},
		objects: []dataObject{{300, 7}},
		queues: []indexedQueue{
			{queueName{"T", 0}, 12, 100, []blockRef{{5, 0, extent{1, 2, 3}, 96, 10, 2, 9, 8}}},
			{queueName{"T", 1}, 4, 32, []blockRef{}},
		},
		pages: []page{{64, extent{0, 16, 17}}},
	}
	got, err := decodeIndex(want.segment, []byte(goldenIndex))
	if err != nil || !reflect.DeepEqual(got, want) || string(want.encode()) != goldenIndex {
		t.Errorf("%+v, %v, %q", got, err, want.encode())
	}
	const names = "tier/c1_00000000000000004096_0_000000ab tier/c1_00000000000000004096_1_00000007"
	if got := IndexName(want.segment) + " " + want.objectName(0); got != names {
		t.Error(got)
	}
	for position, result := range map[int64]string{64: "5 true <nil>", 65: "0 false <nil>", 264: "6 true <nil>"} {
		if got := fmt.Sprint(want.pages[0].blockID([]byte(goldenPage), position)); got != result {
			t.Errorf("position %d: %s", position, got)
		}
	}
}

func FuzzIndex(f *testing.F) {
	f.Add([]byte(goldenIndex))
	f.Fuzz(func(t *testing.T, plain []byte) {
		x, err := decodeIndex(command.TieredSegment{}, plain)
		if err != nil {
			return
		}
		if again, err := decodeIndex(x.segment, x.encode()); err != nil || !reflect.DeepEqual(again, x) {
			t.Errorf("%+v becomes %+v, %v", x, again, err)
		}
		_, _ = x.placeByID(5) // It must not panic.
	})
}

func FuzzPage(f *testing.F) {
	f.Add([]byte(goldenPage), int64(200))
	f.Fuzz(func(t *testing.T, plain []byte, position int64) {
		if id, found, err := (page{}).blockID(plain, position); found && (err != nil || id < 0) {
			t.Errorf("block %d, %v", id, err)
		}
	})
}

func FuzzBlock(f *testing.F) {
	f.Add(soleRecord(0))
	f.Fuzz(func(t *testing.T, plain []byte) {
		b, err := decodeBlock(place{queue: queueT, blockRef: blockRef{count: 1}}, plain)
		if err == nil && string(b.records[0]) != string(plain) {
			t.Errorf("the block has %q", b.records)
		}
	})
}

func TestAMalformedIndexIsDamaged(t *testing.T) {
	malformed := []string{
		goldenIndex + "\x00",
		strings.TrimPrefix(goldenIndex, indexFormat),
		strings.Replace(goldenIndex, "\x05\x00", "\x05\x01", 1), // The block is in a second data object.
	}
	for length := range len(goldenIndex) {
		malformed = append(malformed, goldenIndex[:length])
	}
	for _, plain := range malformed {
		if _, err := decodeIndex(command.TieredSegment{}, []byte(plain)); !errors.Is(err, ErrDamaged) {
			t.Errorf("%q has the result %v", plain, err)
		}
	}
	if _, found, err := (page{}).blockID([]byte(goldenPage[:4]), 200); found || !errors.Is(err, ErrDamaged) {
		t.Errorf("a cut page has the result %t, %v", found, err)
	}
}

func TestABlockMustHaveExactlyTheRecordsOfItsIndex(t *testing.T) {
	for _, c := range []struct {
		queue   queueName
		offsets []int64
		want    error
	}{
		{queueT, []int64{4, 5}, nil},
		{queueT, []int64{4}, ErrDamaged},
		{queueT, []int64{4, 5, 6}, ErrDamaged},
		{queueT, []int64{4, 6}, ErrDamaged},
		{queueT, []int64{3, 4}, ErrDamaged},
		{queueName{"T", 1}, []int64{4, 5}, ErrDamaged},
		{queueName{"U", 0}, []int64{4, 5}, ErrDamaged},
	} {
		var plain []byte
		for _, offset := range c.offsets {
			plain = append(plain, soleRecord(offset)...)
		}
		_, err := decodeBlock(place{queue: c.queue, blockRef: blockRef{first: 4, count: 2}}, plain)
		if !errors.Is(err, c.want) {
			t.Errorf("the offsets %v in a block of %v have the result %v, want %v", c.offsets, c.queue, err, c.want)
		}
	}
}

func TestAFrameMustHaveItsLengthAndItsChecksum(t *testing.T) {
	object, e := appendFrame(newEncoder(), []byte("before"), []byte("plain"))
	packed := object[e.at:]
	for described, want := range map[extent]error{
		e:                           nil,
		{e.at, e.length + 1, e.sum}: ErrDamaged,
		{e.at, e.length, e.sum + 1}: ErrDamaged,
	} {
		if _, err := described.unpack(packed); !errors.Is(err, want) {
			t.Errorf("as %+v, the frame %+v has the result %v, want %v", described, e, err, want)
		}
	}
	if !e.intactIn(object) || e.intactIn(object[:len(object)-1]) {
		t.Error("the frame must be intact in the whole object, and not in a cut object")
	}
}

func TestABlockTakesNoMoreMemoryThanItsRecordsNeed(t *testing.T) {
	m := record.Message{Topic: []byte("T"), Body: make([]byte, 1000), BornHost: anyHost, StoreHost: anyHost}
	b, err := decodeBlock(place{queue: queueT, blockRef: blockRef{count: 1}}, record.Append(nil, &m))
	if err != nil || cap(b.records) != 1 {
		t.Errorf("the result is %v, with room for %d records", err, cap(b.records))
	}
}
