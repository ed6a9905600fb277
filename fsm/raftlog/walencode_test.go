package raftlog

import (
	"bytes"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	walfs "github.com/hashicorp/raft-wal/fs"
)

// TestSegmentsAreThoseOfRaftWAL: new and reopened segments get the bytes that raft-wal alone writes.
func TestSegmentsAreThoseOfRaftWAL(t *testing.T) {
	const size = 256 << 10
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ownDir, plainDir := t.TempDir(), t.TempDir()
	source := rand.NewChaCha8([32]byte{})
	random, index := rand.New(source), uint64(40)
	batch := func(n, bits int) (logs []*raft.Log) {
		for range n {
			index++
			l := &raft.Log{Index: index, Term: index / 7, Type: raft.LogType(index % 6), AppendedAt: time.Now()}
			l.Data = make([]byte, random.IntN(1<<random.IntN(bits)))
			_, _ = source.Read(l.Data)
			logs = append(logs, l)
		}
		return withSums(logs)
	}
	for range 3 {
		own, err := openWAL(ownDir, size, hclog.NewNullLogger(), walfs.New(), nil)
		check(err)
		plain, err := wal.Open(plainDir, wal.WithSegmentSize(size))
		check(err)
		// The last batch is small, so that no segment is being replaced at Close.
		for _, logs := range [][]*raft.Log{batch(1, 8), batch(16, 20), batch(3, 14), batch(16, 20), batch(1, 1)} {
			check(own.StoreLogs(logs))
			check(plain.StoreLogs(logs))
		}
		if own.StoreLog(&raft.Log{Index: index + 2}) == nil {
			t.Fatal("an entry after a gap was stored")
		}
		check(own.Close())
		check(plain.Close())
	}
	files, err := filepath.Glob(filepath.Join(plainDir, "*"+walFileSuffix))
	if len(files) < 3 {
		t.Fatalf("segments %v, %v", files, err)
	}
	for _, file := range files {
		want, err := os.ReadFile(file)
		check(err)
		got, err := os.ReadFile(filepath.Join(ownDir, filepath.Base(file)))
		check(err)
		if !bytes.Equal(bytes.TrimRight(got, "\x00"), bytes.TrimRight(want, "\x00")) {
			t.Errorf("%s differs", filepath.Base(file))
		}
	}
}
