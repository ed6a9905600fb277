package liteindex

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/scripts/testkit"

	"github.com/hashicorp/go-hclog"
)

const segmentSize = 64 << 10

// modelStream has the position of each message, and the offset of consumer group 1.
type modelStream struct {
	id, offset int64
	positions  []int64
}

// rig writes links and notes to a real store, and keeps the truth beside the index.
type rig struct {
	*Index
	t       *testing.T
	store   *store.Store
	stop    func()
	entry   uint64
	lastID  int64
	purged  atomic.Int64
	streams map[string]*modelStream
	// unreadable makes the index's reads of the log fail, and replacing pretends that a snapshot is being installed.
	unreadable, replacing atomic.Bool
	// beforeRead gets the position of each read, and hiddenFrom is where dispatch seems to stand unless it is 0.
	beforeRead atomic.Pointer[func(position int64)]
	hiddenFrom atomic.Int64
	// retired is the number of a deleted consumer group.
	retired                            atomic.Int64
	reads, verified, arrived, warnings atomic.Int64
}

var errDisk = errors.New("the disk fails")

// disk is the store as the index sees it.
type disk struct {
	*store.Store
	r *rig
}

func (d disk) ViewLog(off int64, size int) (mappedfile.View, error) {
	d.r.reads.Add(1)
	if f := d.r.beforeRead.Load(); f != nil {
		(*f)(off)
	}
	if d.r.unreadable.Load() {
		return mappedfile.View{}, errDisk
	}
	return d.Store.ViewLog(off, size)
}

func (d disk) VerifyLog(from, to int64) error {
	d.r.verified.Add(to - from)
	return d.Store.VerifyLog(from, to)
}

func (d disk) Replacing() bool { return d.r.replacing.Load() }

func (d disk) DispatchedTo() int64 { return cmp.Or(d.r.hiddenFrom.Load(), d.Store.DispatchedTo()) }

// warningCounter counts the warnings of a logger.
type warningCounter struct {
	hclog.Logger
	count *atomic.Int64
}

func (w warningCounter) Warn(string, ...any) { w.count.Add(1) }

func wantEqual(t *testing.T, what string, got, want any) {
	t.Helper()
	if fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%s: got %v, want %v", what, got, want)
	}
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, streams: map[string]*modelStream{}}
	cfg := store.Config{Dir: t.TempDir(), SegmentSize: segmentSize, Logger: hclog.NewNullLogger()}
	cfg.OnFatal = func(err error) { t.Error(err) }
	var err error
	r.store, err = store.Open(storetest.Complete(cfg))
	r.check(err)
	r.start()
	t.Cleanup(func() {
		r.stop()
		r.check(r.store.Close())
	})
	return r
}

func (r *rig) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) floor(string) int64 {
	low, _ := r.store.LogRange()
	return max(low, r.purged.Load())
}

func (r *rig) start() {
	r.Index = New(Config{
		Store:   disk{r.store, r},
		Floor:   r.floor,
		Retired: func(group int64) bool { return group == r.retired.Load() },
		Arrived: func(string, []byte, record.LiteLink) { r.arrived.Add(1) },
		Logger:  warningCounter{hclog.NewNullLogger(), &r.warnings},
	})
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { r.Follow(ctx, 0) })
	r.stop = func() {
		cancel()
		wg.Wait()
	}
}

func (r *rig) append(v record.View) {
	r.entry++
	r.check(r.store.BeginEntry(r.entry, 1))
	_, err := r.store.Append(v.Topic(), 0, v, 1)
	r.check(err)
	r.check(r.store.EndEntry())
	r.store.Publish()
}

func (r *rig) living(name string) *modelStream {
	if s := r.streams[name]; s != nil && slices.Max(s.positions) >= r.floor("") {
		return s
	}
	return nil
}

func message(name string, link record.LiteLink, position func(size int) int64) record.View {
	host := netip.MustParseAddrPort("127.0.0.1:1")
	props := record.AppendEmptyLiteLink(record.AppendProperty(nil, record.PropertyLiteTopic, name))
	m := record.Message{Topic: []byte("T"), Properties: props, StoreTimestamp: 1000, BornHost: host, StoreHost: host}
	v := record.Append(nil, &m)
	record.PatchLiteLink(v, []byte(name), link, position(len(v)))
	return v
}

func (r *rig) send(name string) {
	s := r.living(name)
	if s == nil {
		r.lastID++
		s = &modelStream{id: r.lastID}
		r.streams[name] = s
	}
	link := record.LiteLink{Stream: s.id, Offset: int64(len(s.positions))}
	if link.Offset > 0 {
		link.Previous = s.positions[link.Offset-1]
	}
	v := message(name, link, r.store.NextPosition)
	s.positions = append(s.positions, v.PhyOffset())
	r.append(v)
}

// sendMany returns the positions of all messages of a name when the index has them.
func (r *rig) sendMany(name string, count int) (positions []int64) {
	for range count {
		r.send(name)
	}
	synctest.Wait()
	return r.streams[name].positions
}

func (r *rig) note(note record.LiteNote) {
	records, _ := record.EncodeLiteNotes([]record.LiteNote{note})
	r.append(records)
}

// compare checks what consumer group 1 would get from each name.
func (r *rig) compare() {
	r.t.Helper()
	synctest.Wait()
	floor, living := r.floor(""), 0
	for name := range r.streams {
		got, want := r.Find("T", []byte(name), 1), r.living(name)
		if want == nil {
			if got.ID != 0 && got.Tail >= floor {
				r.t.Fatalf("%s has ended, and the index has %+v", name, got)
			}
			continue
		}
		living++
		first, _ := slices.BinarySearch(want.positions, floor)
		expected := want.positions[max(int64(first), want.offset):]
		found, err := r.Locate(&got, max(got.Offset, got.First), floor, 40)
		r.check(err)
		same := func(at Location, position int64) bool { return at.Position == position }
		if got.ID != want.id || !slices.EqualFunc(found, expected[:min(len(expected), 40)], same) {
			r.t.Fatalf("%s is %+v with %v, want %+v from %d on", name, got, found, want, floor)
		}
		if offset, err := r.OffsetAt(&got, floor); err != nil || offset != int64(first) {
			r.t.Fatalf("%s begins at %d, want %d: %v", name, offset, first, err)
		}
	}
	time.Sleep(1500 * time.Millisecond)
	if r.Count() != living {
		r.t.Fatalf("the index keeps %d streams, want %d", r.Count(), living)
	}
}

// crash stops the index, and gives the next start a checkpoint with a half-written successor.
func (r *rig) crash(checkpoint []byte) (newest []byte) {
	r.stop()
	path := r.store.LiteIndexPath()
	newest, _ = os.ReadFile(path)
	r.check(os.WriteFile(path, checkpoint, 0o644))
	r.check(os.WriteFile(path+".tmp", newest[:len(newest)/2], 0o644))
	r.start()
	return newest
}

func TestTheIndexEqualsItsLogAfterCrashesAndTrims(t *testing.T) {
	for seed := 0; seed < 60; seed += testkit.Stride(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newRig(t).runRandomly(rand.New(rand.NewPCG(uint64(seed), 1))) })
		})
	}
}

func (r *rig) runRandomly(random *rand.Rand) {
	var checkpoint []byte
	for range 6000 {
		name := fmt.Sprint("n", random.IntN([]int{3, 40, 5000}[random.IntN(3)]))
		s := r.living(name)
		low, end := r.store.LogRange()
		switch choice := random.IntN(1000); {
		case choice < 2 && end > low+2*segmentSize:
			r.check(r.store.Trim(low + segmentSize))
		case choice < 3:
			r.purged.Store(max(r.purged.Load(), random.Int64N(end+1)))
		case choice < 6:
			r.compare()
			if r.Rebuilds() > 0 {
				r.t.Fatal("a sound log has caused a rebuild")
			}
			checkpoint = r.crash(checkpoint)
		case choice < 12 && s != nil:
			r.note(record.LiteNote{Group: record.LiteEnded, Stream: s.id})
			r.streams[name] = nil
		case choice < 150 && s != nil:
			s.offset = random.Int64N(int64(len(s.positions)) + 1)
			r.note(record.LiteNote{Group: 1, Stream: s.id, Offset: s.offset})
		default:
			r.send(name)
		}
	}
	r.compare()
}

func TestACheckpointHasOneMomentAlthoughSendsContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		sendToAll := func() {
			for i := range 2*chunkRows + 10 {
				r.send(fmt.Sprint("n", i))
			}
			synctest.Wait()
		}
		sendToAll()
		written := make(chan error, 1)
		go func() { written <- (&saver{Index: r.Index}).write(context.Background()) }()
		synctest.Wait() // It rests after the first chunk.
		sendToAll()
		r.check(<-written)
		r.check((&saver{Index: New(r.cfg)}).load())
		checkpoint, _ := os.ReadFile(r.store.LiteIndexPath())
		r.crash(checkpoint)
		r.compare()
		if r.Rebuilds() > 0 {
			t.Error("the checkpoint has contradicted the log")
		}
	})
}

func TestTheCheckpointOfAnotherLogIsNotUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, other := newRig(t), newRig(t)
		r.send("a")
		other.send("b")
		synctest.Wait()
		r.crash(other.crash(nil))
		r.compare()
	})
}

func TestAnIndexThatContradictsTheLogIsRebuilt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.send("a")
		synctest.Wait()
		r.Index.t.chunks[1].rows[0].next++
		r.send("a")
		r.compare()
		if r.Rebuilds() != 1 || r.Failure() != nil {
			t.Errorf("%d rebuilds, and the failure %v", r.Rebuilds(), r.Failure())
		}
	})
}

// damageLastLink changes a byte that the checksum of its record does not cover.
func (r *rig) damageLastLink() (repair func()) {
	path := filepath.Join(filepath.Dir(r.store.LiteIndexPath()), "commitlog", fmt.Sprintf("%020d", 0))
	content, _ := os.ReadFile(path)
	at := int64(bytes.LastIndex(content, []byte(record.PropertyLiteLink)))
	write := func(b []byte) {
		segment, err := os.OpenFile(path, os.O_WRONLY, 0)
		r.check(err)
		_, err = segment.WriteAt(b, at)
		r.check(errors.Join(err, segment.Close()))
	}
	write([]byte("X"))
	return func() { write(content[at : at+1]) }
}

func TestARebuildStopsAtADamagedLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.send("a")
		r.send("a")
		r.compare()
		repair := r.damageLastLink()
		r.crash(nil)
		synctest.Wait()
		if r.To() > r.streams["a"].positions[1] || r.Failure() == nil {
			t.Fatalf("the index is at %d, with the failure %v", r.To(), r.Failure())
		}
		repair()
		time.Sleep(2 * time.Second)
		r.compare()
	})
}

func TestFreshBytesAreNoLongerTrustedAfterAFailedRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.send("a")
		r.compare()
		r.unreadable.Store(true)
		r.send("a")
		time.Sleep(time.Second + retryPause/2)
		if !errors.Is(r.Failure(), errDisk) {
			t.Fatalf("the failure is %v, want %v", r.Failure(), errDisk)
		}
		repair := r.damageLastLink()
		r.unreadable.Store(false)
		time.Sleep(time.Second)
		if r.To() > r.streams["a"].positions[1] || r.Failure() == nil {
			t.Fatalf("the index is at %d, with the failure %v", r.To(), r.Failure())
		}
		repair()
		time.Sleep(2 * time.Second)
		r.compare()
		if r.Failure() != nil || r.Rebuilds() != 0 {
			t.Errorf("after the repair, the failure is %v, and there were %d rebuilds", r.Failure(), r.Rebuilds())
		}
	})
}

func TestALogThatContradictsItselfIsReadOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.send("a")
		r.append(message("a", record.LiteLink{Stream: 1, Offset: 2}, r.store.NextPosition))
		for _, want := range []uint64{2, 3} {
			time.Sleep(59 * time.Second)
			if r.Rebuilds() != want || !errors.Is(r.Failure(), errBroken) {
				t.Fatalf("%d rebuilds, want %d, and the failure %v", r.Rebuilds(), want, r.Failure())
			}
		}
	})
}
