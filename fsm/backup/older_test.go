package backup

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// leadWithHistory returns a backup with a day to keep, whose first three restore points have messages of their own.
func leadWithHistory(t *testing.T) (c *cluster, to *memory, b *Continuous, stop func()) {
	c, to = newCluster(), newMemory()
	c.turnOver(0)
	b, stop = leadKeeping(t, c, to, 0, day)
	for range 3 {
		c.turnOver(0)
		pass(c, 10, false)
	}
	return c, to, b, stop
}

func TestDamageToOlderPointsIsReportedUntilItIsRepaired(t *testing.T) {
	for name, c := range map[string]struct {
		dir  string
		harm func(data []byte) []byte // nil deletes the object
	}{
		"missing piece": {pieceDir, nil},
		"cut piece":     {pieceDir, func(data []byte) []byte { return data[:5] }},
		"changed piece": {pieceDir, func(data []byte) []byte { return append([]byte{^data[0]}, data[1:]...) }},
		"cut point":     {pointDir, func(data []byte) []byte { return data[:5] }},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source, to, b, stop := leadWithHistory(t)
				object := to.names(c.dir)[1]
				data, err := to.Get(t.Context(), object, 0, maxPoint)
				must(t, err)
				repair := to.hide(object)
				if c.harm != nil {
					must(t, to.Put(t.Context(), object, c.harm(data)))
				}
				pass(source, 60, true)
				for range 2 {
					if s := b.Status(); s.Age < 0 || !strings.Contains(fmt.Sprint(s.Err), "cannot be restored (1 of") {
						t.Fatalf("%+v", s)
					}
					stop()
					b, stop = leadKeeping(t, source, to, 0, day)
				}
				repair()
				pass(source, 60, true)
				healthy(t, b)
			})
		})
	}
}

func TestChecksReachAllOlderObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, reads := newCluster(), newMemory(), map[string]bool{}
		c.clock = time.Now
		c.grow(0, 2*readObjects*int(c.segment))
		add(t, &Transfer{From: c, To: to, Manual: true}, day)
		c.turnOver(0)
		to.fault = func(verb, name string) (bool, error) {
			reads[name] = reads[name] || verb == "get"
			return true, nil
		}
		_, stop := lead(t, c, to, 0)
		pass(c, 120, false)
		stop()
		for _, name := range to.names("") {
			if !reads[name] && name != ClusterFile {
				t.Errorf("%s was not read", name)
			}
		}
	})
}

func noted(t *testing.T, b *Continuous, want string) {
	t.Helper()
	healthy(t, b)
	if notes := strings.Join(b.Status().Notes, "\n"); !strings.Contains(notes, want) || (notes == "") != (want == "") {
		t.Errorf("the notes are %q, want %q", notes, want)
	}
}

func TestEveryLeaderNamesAGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, b, stop := leadWithHistory(t)
		noted(t, b, "")
		makeGap := func() {
			failing(to, "put")
			for range 2 {
				c.turnOver(0)
				pass(c, 10, false)
			}
			failing(to, "")
			pass(c, 60, false)
		}
		makeGap()
		noted(t, b, "no restore point has the log bytes [16384, 20480)")
		stop()
		b, _ = leadKeeping(t, c, to, 0, day)
		noted(t, b, "no restore point has the log bytes [16384, 20480)")
		makeGap()
		noted(t, b, "this is the latest of 2 gaps")
	})
}

func TestPiecesOfUnknownPurposeAreNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, b, _ := leadWithHistory(t)
		bringBack := to.hide(to.names(pointDir)[0])
		pass(c, 60, true)
		noted(t, b, "4096 bytes of the log belong to no restore point")
		bringBack()
		pass(c, 60, true)
		noted(t, b, "")
	})
}

func TestALargeOlderPieceIsCheckedInParts(t *testing.T) {
	to, data := newMemory(), make([]byte, readBytes+1)
	data[0], data[readBytes] = 1, 1
	p := newPiece("c1", 0, readBytes+1, Sum(data))
	to.objects[p.Name] = data
	var begun olderVerifier
	run := &Transfer{To: to}
	if size, err := begun.read(t.Context(), run, p.Name); size != readBytes || err != nil {
		t.Fatalf("the first part has %d bytes, %v", size, err)
	}
	for rest, want := range map[string]error{"\x01": nil, "\x02": errBackup, "": errBackup} {
		to.objects[p.Name] = append(data[:readBytes], rest...)
		v := begun
		size, err := v.read(t.Context(), run, p.Name)
		if size != int64(len(rest)) || !errors.Is(err, want) || v.partial.Name != "" {
			t.Errorf("the rest %q gives %d bytes and %v, want %v; %+v is unfinished", rest, size, err, want, v.partial)
		}
	}
}

func TestOlderObjectsAreCheckedAtABoundedCost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, to, reads := newCluster(), newMemory(), 0
		c.clock = time.Now
		c.grow(0, 3*readObjects*int(c.segment))
		add(t, &Transfer{From: c, To: to, Manual: true}, day)
		older := to.names(pieceDir)
		older = older[:len(older)-1]
		c.turnOver(0)
		to.fault = func(verb, name string) (bool, error) {
			if verb == "get" && slices.Contains(older, name) {
				reads++
			}
			return true, nil
		}
		lead(t, c, to, 0)
		wantChecks := func(checks int) {
			t.Helper()
			to.change(func() {
				if reads <= (checks-1)*readObjects || reads > checks*readObjects {
					t.Errorf("%d older pieces were read, want %d checks of %d objects", reads, checks, readObjects)
				}
			})
		}
		for checks := 1; checks <= 2; checks++ {
			wantChecks(checks)
			pass(c, 59, false)
			wantChecks(checks)
			pass(c, 1, false)
		}
		wantChecks(3)
	})
}

// olderPieces is a target in which an older restore point needs some pieces, and the newest restore point needs none.
type olderPieces struct {
	*memory
	run      *Transfer
	verifier olderVerifier
	end      int64
}

func newOlderPieces() *olderPieces {
	o := &olderPieces{memory: newMemory()}
	newest := Point{Name: "newest", BrokerGroupID: "c1", LogEnd: math.MaxInt64}
	o.run = &Transfer{To: o.memory, m: &Moment{Manifest: &Manifest{Snapshot: File{Name: newest.object()}}}}
	o.run.has = &inventory{points: []Point{newest}, pieces: map[int64][]piece{}}
	return o
}

// add adds pieces that should have some bytes, and whose objects have the given content.
func (o *olderPieces) add(count int, data, content []byte) (last piece) {
	sum := Sum(data)
	for range count {
		last = newPiece("c1", o.end, o.end+int64(len(data)), sum)
		o.objects[last.Name], o.end = content, last.end()
		o.run.has.add(last)
	}
	return last
}

// check returns the objects that one check reads.
func (o *olderPieces) check(t *testing.T) []string {
	t.Helper()
	reads := o.watch("get", "")
	o.verifier.check(t.Context(), o.run, 0)
	must(t, o.verifier.err)
	return reads()
}

func TestACheckOfOlderPiecesEndsAfter16MiB(t *testing.T) {
	o, data := newOlderPieces(), bytes.Repeat([]byte{1}, 1<<20)
	o.add(17, data, data)
	for _, want := range []int{16, 1} {
		if reads := o.check(t); len(reads) != want {
			t.Errorf("%d objects were read, want %d", len(reads), want)
		}
	}
}

func TestOlderPiecesOfZerosCostNoBytes(t *testing.T) {
	o := newOlderPieces()
	o.add(17, make([]byte, 1<<20), nil)
	if reads := o.check(t); len(reads) != 17 || len(o.run.ledger.Damaged) > 0 {
		t.Errorf("%d objects were read, and %q are damaged", len(reads), o.run.ledger.Damaged)
	}
}

// The repaired object is longer than the piece, as a linked segment of an earlier release may be.
func TestALargeOlderPieceIsDamagedUntilAllItsPartsAreRight(t *testing.T) {
	o, content := newOlderPieces(), make([]byte, readBytes+2)
	content[0] = 1
	p := o.add(1, content[:readBytes+1], content[:readBytes])
	wantDamaged := func(when string, want ...string) {
		t.Helper()
		o.check(t)
		if got := o.run.ledger.Damaged; !slices.Equal(got, want) {
			t.Fatalf("%s, %q are damaged", when, got)
		}
	}
	wantDamaged("after the first part")
	wantDamaged("after the missing part", p.Name)
	o.objects[p.Name] = content
	wantDamaged("after the first part of the repaired object", p.Name)
	wantDamaged("after its last part")
}

func TestTheLedgerNamesABoundedNumberOfDamagedObjects(t *testing.T) {
	o := newOlderPieces()
	o.add(mostDamaged+1, []byte{1}, []byte{2})
	o.check(t)
	o.check(t)
	if got := len(o.run.ledger.Damaged); got != mostDamaged {
		t.Errorf("the ledger names %d objects", got)
	}
	clear(o.run.has.pieces)
	if reads := o.check(t); len(reads) > 0 || len(o.run.ledger.Damaged) > 0 {
		t.Errorf("after their deletion, %q were read and %q are damaged", reads, o.run.ledger.Damaged)
	}
}

func TestAPassSkipsTheObjectsThatWerePrunedMeanwhile(t *testing.T) {
	o := newOlderPieces()
	o.add(readObjects+1, []byte{1}, []byte{1})
	o.check(t)
	clear(o.run.has.pieces)
	if reads := o.check(t); len(reads) > 0 {
		t.Errorf("%q were read", reads)
	}
}

// Each plan begins with the damaged object by the toss of a coin, so 64 plans are enough.
func TestADamagedObjectIsReadAgainBeforeThePassEnds(t *testing.T) {
	o := newOlderPieces()
	damaged, other := o.add(1, []byte{1}, []byte{2}), o.add(1, []byte{1}, []byte{1})
	o.run.ledger.Damaged, o.verifier.unread = []string{damaged.Name}, []string{other.Name}
	for range 64 {
		o.verifier.plan(o.run)
	}
	if next := o.verifier.unread[0]; next != damaged.Name {
		t.Errorf("the next object is %s", next)
	}
}

// A list does not show this loss, since a former generation has other bytes in the range of the piece.
func TestAnOlderRestorePointIsComparedWithTheListBesideAFormerGeneration(t *testing.T) {
	c, to := newCluster(), newMemory()
	c.grow(0, 100)
	write(t, &Transfer{From: c, To: to})
	c = newCluster()
	c.id = "c1-2-ab"
	c.grow(0, 100)
	run := &Transfer{From: c, To: to}
	m := write(t, run)
	object := int64(len(to.objects[m.Snapshot.Name]))
	wantRead := func(when string, wantSize int64, want error) {
		t.Helper()
		must(t, run.survey(t.Context()))
		if size, err := run.readOlderPoint(t.Context(), m.Snapshot.Name); size != wantSize || !errors.Is(err, want) {
			t.Errorf("%s, the check costs %d bytes and gives %v, want %d and %v", when, size, err, wantSize, want)
		}
	}
	wantRead("with its piece", object+m.Snapshot.Length, nil)
	to.hide(m.Segments[0].Name)
	wantRead("without its piece", object+m.Snapshot.Length, errBackup)
	to.hide("c1_")
	wantRead("in a target with one generation", object, nil)
}
