package importer

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/golden"
	"raftmq/commitlog/inspect"
	"raftmq/commitlog/platform"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/commitlog/store/storetest"
	"raftmq/fsm/backup"
	"raftmq/fsm/metadata"
	"raftmq/fsm/objects"
)

const goldenSegment = 65536

// run imports into dir and returns the output.
func run(t *testing.T, o Options, dir string) (string, error) {
	var out bytes.Buffer
	o.CheckSetting = func(string, string) error { return nil }
	err := Run(t.Context(), o, dir, &out)
	return out.String(), err
}

// imported imports a store, and opens the result as a node that is restored from it does. The output must say some
// things.
func imported(t *testing.T, o Options, says ...string) (*store.Store, *metadata.Tables) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "backup")
	out, err := run(t, o, dir)
	if err != nil {
		t.Fatalf("%s%v", out, err)
	}
	mustSay(t, out, says...)
	m, err := backup.Open(t.Context(), objects.Folder(dir), backup.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	s, err := store.Open(storetest.Complete(store.Config{
		Dir:            t.TempDir(),
		SegmentSize:    m.SegmentSize,
		MaxHashSlotNum: 50,
		MaxIndexNum:    100,
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	if err := s.Restore(store.Position{}); err != nil {
		t.Fatal(err)
	}
	in, err := s.Install(m.LogMin, m.LogEnd)
	if err == nil {
		err = errors.Join(m.CopyLog(t.Context(), m.LogMin, m.LogEnd, in), in.Commit(m.Saved.Position))
	}
	if err != nil {
		t.Fatal(err)
	}
	return s, m.Saved.Tables
}

// TestImportGoldenStores: each queue has the messages that RocketMQ's has, consumers are where they were, and open
// transactions and delayed messages are still to come.
func TestImportGoldenStores(t *testing.T) {
	for _, name := range []string{"4.9.4-clean", "4.9.4-killed", "4.9.4-ipv6", "5.3.3-clean", "5.3.3-killed",
		"5.3.3-nocq"} {
		t.Run(name, func(t *testing.T) {
			dir := golden.Unpack(t, name)
			s, tables := imported(t, Options{Store: dir})
			src, err := inspect.Open(dir, inspect.Options{})
			if err != nil {
				t.Fatal(err)
			}
			stat, err := src.Stat(false)
			if err != nil {
				t.Fatal(err)
			}
			for _, topic := range stat.Topics {
				for _, q := range topic.Queues {
					if got := s.MaxOffset(topic.Topic, q.ID); got != q.LogMax {
						t.Errorf("%s/%d ends at %d, RocketMQ's at %d", topic.Topic, q.ID, got, q.LogMax)
					}
				}
			}
			if c, _ := tables.Settings(); c.ClusterName != "PeerCluster" || c.BrokerName != "peer-a" {
				t.Errorf("settings %+v", c)
			}
			want, err := readConfig(&source{Store: src}, &report{})
			if err != nil {
				t.Fatal(err)
			}
			for key, queues := range want.offsets {
				topic, group, _ := strings.Cut(key, "@")
				for id, offset := range queues {
					if got, _ := tables.ConsumerOffset(group, topic, id); got != offset {
						t.Errorf("%s is at %d of queue %d, was at %d", key, got, id, offset)
					}
				}
			}
			for level, next := range want.delay {
				if got := tables.DelayProgress(level); got != next {
					t.Errorf("delay level %d is at %d, was at %d", level, got, next)
				}
			}
			for topic := range want.topics {
				if _, ok := tables.Topic(topic); !ok {
					t.Errorf("topic %s is missing", topic)
				}
			}
			if strings.HasSuffix(name, "-clean") {
				end := s.MaxOffset(record.HalfTopic, 0)
				if open := tables.OpenHalves(end); open == 0 || open == end {
					t.Errorf("%d of %d half messages are open", open, end)
				}
			}
		})
	}
}

// TestImportDLedgerStore: the same messages in the same queues, at other physical offsets and over several segments.
func TestImportDLedgerStore(t *testing.T) {
	dir := filepath.Join(golden.Unpack(t, "4.9.4-dledger"), "broker1")
	conf := filepath.Join(t.TempDir(), "broker.conf")
	write(t, conf, "enableDLegerCommitLog=true\nmappedFileSizeCommitLog=8192\n")
	s, tables := imported(t, Options{Store: dir, BrokerConf: conf})
	src, err := inspect.Open(dir, inspect.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range src.Queues {
		// The zeros at the files' ends were cut off, and with them those of the last unit.
		last := q.Files[len(q.Files)-1]
		want := (last.From + last.Size + consumequeue.UnitSize - 1) / consumequeue.UnitSize
		if got := s.MaxOffset(q.Topic, q.ID); got != want {
			t.Errorf("%s/%d ends at %d, RocketMQ's at %d", q.Topic, q.ID, got, want)
		}
	}
	if _, end := s.LogRange(); end <= 8192 || len(src.Queues) < 10 {
		t.Errorf("a log of %d bytes, %d queues", end, len(src.Queues))
	}
	if _, ok := tables.Topic("GoldenA"); !ok {
		t.Error("topic GoldenA is missing")
	}
}

// TestImportRecreatedTopic: a topic that was deleted and created again begins at offset 0 twice in
// RocketMQ's log. Only the newer messages count.
func TestImportRecreatedTopic(t *testing.T) {
	dir := golden.Unpack(t, "4.9.4-clean")
	log := filepath.Join(dir, "commitlog", "00000000000000000000")
	b, err := os.ReadFile(log)
	if err != nil {
		t.Fatal(err)
	}
	// Write a log of our own in the place of the golden one: three old messages, a deletion, two new ones.
	content := make([]byte, len(b))
	at := 0
	for i, m := range []struct {
		offset int64
		body   string
	}{{0, "old 0"}, {1, "old 1"}, {2, "old 2"}, {0, "new 0"}, {1, "new 1"}} {
		r := record.Append(nil, &record.Message{
			Topic:          []byte("GoldenA"),
			QueueID:        3,
			Body:           []byte(m.body),
			StoreTimestamp: int64(1000 + i),
			QueueOffset:    m.offset,
			PhyOffset:      int64(at),
		})
		at += copy(content[at:], r)
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(dir, "commitlog")),
		os.RemoveAll(filepath.Join(dir, "consumequeue")),
		os.MkdirAll(filepath.Dir(log), 0o755), os.WriteFile(log, content, 0o644)); err != nil {
		t.Fatal(err)
	}
	s, _ := imported(t, Options{Store: dir})
	if n := s.MaxOffset("GoldenA", 3); n != 2 {
		t.Fatalf("the queue has %d messages, want 2", n)
	}
	for i, want := range []string{"new 0", "new 1"} {
		if got := bodyOf(t, s, "GoldenA", 3, int64(i)); got != want {
			t.Errorf("message %d is %q, want %q", i, got, want)
		}
	}
}

// TestImportRefusals: what cannot be imported is refused with the reason, and leaves the folder as it was.
func TestImportRefusals(t *testing.T) {
	for _, tt := range []struct {
		name string
		prep func(t *testing.T, dir string)
		says string
	}{
		{"damage in the middle", func(t *testing.T, dir string) {
			flip(t, filepath.Join(dir, "commitlog", "00000000000000000000"), 30000)
		}, "is damaged at byte"},
		{"a missing segment", func(t *testing.T, dir string) {
			remove(t, filepath.Join(dir, "commitlog", "00000000000000065536"))
		}, "does not continue the one before"},
		{"no topics", func(t *testing.T, dir string) {
			remove(t, filepath.Join(dir, "config", "topics.json"))
			remove(t, filepath.Join(dir, "config", "topics.json.bak"))
		}, "config has no topics.json"},
		{"no log", func(t *testing.T, dir string) { remove(t, filepath.Join(dir, "commitlog")) }, "has no commit log"},
		{"the last segments are missing", func(t *testing.T, dir string) {
			segments, _ := filepath.Glob(filepath.Join(dir, "commitlog", "*"))
			for _, path := range segments[2:] {
				remove(t, path)
			}
		}, "--ignore queue-ends"},
		{"a segment ends early", func(t *testing.T, dir string) {
			path := filepath.Join(dir, "commitlog", "00000000000000000000")
			b := []byte(read(t, path))
			clear(b[record.View(b).Size():])
			write(t, path, string(b))
		}, "neither a message nor a filler"},
		{"a running broker", func(t *testing.T, dir string) {
			// The lock of an open file names no process, like that of a process in another PID namespace.
			file, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_RDWR|os.O_CREATE, 0o644)
			if err == nil {
				t.Cleanup(func() { file.Close() })
				_, err = platform.TryLock(file)
			}
			if err != nil {
				t.Fatal(err)
			}
		}, "stop it first"},
		{"a static topic", func(t *testing.T, dir string) {
			write(t, filepath.Join(dir, "config", "topicQueueMapping.json"), `{"topicQueueMappingInfoMap":{"S":{}}}`)
		}, "topic S is static"},
		{"a compacted topic", func(t *testing.T, dir string) {
			replace(t, filepath.Join(dir, "config", "topics.json"), `"topicName":"GoldenB"`,
				`"attributes":{"cleanup.policy":"COMPACTION"}`)
		}, "topic GoldenB has cleanup.policy=COMPACTION"},
		{"a broker that was renamed", func(t *testing.T, dir string) {
			replace(t, filepath.Join(dir, "config", "topics.json"), `"topicConfigTable":{`,
				`"topicConfigTable":{"peer-z":{"perm":7},`)
		}, "several names for its broker (peer-a, peer-z)"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			dir := golden.Unpack(t, "4.9.4-clean")
			tt.prep(t, dir)
			refused(t, Options{Store: dir}, tt.says)
		})
	}
}

// TestImportContinues: files of an interrupted run are kept when they are whole, and copied again when not.
func TestImportContinues(t *testing.T) {
	dir, to := golden.Unpack(t, "5.3.3-clean"), filepath.Join(t.TempDir(), "backup")
	again := func() {
		t.Helper()
		if _, err := run(t, Options{Store: dir}, to); err != nil {
			t.Fatal(err)
		}
		m, err := backup.Open(t.Context(), objects.Folder(to), backup.Choice{})
		if err == nil {
			err = m.CopyLog(t.Context(), m.LogMin, m.LogEnd, io.Discard)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	again()
	first := filepath.Join(to, backup.SegmentName(0))
	before, err := os.Stat(first)
	if err != nil {
		t.Fatal(err)
	}
	remove(t, filepath.Join(to, backup.ManifestFile))
	flip(t, filepath.Join(to, backup.SegmentName(goldenSegment)), 100)
	again()
	after, err := os.Stat(first)
	if err != nil || !os.SameFile(before, after) {
		t.Errorf("a whole file was copied again: %v", err)
	}
}

func remove(t *testing.T, path string) {
	t.Helper()
	if err := os.RemoveAll(path); err != nil {
		t.Fatal(err)
	}
}

func flip(t *testing.T, path string, at int) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[at] ^= 1
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
}

func bodyOf(t *testing.T, s *store.Store, topic string, queue int32, offset int64) string {
	t.Helper()
	var r store.GetResult
	s.Get(&store.GetRequest{Topic: []byte(topic), QueueID: queue, Offset: offset, MaxMsgs: 1}, &r)
	defer r.Release()
	if r.Count != 1 {
		t.Fatalf("%s/%d has no message %d: %s", topic, queue, offset, r.Status)
	}
	return string(record.View(r.Buffers[0]).Body())
}

// refused returns the error of an import that must say some things and write nothing.
func refused(t *testing.T, o Options, says ...string) string {
	t.Helper()
	parent := t.TempDir()
	out, err := run(t, o, filepath.Join(parent, "backup"))
	if err == nil {
		t.Fatalf("the import succeeded:\n%s", out)
	}
	mustSay(t, err.Error(), says...)
	if names, err := os.ReadDir(parent); len(names) > 0 || err != nil {
		t.Errorf("%v was written: %v", names, err)
	}
	return err.Error()
}

func mustSay(t *testing.T, text string, says ...string) {
	t.Helper()
	for _, want := range says {
		if !strings.Contains(text, want) {
			t.Errorf("%q is missing in:\n%s", want, text)
		}
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func write(t *testing.T, path, content string) {
	t.Helper()
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644))
	if err != nil {
		t.Fatal(err)
	}
}

func replace(t *testing.T, path, old, new string) {
	t.Helper()
	content := read(t, path)
	mustSay(t, content, old)
	write(t, path, strings.Replace(content, old, new, 1))
}
