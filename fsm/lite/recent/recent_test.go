package recent

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/scripts/testkit"
)

var reader = inflight.Subscription{Topic: "T", Group: "g"}

// index is what an index knows that has read the log up to a position.
type index struct {
	to      int64
	tails   map[string]Tail
	offsets map[int64]int64
}

// modelLog checks each link against the records before it, and keeps the index after each record.
type modelLog struct {
	command.Log
	low, lastStream int64
	indexes         []index
	broken          error
}

func newLog() *modelLog {
	return &modelLog{indexes: []index{{tails: map[string]Tail{}, offsets: map[int64]int64{}}}}
}

func (l *modelLog) newest() index { return l.indexes[len(l.indexes)-1] }

func (l *modelLog) Range() (low, end int64) { return l.low, l.newest().to }

func (l *modelLog) AppendTogether(records []byte, n int, complete func(int64)) (command.Result, error) {
	complete(l.newest().to)
	return l.Append(records, n)
}

func (l *modelLog) Append(records []byte, n int) (command.Result, error) {
	for range n {
		v, was := record.View(records), l.newest()
		now := index{was.to + int64(v.Size()), maps.Clone(was.tails), maps.Clone(was.offsets)}
		if link, name, linked := record.LiteLinkOf(v); linked {
			tail := was.tails[string(name)]
			if tail.Stream == 0 || tail.Position < l.low {
				l.lastStream++
				tail = Tail{Stream: l.lastStream}
			}
			if tail != (Tail{link.Stream, link.Offset, link.Previous}) {
				l.broken = fmt.Errorf("%+v does not continue %+v", link, tail)
			}
			now.tails[string(name)] = Tail{link.Stream, link.Offset + 1, was.to}
		} else if err := record.RangeLiteNotes(v.Body(), now.note); err != nil {
			l.broken = err
		}
		l.indexes = append(l.indexes, now)
		records = records[v.Size():]
	}
	return command.Result{}, nil
}

func (x index) note(note record.LiteNote) {
	if note.Group == record.LiteEnded {
		maps.DeleteFunc(x.tails, func(_ string, t Tail) bool { return t.Stream == note.Stream })
	} else {
		x.offsets[note.Stream] = note.Offset
	}
}

func (x index) send(names ...string) []byte {
	return sendWith(names, func(name []byte) Hint { return Hint{x.to, x.tails[string(name)]} })
}

func sendWith(names []string, hint func(name []byte) Hint) []byte {
	b, start := command.BeginAppend(nil)
	host := netip.MustParseAddrPort("127.0.0.1:1")
	for _, name := range names {
		props := record.AppendEmptyLiteLink(record.AppendProperty(nil, record.PropertyLiteTopic, name))
		b = record.Append(b, &record.Message{Topic: []byte("T"), Properties: props, BornHost: host, StoreHost: host})
	}
	return AppendHints(command.EndAppend(b, start, len(names)), start, hint)
}

func (x index) end(name string) []byte {
	idle := command.IdleStream{Name: name, ID: x.tails[name].Stream, Tail: x.tails[name].Position, Unread: []int64{1}}
	end := command.LiteEnd{Topic: "T", Indexed: x.to, Groups: []string{"g"}, Streams: []command.IdleStream{idle}}
	return encode(end)
}

func encode(c command.Change) []byte {
	b, _ := command.AppendJSON(nil, c.Kind(), c)
	return b
}

func apply(s *State, log command.Log, encoded []byte) error {
	r, err := s.Commands()[command.Kind(encoded[0])](command.Command{Payload: encoded[6:]}, log)
	return errors.Join(r.Err, err)
}

// installSnapshot gives a state the snapshot of another state.
func installSnapshot(t *testing.T, to, from *State) {
	saved := from.Capture()(nil)
	install, err := to.Restore(saved)
	if err != nil {
		t.Fatal(err)
	}
	install()
	if !bytes.Equal(to.Capture()(nil), saved) {
		t.Fatal("the state has changed by a snapshot")
	}
}

func restored(t *testing.T, s *State) *State {
	other := New()
	installSnapshot(t, other, s)
	return other
}

// Commands come from indexes that lag by any amount, which also stands for delayed and repeated commands.
func TestRecentOrLogged(t *testing.T) {
	refused := 0
	for seed := 0; seed < 1000; seed += testkit.Stride(50) {
		random, s, log := rand.New(rand.NewPCG(uint64(seed), 1)), New(), newLog()
		offsets := map[int64]int64{}
		for range 500 {
			lagging := log.indexes[max(len(log.indexes)-1-random.IntN(12), 0)]
			name, before := fmt.Sprint("n", random.IntN(6)), log.newest()
			var err error
			switch choice := random.IntN(20); {
			case choice < 8:
				err = apply(s, log, lagging.send(slices.Repeat([]string{name}, 1+choice%2)...))
			case choice < 12:
				err = apply(s, log, encode(command.LiteSave{Horizon: lagging.to}))
			case choice < 15:
				expired := s.Expired(reader)
				err = apply(s, log, lagging.end(name))
				if s.Expired(reader) > expired && lagging.tails[name] != before.tails[name] {
					t.Fatalf("seed %d: a stream has ended although it had changed", seed)
				}
			case choice < 16:
				log.low = max(log.low, lagging.to)
				s.Trimmed(log.low)
			case choice < 17:
				s = restored(t, s)
			default:
				stream := 1 + random.Int64N(5)
				offsets[stream] = random.Int64N(3)
				s.SetStreamOffset(reader, stream, offsets[stream])
			}
			if errors.Is(err, ErrOldHint) && lagging.to < s.Horizon() {
				refused++
			} else if err != nil || log.broken != nil {
				t.Fatalf("seed %d: %v, %v", seed, err, log.broken)
			}
			known := maps.Clone(lagging.offsets)
			maps.Copy(known, s.StreamOffsets(reader))
			if lagging.to >= s.Horizon() && !maps.Equal(known, offsets) {
				t.Fatalf("seed %d: the offsets are %v, want %v", seed, known, offsets)
			}
		}
	}
	if refused == 0 {
		t.Error("no hint was too old")
	}
}

func filled() (*State, *modelLog) {
	s, log := New(), newLog()
	_ = apply(s, log, log.newest().send("a", "b", "a"))
	s.SetStreamOffset(reader, 1, 2)
	s.RaiseFloor("T", 1)
	_ = apply(s, log, log.newest().end("b"))
	_ = apply(s, log, encode(command.LiteSave{Horizon: 100}))
	return s, log
}

// A panic in Apply would stop all nodes.
func TestAnEndMayHaveMoreOrFewerCountsThanConsumerGroups(t *testing.T) {
	for want, unread := range map[int64][]int64{0: nil, 1: {1, 5}} {
		s, log := New(), newLog()
		sendErr := apply(s, log, log.newest().send("a"))
		x := log.newest()
		idle := command.IdleStream{Name: "a", ID: x.tails["a"].Stream, Tail: x.tails["a"].Position, Unread: unread}
		end := command.LiteEnd{Topic: "T", Indexed: x.to, Groups: []string{"g"}, Streams: []command.IdleStream{idle}}
		if err := errors.Join(sendErr, apply(s, log, encode(end))); err != nil || s.Expired(reader) != want {
			t.Errorf("with the counts %v, %d messages have expired: %v", unread, s.Expired(reader), err)
		}
	}
}

func TestGoldenFormats(t *testing.T) {
	const golden = "5a01000000b900000001 e1050102de02 010064020101015401de020201610102de0201620000f6040101540167" +
		"0101010102e105"
	s, log := filled()
	send := log.newest().send("a")
	hints := send[10+record.View(send[10:]).Size():]
	got := fmt.Sprintf("%x %x %s", send[:10], hints, hex.EncodeToString(s.Capture()(nil)))
	if got != golden {
		t.Errorf("the format is %q", got)
	}
	if section := New().Capture()(nil); len(section) > 0 {
		t.Errorf("a cluster without lite topics writes %x", section)
	}
}

func FuzzCommands(f *testing.F) {
	_, log := filled()
	for _, b := range [][]byte{log.newest().send("a", "c"), log.newest().end("a"), encode(command.LiteSave{})} {
		f.Add(b[0], b[6:])
	}
	f.Fuzz(func(t *testing.T, kind byte, payload []byte) {
		s, log := filled()
		if handler := s.Commands()[command.Kind(kind)]; handler != nil {
			entry := bytes.Clone(payload)
			_, _ = handler(command.Command{Payload: entry}, log)
			if !bytes.Equal(entry, payload) {
				t.Error("Apply has changed its entry")
			}
		}
	})
}

func FuzzSection(f *testing.F) {
	s, _ := filled()
	f.Add(s.Capture()(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		s := New()
		if install, err := s.Restore(b); err == nil {
			install()
			restored(t, s)
		}
	})
}

func TestAnAppendWithMalformedHintsStoresNothing(t *testing.T) {
	s, log := filled()
	send, end := log.newest().send("a", "c"), log.newest().to
	for _, b := range [][]byte{send[:len(send)-1], append(bytes.Clone(send), 0), send[:len(send)/2]} {
		if err := apply(s, log, b); !errors.Is(err, command.ErrMalformed) || log.newest().to != end {
			t.Errorf("%d of %d bytes have stored %d bytes: %v", len(b), len(send), log.newest().to-end, err)
		}
	}
}

func TestOnlyAWholeSectionOfAKnownVersionIsRestored(t *testing.T) {
	s, _ := filled()
	section := s.Capture()(nil)
	longer := append(bytes.Clone(section), 0)
	for size := 1; size <= len(longer); size++ {
		if _, err := s.Restore(longer[:size]); errors.Is(err, command.ErrMalformed) == (size == len(section)) {
			t.Errorf("%d of %d bytes: %v", size, len(section), err)
		}
	}
	section[0]++
	if _, err := s.Restore(section); !errors.Is(err, command.ErrUnknown) {
		t.Errorf("a later version: %v", err)
	}
}

func TestAnEmptySectionEmptiesTheState(t *testing.T) {
	s, _ := filled()
	install, err := s.Restore(nil)
	if err != nil || s.Rows() != 3 {
		t.Fatalf("%d rows before the installation: %v", s.Rows(), err)
	}
	install()
	if _, begun := s.First(); begun || s.Rows() != 0 || s.Horizon() != 0 || s.Expired(reader) != 0 {
		t.Errorf("the state is %x", s.Capture()(nil))
	}
}

func TestASnapshotHasTheMomentOfItsCapture(t *testing.T) {
	s, log := filled()
	before, encodeLater := s.Capture()(nil), s.Capture()
	mustApply(t, s, log, log.newest().send("a", "c"))
	s.SetStreamOffset(reader, 1, 3)
	s.SetStreamOffset(otherReader, 1, 1)
	if got := encodeLater(nil); !bytes.Equal(got, before) {
		t.Errorf("the section is %x, want %x", got, before)
	}
}
