package consumequeue

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/scripts/testkit"
)

// replay writes all units of records from phyOffset on again, as dispatch does behind a start.
func (w *world) replay(phyOffset int64) {
	w.t.Helper()
	for k, units := range w.want {
		topic, id, _ := strings.Cut(k, "/")
		var n int32
		fmt.Sscan(id, &n)
		for i, u := range units {
			if u.PhyOffset < phyOffset {
				continue
			}
			if err := w.batch.Add([]byte(topic), n, int64(i), u); err != nil {
				w.t.Fatal(err)
			}
		}
	}
	w.write()
}

// TestTableReopen: a set that was killed opens as of its table without one of its queues' files,
// and holds what it held, whatever was written behind the table, the point or both, and whatever
// was trimmed.
func TestTableReopen(t *testing.T) {
	testkit.TooSlowForRace(t)
	w := newWorld(t)
	rnd := rand.New(rand.NewPCG(3, 4))
	path := filepath.Join(t.TempDir(), "table")
	some := func() {
		for range rnd.IntN(4) {
			for range rnd.IntN(90) {
				w.add(fmt.Sprintf("T%d", rnd.IntN(5)), int32(rnd.IntN(5)), rnd.Int64())
			}
			w.write()
		}
	}
	var point Point
	begin := int64(0)
	at := int64(0)
	table := func() {
		at = w.phy
		some() // the table may have more than it says
		if _, err := w.set.WriteTable(path, at); err != nil {
			t.Fatal(err)
		}
	}
	trim := func() {
		begin = point.PhyOffset / 2
		if _, err := w.set.RaiseMin(begin); err != nil {
			t.Fatal(err)
		}
		table()
		if _, err := w.set.RemoveObsolete(func() bool { return true }); err != nil {
			t.Fatal(err)
		}
	}
	for round := range 40 {
		some()
		point = w.set.Point(w.phy)
		if err := w.set.Flush(); err != nil {
			t.Fatal(err)
		}
		some()
		if round%4 == 1 {
			trim()
		}
		table()
		some()
		if round%4 == 3 {
			trim()
		}
		lows := map[*Queue]int64{}
		w.set.Range(func(q *Queue) bool { lows[q] = q.Min(); return true })
		if err := w.set.Close(); err != nil {
			t.Fatal(err)
		}
		s, from, err := OpenTable(testConfig(w.dir), path, point, begin, w.phy, true)
		if err != nil || from != at {
			t.Fatalf("table of %d: %d, %v", at, from, err)
		}
		if round%4 != 3 && s.pool.files != 0 {
			t.Fatalf("%d files are open", s.pool.files)
		}
		w.set, w.batch = s, s.NewBatch()
		w.replay(min(from, point.PhyOffset))
		if got := w.set.Len(); got != len(lows) {
			t.Fatalf("%d queues, want %d", got, len(lows))
		}
		for old, low := range lows {
			q := w.set.QueueOf(old.topic, old.id)
			if q == nil || q.Min() != low || q.Max() != old.Max() {
				t.Fatalf("%s/%d: %v, want [%d, %d)", old.topic, old.id, q, low, old.Max())
			}
			want := w.want[fmt.Sprintf("%s/%d", q.topic, q.id)]
			for i, u := range readAll(t, q) {
				if u != want[low+int64(i)] {
					t.Fatalf("%s/%d: unit %d is %v, want %v", q.topic, q.id, low+int64(i), u, want[low+int64(i)])
				}
			}
			if lost, repaired, err := w.set.Repair(q); repaired || err != nil {
				t.Fatalf("%s/%d: whole files were made again from %d on, %v", q.topic, q.id, lost, err)
			}
		}
		// The sums are right again: the next opening may have no table.
		point = w.set.Point(w.phy)
		if err := w.set.Flush(); err != nil {
			t.Fatal(err)
		}
		if err := w.set.Close(); err != nil {
			t.Fatal(err)
		}
		w.open(point)
	}
}

// TestTableRefused: whatever makes a table worthless is seen, and the folder is as it was for Open.
func TestTableRefused(t *testing.T) {
	w := newWorld(t)
	for i := range 300 {
		w.add(fmt.Sprintf("T%d", i%7), int32(i%5), 0)
	}
	w.write()
	point := w.set.Point(w.phy)
	if err := w.set.Flush(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "table")
	if _, err := w.set.WriteTable(path, w.phy); err != nil {
		t.Fatal(err)
	}
	if err := w.set.Close(); err != nil {
		t.Fatal(err)
	}
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	sum := func(b []byte) []byte {
		b = b[:len(b)-4]
		return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	}
	for _, c := range []struct {
		name       string
		corrupt    func(b []byte) []byte
		begin, end int64
		killed, ok bool
	}{
		{"whole", nil, 0, w.phy, true, true},
		{"log ends before it", nil, 0, w.phy - 1, true, false},
		{"log begins behind it", nil, w.phy + 1, w.phy + 100, true, false},
		{"empty", func([]byte) []byte { return nil }, 0, w.phy, true, false},
		{"cut", func(b []byte) []byte { return b[:len(b)-9] }, 0, w.phy, true, false},
		{"flipped bit", func(b []byte) []byte { b[len(b)/2] ^= 4; return b }, 0, w.phy, true, false},
		{"other version", func(b []byte) []byte { b[7]++; return sum(b) }, 0, w.phy, true, false},
		{"killed in another boot", func(b []byte) []byte { b[9]++; return sum(b) }, 0, w.phy, true, false},
		{"stopped in another boot", func(b []byte) []byte { b[9]++; return sum(b) }, 0, w.phy, false, true},
		{"stopped later than it was written", nil, 0, w.phy + 1, false, false},
		{"another folder", func(b []byte) []byte { b[39]++; return sum(b) }, 0, w.phy, false, false},
		{"more queues than it has", func(b []byte) []byte { b[62]++; return sum(b) }, 0, w.phy, true, false},
	} {
		b := append([]byte(nil), good...)
		if c.corrupt != nil {
			b = c.corrupt(b)
		}
		if err := os.WriteFile(path, b, 0o644); err != nil {
			t.Fatal(err)
		}
		s, _, err := OpenTable(testConfig(w.dir), path, point, c.begin, c.end, c.killed)
		if (err == nil) != c.ok {
			t.Errorf("%s: %v", c.name, err)
		}
		if err == nil {
			s.Close()
		}
	}
	if err := os.WriteFile(path, good, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(filepath.Join(w.dir, "T3", "1")); err != nil {
		t.Fatal(err)
	}
	if s, _, err := OpenTable(testConfig(w.dir), path, point, 0, w.phy, false); err == nil {
		s.Close()
		t.Error("Open accepted a store in which a queue's folder is missing")
	}
}

// TestTableOfOlderStop: a raftmq that writes no table has had the folder since, with a power cut,
// so that other messages are where the table's were. It stopped in order.
func TestTableOfOlderStop(t *testing.T) {
	w := newWorld(t)
	path := filepath.Join(t.TempDir(), "table")
	some := func(topic string) Point {
		for range 10 {
			w.add(topic, 0, 0)
		}
		w.write()
		if err := w.set.Flush(); err != nil {
			t.Fatal(err)
		}
		return w.set.Point(w.phy)
	}
	stop := func() {
		if err := w.set.Close(); err != nil {
			t.Fatal(err)
		}
	}
	durable := some("A")
	some("A")
	if _, err := w.set.WriteTable(path, w.phy); err != nil {
		t.Fatal(err)
	}
	stop()
	w.cutTo(durable.PhyOffset)
	w.open(durable)
	some("B")
	point := some("B")
	stop()
	s, _, err := OpenTable(testConfig(w.dir), path, point, 0, w.phy, false)
	if err == nil {
		defer s.Close()
		t.Errorf("queue A ends at %d, want the table refused: it has %d messages", s.QueueOf("A", 0).Max(),
			len(w.want["A/0"]))
	}
}

// TestTableFarBehind: when dispatch would have to read more than the files of the queues, these are read.
func TestTableFarBehind(t *testing.T) {
	w := newWorld(t)
	path := filepath.Join(t.TempDir(), "table")
	w.add("A", 0, 0)
	w.write()
	if _, err := w.set.WriteTable(path, w.phy); err != nil {
		t.Fatal(err)
	}
	from := w.phy
	for _, c := range []struct {
		behind int64
		ok     bool
	}{{logPerQueue, true}, {logPerQueue + 1, false}} {
		point := w.set.Point(from + c.behind)
		s, _, err := OpenTable(testConfig(w.dir), path, point, 0, point.PhyOffset, true)
		if (err == nil) != c.ok {
			t.Errorf("%d bytes behind the recovery point: %v", c.behind, err)
		}
		if err == nil {
			s.Close()
		}
	}
}
