package liteindex

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"raftmq/commitlog/record"
)

// nameOf returns the name of the stream with an id. All names have 7 bytes.
func nameOf(id int64) []byte { return fmt.Appendf(nil, "n%06d", id) }

// addNames adds streams with consecutive ids and one message each.
func addNames(x *table, topic string, firstID int64, count int) (places []Place) {
	for id := firstID; len(places) < count; id++ {
		places = append(places, x.insert([]byte(topic), nameOf(id), row{id: id, next: 1}))
	}
	return places
}

// addStream adds a stream to the topic T. Each position is a hundred times its offset.
func addStream(x *table, id, messages int64) Place {
	at := x.insert([]byte("T"), nameOf(id), row{id: id})
	for offset := range messages {
		x.chunk(at).extend(at.row(), offset, 100*offset, 0)
	}
	return at
}

// idsOf returns what the table finds under the names of consecutive ids.
func idsOf(x *table, topic string, firstID int64, count int) (ids []int64) {
	for id := firstID; len(ids) < count; id++ {
		ids = append(ids, x.stream(x.find(x.parents[topic], nameOf(id)), 0).ID)
	}
	return ids
}

func TestANewStreamGetsAFreePlaceAndInheritsNothing(t *testing.T) {
	x := newTable(0)
	ended := addStream(x, 1, 70)
	x.addNote(record.LiteNote{Group: 1, Stream: 1, Offset: 5})
	withoutOffset := addNames(x, "T", 2, chunkRows+1)[0]
	for i, free := range []Place{ended, withoutOffset} {
		x.remove(free)
		at := addNames(x, "T", int64(5000+i), 1)[0]
		wantEqual(t, "the place", at, free)
		wantEqual(t, "the offset and the marks", []any{x.stream(at, 1).Offset, x.chunk(at).marks[at.row()]}, "[0 []]")
	}
	wantEqual(t, "streams by id and by parent", []int{len(x.byID), x.parents["T"].streams}, []int{1026, 1026})
	wantEqual(t, "chunks", len(x.parents["T"].chunks), 2)
}

func TestEmptyChunksAndParentsAreFreed(t *testing.T) {
	x := newTable(0)
	places := addNames(x, "T", 1, chunkRows+1)
	for _, at := range places[:chunkRows] {
		x.remove(at)
	}
	wantEqual(t, "chunks and hashes", []int{len(x.parents["T"].chunks), len(x.parents["T"].byName)}, "[1 1]")
	wantEqual(t, "the place of another parent's stream", addNames(x, "U", 5000, 1), places[:1])
	x.remove(places[chunkRows])
	wantEqual(t, "parents", slices.Collect(maps.Keys(x.parents)), "[U]")
}

func TestNamesAreCompactedWhenMoreThanHalfOfTheirBytesAreUnused(t *testing.T) {
	for ended, wantNames := range map[int]int{5: 11, 6: 5} {
		x := newTable(0)
		places := addNames(x, "T", 1, 10)
		for _, at := range places[:ended] {
			x.remove(at)
		}
		c := x.chunk(addNames(x, "T", 11, 1)[0])
		wantEqual(t, fmt.Sprint("bytes after the end of ", ended), len(c.names), 8*wantNames)
		wantEqual(t, "the ids", idsOf(x, "T", 7, 5), "[7 8 9 10 11]")
		x.remove(places[9])
		c.compactNames()
		wantEqual(t, "reserved and unused bytes", []int{cap(c.names), c.unused}, []int{8 * (10 - ended), 0})
	}
}

func TestAConsumerGroupAtTheBeginningTakesNoMemory(t *testing.T) {
	x := newTable(0)
	c := x.chunk(addNames(x, "T", 1, 1)[0])
	x.addNote(record.LiteNote{Group: 1, Stream: 1, Offset: 0})
	wantEqual(t, "lists of offsets", len(c.offsets), 0)
}

func TestTheLastOfThreeNamesWithEqualHashesCanEnd(t *testing.T) {
	x := newTable(0)
	at := addNames(x, "T", 1, 3)
	// Three equal hashes would take too long to find.
	x.parents["T"].byName[x.hash(nameOf(3))] = at[0]
	x.row(at[0]).sameHash, x.row(at[1]).sameHash = at[1], at[2]
	x.remove(at[2])
	wantEqual(t, "the list", []Place{x.row(at[0]).sameHash, x.row(at[1]).sameHash}, []Place{at[1], nowhere})
}

func TestAnUnknownStreamMustBeginOrContinueWhatIsGone(t *testing.T) {
	for what, c := range map[string]struct {
		name string
		link record.LiteLink
		want string // the id and the first offset of the name, and the number of streams
	}{
		"a beginning":            {"a", record.LiteLink{Stream: 2}, "[2 0 2]"},
		"a name's second life":   {"n000001", record.LiteLink{Stream: 2}, "[2 0 1]"},
		"a link below the floor": {"a", record.LiteLink{Stream: 2, Offset: 7, Previous: 499}, "[2 7 2]"},
		"a link to the floor":    {"a", record.LiteLink{Stream: 2, Offset: 7, Previous: 500}, "[0 0 1]"},
		"the id of another name": {"a", record.LiteLink{Stream: 1}, "[0 0 1]"},
	} {
		x := newTable(0)
		other := x.chunk(addStream(x, 1, 10))
		x.prune(other, 500)
		x.prune(other, 100) // Another parent has a lower floor.
		_, err := x.addMessage(message(c.name, c.link, func(int) int64 { return 1000 }), c.link, []byte(c.name))
		s := x.stream(x.find(x.parents["T"], []byte(c.name)), 0)
		wantEqual(t, what, []int64{s.ID, s.First, int64(len(x.byID))}, c.want)
		wantEqual(t, what+" is refused", errors.Is(err, errBroken), s.ID == 0)
	}
}

func TestPruningKeepsWhatIsNotBelowTheFloor(t *testing.T) {
	for floor, want := range map[int64]string{ // The id, the first offset, its least position, and the marks.
		3100: "[1 0 0 map[1:[3100 6300]]]",
		3101: "[1 32 3100 map[1:[6300]]]",
		6301: "[1 64 6300 map[]]",
		6900: "[1 64 6300 map[]]",
		6901: "[0 0 0 map[]]",
	} {
		x := newTable(0)
		ended := addStream(x, 2, 1)
		c := x.chunk(addStream(x, 1, 70))
		x.remove(ended)
		x.prune(c, floor)
		s := x.stream(x.byID[keyOf(1)], 0)
		wantEqual(t, fmt.Sprint("at the floor ", floor), []any{s.ID, s.First, s.FirstPosition, c.marks}, want)
	}
}
