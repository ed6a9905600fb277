package store

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"raftmq/commitlog/dispatch"
	"raftmq/commitlog/platform"
	"raftmq/scripts/testkit"
)

var freeSeeds = flag.Int("free-seeds", 4, "how many histories TestFreeingSurvivesCrashes tries")

// lives is a history in which topics are freed and used again. Each step is one entry.
type lives struct {
	steps []func(s *Store, index uint64)
	model *model // of the queues since they were last freed
	t     *testing.T
}

// run applies a step to the store that writes the history, and keeps it for replays.
func (l *lives) run(s *Store, step func(s *Store, index uint64)) {
	l.steps = append(l.steps, step)
	step(s, uint64(len(l.steps)))
}

func (l *lives) send(s *Store, topic string, n, size int) {
	c := command{topic: topic}
	for i := range n {
		c.bodies = append(c.bodies, fmt.Appendf(body(size), "%d/%d", len(l.steps), i))
	}
	var got []Appended
	l.run(s, func(s *Store, index uint64) { got = apply(l.t, s, index, c) })
	if _, err := l.model.add(0, []command{c}, got); err != nil {
		l.t.Fatal(err)
	}
}

// free begins a new segment, trims all before it, and frees a topic.
func (l *lives) free(s *Store, topic string) {
	l.send(s, "Other", 1, testSegment/2)
	l.send(s, "Other", 1, testSegment/2)
	l.run(s, func(s *Store, _ uint64) {
		_, end := s.AppliedRange()
		if err := s.Trim(end / testSegment * testSegment); err != nil {
			l.t.Fatal(err)
		}
		s.FreeTopic(topic)
	})
	delete(l.model.queues, topic+"/0")
}

func newLives(t *testing.T, tableQueues int) (*lives, *Store, Config) {
	cfg := testConfig(t, t.TempDir())
	cfg.FS, cfg.TableQueues, cfg.MessageIndexEnable, cfg.JournalFileSize = lazyFS{}, tableQueues, false, 1<<16
	cfg.PointInterval = 1 << 60
	return &lives{model: newModel(), t: t}, open(t, cfg), cfg
}

func (l *lives) check(s *Store, low int64) {
	l.t.Helper()
	settle(l.t, s)
	awaitCleaned(l.t, s)
	l.model.checkFrom(l.t, s, low)
}

func wantStatus(t *testing.T, s *Store, topic string, want GetStatus, end int64) {
	t.Helper()
	var res GetResult
	defer res.Release()
	s.Get(&GetRequest{Topic: []byte(topic)}, &res)
	if res.Status != want || s.MinOffset(topic, 0) != 0 || s.MaxOffset(topic, 0) != end {
		t.Fatalf("%s answers %v and is [%d, %d), want %v and [0, %d)", topic, res.Status, s.MinOffset(topic, 0),
			s.MaxOffset(topic, 0), want, end)
	}
}

func awaitNoFolder(t *testing.T, s *Store, topic string) {
	t.Helper()
	eventually(t, "the folder of "+topic+" to go", func() bool {
		_, err := os.Stat(filepath.Join(s.cfg.Dir, queueDir, topic))
		return errors.Is(err, fs.ErrNotExist)
	})
}

func TestFreedTopicLeavesNothing(t *testing.T) {
	l, s, cfg := newLives(t, 0)
	l.send(s, "Kept", 3, 1)
	l.send(s, "T", 120, 1)
	settle(t, s)
	l.free(s, "T")
	wantStatus(t, s, "T", NoMatchedLogicQueue, 0)
	p := s.Position()
	l.check(s, p.MinOffset)
	awaitNoFolder(t, s, "T")
	if len(p.QueueOffsets) != 2 || len(s.tails.byQueue) != 2 || s.Stats().Queues != 2 {
		t.Errorf("left are %v, %d tails and %d queues", p.QueueOffsets, len(s.tails.byQueue), s.Stats().Queues)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, cfg)
	if err := s.Restore(p); err != nil {
		t.Fatal(err)
	}
	if s.queues.QueueOf("Kept", 0) == nil {
		t.Error("the queues were rebuilt")
	}
	l.send(s, "T", 2, 1)
	l.check(s, p.MinOffset)
}

// A consumer of the new topic must not be moved to the offsets of the old queue while that is still there.
func TestFreedTopicIsWrittenWhileDispatchAndCleanerLag(t *testing.T) {
	l, s, _ := newLives(t, 0)
	l.send(s, "T", 120, 1)
	settle(t, s)
	s.cleaner.mu.Lock()
	s.points.flushMu.Lock() // Dispatch waits for it at the first record of the new queue.
	l.free(s, "T")
	l.send(s, "T", 2, 1)
	s.Publish()
	func() {
		defer s.cleaner.mu.Unlock()
		defer s.points.flushMu.Unlock()
		wantStatus(t, s, "T", OffsetOverflowOne, 2)
	}()
	l.check(s, s.Position().MinOffset)
}

// After a start the log may show the records of both topics until the trim is applied again.
func TestRepairsIgnoreRecordsOfAFreedTopic(t *testing.T) {
	l, s, cfg := newLives(t, 0)
	s.Pin("peer", 0)
	l.send(s, "T", 5, 1)
	l.free(s, "T")
	l.send(s, "T", 5, 1)
	settle(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	s = open(t, cfg)
	low, end := s.LogRange()
	written, err := s.rewriteUnits(s.queues.QueueOf("T", 0), low, end)
	if err := errors.Join(err, s.scrubUnits(low, end)); low != 0 || err != nil {
		t.Fatalf("the log begins at %d: %v", low, err)
	}
	if scrubbed := s.unitsRepaired.Load(); written != 0 || scrubbed != 0 {
		t.Errorf("the repair has changed %d units and the scrub %d", written, scrubbed)
	}
}

// The process ends after the folder of a freed queue is gone, and before the point says so.
func TestCrashAfterADropRebuildsNothing(t *testing.T) {
	l, s, cfg := newLives(t, 0)
	l.send(s, "Kept", 3, 1)
	l.send(s, "T", 3, 1)
	l.free(s, "Unknown")
	l.check(s, s.Position().MinOffset)
	if err := errors.Join(s.Close(), os.RemoveAll(filepath.Join(cfg.Dir, queueDir, "T"))); err != nil {
		t.Fatal(err)
	}
	if s = open(t, cfg); s.queues.QueueOf("Kept", 0) == nil || s.Stats().Queues != 2 {
		t.Errorf("the store has %d queues, or has rebuilt them", s.Stats().Queues)
	}
}

// TestFreeingSurvivesCrashes ends the process after each step of random histories, with and without a table of queues,
// and with old segments that stay. Each start replays the rest from the last snapshot.
func TestFreeingSurvivesCrashes(t *testing.T) {
	testkit.TooSlowForRace(t)
	for seed := range uint64(*freeSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			crashWhileFreeing(t, seed)
		})
	}
}

func crashWhileFreeing(t *testing.T, seed uint64) {
	l, s, cfg := newLives(t, int(seed%2))
	if seed%4 >= 2 {
		s.Pin("peer", 0)
	}
	type crash struct {
		dir      string
		snapshot Position
		applied  int
	}
	var crashes []crash
	var next crash
	rnd := rand.New(rand.NewPCG(seed, 3))
	for range 16 {
		topic := []string{"A", "B"}[rnd.IntN(2)]
		if rnd.IntN(3) == 0 {
			l.free(s, topic)
		}
		if rnd.IntN(4) > 0 {
			l.send(s, topic, 1+rnd.IntN(70), 1)
		}
		switch rnd.IntN(4) {
		case 0:
			continue // Dispatch gets this step together with the next one.
		case 1:
			s.Publish()
			if err := s.FlushAll(); err != nil {
				t.Fatal(err)
			}
			if rnd.IntN(2) == 0 {
				next.snapshot, next.applied = s.Position(), len(l.steps)
			}
		}
		settle(t, s)
		if rnd.IntN(2) == 0 {
			s.writeTable(true)
		}
		next.dir = t.TempDir()
		s.cleaner.mu.Lock()
		copyStill(t, s, next.dir)
		s.cleaner.mu.Unlock()
		crashes = append(crashes, next)
	}
	l.free(s, "A")
	want := s.Position()
	for _, c := range crashes {
		cfg.Dir = c.dir
		s := open(t, cfg)
		if err := s.Restore(c.snapshot); err != nil {
			t.Fatal(err)
		}
		for i := c.applied; i < len(l.steps); i++ {
			l.steps[i](s, uint64(i)+1)
			s.Publish()
			if i == len(l.steps)-4 { // before the last trim
				settle(t, s)
				checkUnits(t, s)
			}
		}
		l.check(s, want.MinOffset)
		wantStatus(t, s, "A", NoMatchedLogicQueue, 0)
		awaitNoFolder(t, s, "A")
		if got := s.Position(); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Fatalf("the position is %v, want %v", got, want)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// checkUnits makes sure that each queue ends at its next offset, and that its units name its own records.
func checkUnits(t *testing.T, s *Store) {
	t.Helper()
	awaitCleaned(t, s)
	for _, o := range s.Position().QueueOffsets {
		b := s.boundsOf(o.Topic, o.QueueID)
		if b.readable != o.Next || b.max != o.Next {
			t.Fatalf("%v has the bounds %+v", o, b)
		}
		for n := b.min; n < b.max; n++ {
			if err := s.sound(b.queue, n); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// copyStill copies the folder while the caller holds up the cleaner. The table belongs to the copy, as after a kill.
func copyStill(t *testing.T, s *Store, to string) {
	t.Helper()
	s.points.flushMu.Lock()
	defer s.points.flushMu.Unlock()
	copyDir(t, s.cfg.Dir, to)
	table, err := os.ReadFile(filepath.Join(to, tableName))
	if err != nil {
		return // There is none.
	}
	folder, err := os.Stat(filepath.Join(to, queueDir))
	if err != nil {
		t.Fatal(err)
	}
	binary.BigEndian.PutUint64(table[32:], platform.Describe(folder).Inode)
	sum := crc32.Checksum(table[:len(table)-4], crc32.MakeTable(crc32.Castagnoli))
	binary.BigEndian.PutUint32(table[len(table)-4:], sum)
	if err := os.WriteFile(filepath.Join(to, tableName), table, 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestNoTableMixesTwoTopics kills the process after a queue has begun again, and before the point has moved.
func TestNoTableMixesTwoTopics(t *testing.T) {
	flush := func(t *testing.T, s *Store) {
		s.Publish()
		if err := s.FlushAll(); err != nil {
			t.Fatal(err)
		}
		s.writeTable(true)
	}
	for name, history := range map[string]func(*lives, *Store){
		"old table and new files": func(l *lives, s *Store) {
			l.send(s, "T", 45, 1)
			l.free(s, "T")
			flush(l.t, s)
			l.send(s, "T", 30, 1)
			settle(l.t, s)
			if n, err := s.log.DeleteBefore(s.log.MinOffset()); n == 0 { // the cleaner's first step
				l.t.Fatal(err)
			}
		},
		"new table and old records": func(l *lives, s *Store) {
			l.send(s, "T", 3, 1)
			flush(l.t, s)
			l.send(s, "T", 2, 1)
			for range 2 * dispatch.DefaultBatchBytes / testSegment {
				l.send(s, "Other", 1, testSegment/2)
			}
			l.free(s, "T")
			l.send(s, "T", 4, 1)
			settle(l.t, s)
			s.writeTable(true)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, s, cfg := newLives(t, 1)
			s.cleaner.mu.Lock()
			defer s.cleaner.mu.Unlock()
			history(l, s)
			cfg.Dir = t.TempDir()
			copyStill(t, s, cfg.Dir)
			p, again := s.Position(), open(t, cfg)
			if err := again.Restore(p); err != nil {
				t.Fatal(err)
			}
			l.check(again, p.MinOffset)
		})
	}
}

// Damage keeps dispatch from the record with which a queue begins again.
func TestOldQueueIsNotShownWhileDispatchIsBlocked(t *testing.T) {
	l, s, cfg := newLives(t, 0)
	s.Pin("peer", 0)
	l.send(s, "T", 70, 1)
	l.free(s, "T")
	l.send(s, "T", 2, 1)
	settle(t, s)
	p, good, copies := s.Position(), t.TempDir(), &peers{}
	if err := errors.Join(s.Close(), os.RemoveAll(filepath.Join(cfg.Dir, queueDir))); err != nil {
		t.Fatal(err)
	}
	copyDir(t, cfg.Dir, good)
	harmLog(t, cfg.Dir, l.model.queues["Other/0"][1].phy+4)
	cfg.Copies, cfg.VerifyBytes = copies.copies, 1
	s = open(t, cfg)
	if err := s.Restore(p); err != nil {
		t.Fatal(err)
	}
	wantStatus(t, s, "T", OffsetOverflowOne, 2)
	copies.set(goodCopy(t, good))
	eventually(t, "the repair", func() bool { return s.DispatchedTo() == p.LogEnd })
	l.check(s, p.MinOffset)
}
