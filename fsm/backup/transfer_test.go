package backup

import (
	"bytes"
	"hash/crc32"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/fsm/objects"
	"raftmq/scripts/testkit"
)

// TestSmallPiecesAreReplaced: each point stays whole while the pieces that it names give way to larger ones.
func TestSmallPiecesAreReplaced(t *testing.T) {
	c, to := newCluster(), newMemory()
	run := &Transfer{From: c, To: to, Uploads: 2}
	for range 20 {
		c.grow(time.Second, 700)
		add(t, run, day)
	}
	if points := allWhole(t, to, c); len(points) != 20 {
		t.Errorf("%d points", len(points))
	}
	if pieces := to.names(pieceDir); len(pieces) != 3+3 {
		t.Errorf("three complete blocks and three small pieces are in %q", pieces)
	}
	c.segment, c.log, to = 1<<20, nil, newMemory()
	run = &Transfer{From: c, To: to}
	for range mostSmallPieces + 2 {
		c.grow(time.Second, 10)
		add(t, run, 0)
	}
	if allWhole(t, to, c); len(to.names(pieceDir)) != 2 {
		t.Errorf("a log that grows slowly is in %d pieces", len(to.names(pieceDir)))
	}
}

// TestFailureAtEachCall: wherever a call fails or loses its answer, all points are whole, and the same leader or the
// next one continues.
func TestFailureAtEachCall(t *testing.T) {
	for at, reached := 0, true; reached; at += testkit.Stride(5) {
		for variant := range 4 {
			c, to, calls := newCluster(), newMemory(), 0
			fault := func(string, string) (bool, error) {
				if calls++; calls-1 == at {
					return variant&1 == 0, errFault
				}
				return true, nil
			}
			run := &Transfer{From: c, To: to}
			for round := range int64(4) {
				c.grow(time.Hour, 5000)
				c.min, to.fault = max(0, round-1)*c.segment, fault
				_, err := run.Run(t.Context())
				if err == nil {
					_, err = run.Prune(t.Context(), time.Hour)
				}
				if to.fault = nil; err != nil && len(to.names(pointDir)) > 0 {
					allWhole(t, to, c)
				}
				if err != nil && variant&2 == 0 {
					run = &Transfer{From: c, To: to}
				}
			}
			c.grow(time.Hour, 0)
			add(t, run, 0)
			for range 2 { // The first run finds the pieces that the failure has left, and holds them.
				c.grow(holdTime(0), 0)
				add(t, &Transfer{From: c, To: to}, 0)
			}
			if points := allWhole(t, to, c); len(points) != 1 || len(to.names(pieceDir)) > 4 {
				t.Fatalf("call %d, variant %d: %q are left", at, variant, to.names(""))
			}
			reached = calls > at
		}
	}
}

// TestDeposedLeaderOnlyRepeats: two writers that know nothing of each other leave whole points (Written-Once).
func TestDeposedLeaderOnlyRepeats(t *testing.T) {
	c, to := newCluster(), newMemory()
	writers := []*Transfer{{From: c, To: to}, {From: c, To: to}, {From: c, To: to, Manual: true}}
	for i := range 30 {
		c.grow(10*time.Minute, 300+i%7*200)
		c.min = max(0, int64(len(c.log))/c.segment-1) * c.segment
		add(t, writers[i*i%7%3], time.Hour)
		allWhole(t, to, c)
	}
}

// TestExpiredMessagesStay: the next backup keeps messages that the cluster has deleted, however old the former one is.
// They go when no point of the time to keep needs them, and are counted then.
func TestExpiredMessagesStay(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	command := func() *Transfer { return &Transfer{From: c, To: to, Manual: true} }
	c.grow(0, 10000)
	first, _ := add(t, command(), 7*day)
	c.grow(30*day, 100)
	c.min = 8192
	if _, pruned := add(t, command(), 7*day); pruned != (Pruned{}) {
		t.Errorf("%+v", pruned)
	}
	b, log, err := read(t.Context(), to, Choice{At: c.now.Add(-time.Second)})
	if err != nil || b.Point != first.Point || !bytes.Equal(log, c.log[:10000]) {
		t.Errorf("the former point has %d bytes, %v", len(log), err)
	}
	c.grow(7*day, 10000)
	c.min = 12288
	run := command()
	if _, pruned := add(t, run, 7*day); pruned != (Pruned{1, 8192}) || run.Missed != 12288-10100 {
		t.Errorf("%+v, %d bytes missed", pruned, run.Missed)
	}
	allWhole(t, to, c)
}

func TestOutdated(t *testing.T) {
	now := time.Date(2026, 5, 7, 12, 0, 0, 0, time.UTC)
	series := func(change func(i int, p *Point), minutesAgo ...int) (points []Point) {
		for i, ago := range minutesAgo {
			p := Point{Time: now.Add(-time.Duration(ago) * time.Minute), BrokerGroupID: "c1", RaftIndex: uint64(ago),
				LogEnd: int64(10 * (i + 1))}
			change(i, &p)
			points = append(points, p)
		}
		return points
	}
	plain := func(int, *Point) {}
	for name, c := range map[string]struct {
		points []Point
		want   []uint64
	}{
		"the last hour":          {series(plain, 59, 58, 57, 0), nil},
		"one in ten minutes":     {series(plain, 79, 75, 71, 69, 61, 0), []uint64{79, 75, 69}},
		"the point before keep":  {series(plain, 500, 400, 300, 100, 0), []uint64{500, 400}},
		"an idle cluster's only": {series(plain, 500), nil},
		"a command's":            {series(func(_ int, p *Point) { p.Manual = true }, 79, 75, 71, 0), nil},
		"short retention": {
			series(func(i int, p *Point) { p.LogMin = max(0, int64(10*(i-1))) }, 79, 78, 77, 76, 75),
			[]uint64{79, 77},
		},
		"the end of a generation": {
			series(func(i int, p *Point) { p.BrokerGroupID += strings.Repeat("-2-a", i/2) }, 79, 78, 77, 76),
			[]uint64{79, 77},
		},
	} {
		var got []uint64
		run := &Transfer{m: &Moment{Manifest: &Manifest{Time: now}}}
		for _, p := range run.outdated(c.points, 200*time.Minute) {
			got = append(got, p.RaftIndex)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v are deleted, want %v", name, got, c.want)
		}
	}
}

// Delete-Only-Own: a successor uses and prunes what it has inherited. A former generation deletes nothing that its
// successor has written or needs, the leader nothing of a command, and another cluster is refused.
func TestGenerationsShareATarget(t *testing.T) {
	old, to := newCluster(), newMemory()
	oldRun := &Transfer{From: old, To: to}
	old.grow(0, 9000)
	add(t, oldRun, day)
	next := &cluster{id: "c1-2-ab", segment: 4096, log: slices.Clone(old.log), index: old.index, now: old.now}
	old.grow(time.Minute, 4000)
	add(t, oldRun, day)
	next.grow(2*time.Minute, 1000)
	run := &Transfer{From: next, To: to}
	if add(t, run, day); run.Fetched > 1000+9000%4096 || run.Kept < 8192 {
		t.Errorf("the successor copies %d bytes and keeps %d", run.Fetched, run.Kept)
	}
	old.grow(2*day, 0)
	old.min = 12288
	add(t, oldRun, 0) // It has not seen the successor yet.
	if points := allWhole(t, to, old, next); len(points) != 2 || points[1].BrokerGroupID != next.id {
		t.Errorf("the newest of %+v is not the successor's", points)
	}

	to.objects["log/notes"] = []byte("mine")
	next.grow(3*day, 10000)
	next.min = 16384
	manual, _ := add(t, &Transfer{From: next, To: to, Manual: true}, 0)
	next.grow(day, 0)
	add(t, &Transfer{From: next, To: to}, 0)
	if points := allWhole(t, to, next); len(points) != 2 || points[0].Name != manual.Point ||
		len(to.names("log/c1_")) != 0 || len(to.names("log/notes")) != 1 {
		t.Errorf("%q are left", to.names(""))
	}

	drill, before := newCluster(), to.names("")
	drill.id = "c2"
	if _, err := (&Transfer{From: drill, To: to}).Run(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "holds a backup of cluster c1-2-ab") || !slices.Equal(before, to.names("")) {
		t.Errorf("another cluster: %v", err)
	}
}

// TestAgreedChecksums: they spare a new leader its own sums, and keep a node with other bytes from writing a point.
func TestAgreedChecksums(t *testing.T) {
	c, to := newCluster(), newMemory()
	c.grow(0, 9000)
	c.agreed = map[int64]uint32{0: crc32.Checksum(c.log[:4096], castagnoli)}
	add(t, &Transfer{From: c, To: to}, day)
	c.summed = 0
	if add(t, &Transfer{From: c, To: to}, day); c.summed != 9000-4096 {
		t.Errorf("a new leader sums %d bytes", c.summed)
	}
	c.agreed[4096] = 7
	if _, err := (&Transfer{From: c, To: to}).Run(t.Context()); err == nil ||
		!strings.Contains(err.Error(), "the voters have agreed on 00000007") || len(to.names(pointDir)) != 2 {
		t.Errorf("%v, points %q", err, to.names(pointDir))
	}
}

// writeReleased writes a folder as releases before points do.
func writeReleased(t *testing.T, c *cluster, to objects.Folder) {
	t.Helper()
	m, err := c.Start(t.Context())
	must(t, err)
	must(t, m.Claim(t.Context(), to))
	must(t, m.PutSnapshot(t.Context(), to, m.Head, nil))
	for at := c.min; at < m.LogEnd; at += c.segment {
		data := c.log[at:min(at+c.segment, m.LogEnd)]
		must(t, to.Put(t.Context(), SegmentName(at), data))
		m.Segments = append(m.Segments, File{SegmentName(at), at, int64(len(data)), Sum(data)})
	}
	must(t, m.Commit(t.Context(), to))
}

// TestReleasedFolder: it is restored, and continued without a second copy. Its expired messages stay, and backup.json
// alone describes the new point, for the earlier release.
func TestReleasedFolder(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	c.grow(0, 10000)
	writeReleased(t, c, to)
	if points := allWhole(t, to, c); len(points) != 1 || points[0].Name != ManifestFile {
		t.Fatalf("%+v", points)
	}
	c.grow(30*day, 100)
	c.min = 4096
	run := &Transfer{From: c, To: to, Manual: true}
	add(t, run, day)
	left, err := os.ReadDir(to.Where(LogDir))
	if points := allWhole(t, to, c); len(points) != 2 || points[0].LogMin != 0 || run.Fetched != 100 || len(left) > 0 {
		t.Errorf("%+v, %d bytes copied, %v left, %v", points, run.Fetched, left, err)
	}
	must(t, os.RemoveAll(to.Where(pointDir)))
	if points := allWhole(t, to, c); len(points) != 1 || points[0].LogEnd != 10100 {
		t.Errorf("backup.json has %+v", points)
	}
}

func TestOnlyADamagedPieceIsReportedAsDifferent(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	c.grow(0, 10000)
	m, _ := add(t, &Transfer{From: c, To: to, Manual: true}, day)
	damaged := m.Segments[1].Name
	must(t, os.WriteFile(to.Where(damaged), bytes.Repeat([]byte("x"), int(c.segment)), 0o600))

	var reported []string
	c.grow(time.Second, 100)
	report := func(name string) { reported = append(reported, name) }
	add(t, &Transfer{From: c, To: to, Manual: true, Differs: report}, day)
	if !slices.Equal(reported, []string{damaged}) {
		t.Errorf("%q are reported, want only %s", reported, damaged)
	}
	restores(t, to, Choice{}, c)
}

// A leader that is killed while it writes to a folder leaves an unfinished file. A newer file may still have a writer.
func TestUnfinishedFilesAreDeletedAfterADay(t *testing.T) {
	c, to := newCluster(), objects.Folder(t.TempDir())
	c.grow(0, 100)
	m, _ := add(t, &Transfer{From: c, To: to}, day)
	const foreign = pieceDir + "/of-another-program"
	ages := map[string]time.Duration{
		m.Snapshot.Name:                     25 * time.Hour,
		m.Segments[0].Name:                  25 * time.Hour,
		newPiece(c.id, 0, 1, Sum(nil)).Name: 23 * time.Hour,
		foreign:                             25 * time.Hour,
	}
	for name, age := range ages {
		must(t, os.WriteFile(to.Where(name+objects.Unfinished), []byte("left by a crash"), 0o600))
		must(t, os.Chtimes(to.Where(name+objects.Unfinished), time.Time{}, m.Time.Add(-age)))
	}

	c.grow(time.Second, 100)
	add(t, &Transfer{From: c, To: to}, day)
	for name, age := range ages {
		if _, err := os.Stat(to.Where(name + objects.Unfinished)); (err == nil) != (age < day || name == foreign) {
			t.Errorf("%s is %v old, and looking for it gives the error %v", name, age, err)
		}
	}
	restores(t, to, Choice{}, c)
}

// TestLargeSegments: a segment of several blocks is written in pieces, and as one file it is read in parts.
func TestLargeSegments(t *testing.T) {
	c, folder, to := newCluster(), objects.Folder(t.TempDir()), newMemory()
	c.segment = pieceSize + 4096
	c.grow(0, pieceSize+5000)
	writeReleased(t, c, folder)
	if m, _ := add(t, &Transfer{From: c, To: to}, day); len(m.Segments) != 3 || m.Segments[1].Length != 4096 {
		t.Errorf("%+v", m.Segments)
	}
	for _, from := range []objects.Target{folder, to} {
		b, err := Open(t.Context(), from, Choice{})
		must(t, err)
		var got bytes.Buffer
		must(t, b.CopyLog(t.Context(), pieceSize-10, pieceSize+4100, &got))
		if !bytes.Equal(got.Bytes(), c.log[pieceSize-10:pieceSize+4100]) {
			t.Errorf("%s: other bytes", from.Where(""))
		}
	}
	must(t, os.Truncate(folder.Where(SegmentName(0)), c.segment-1))
	if _, log, err := read(t.Context(), folder, Choice{}); err == nil || len(log) > 0 {
		t.Errorf("%d bytes of a cut segment were handed out, %v", len(log), err)
	}
}
