// Package storetest makes stores for the tests of other packages.
package storetest

import (
	"bytes"
	"cmp"
	"net/netip"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
)

// Complete gives the settings that a test has left out the values that a server has by default. A negative ScrubRate
// turns the scrub off.
func Complete(c store.Config) store.Config {
	c.SegmentSize = cmp.Or(c.SegmentSize, 1<<30)
	c.QueueFileSize = cmp.Or(c.QueueFileSize, 6_000_000)
	c.MaxMappedSegments = cmp.Or(c.MaxMappedSegments, 128)
	c.FlushInterval = cmp.Or(c.FlushInterval, 500*time.Millisecond)
	c.FlushLeastPages = cmp.Or(c.FlushLeastPages, 4)
	c.FlushThorough = cmp.Or(c.FlushThorough, 10*time.Second)
	c.SyncFlushTimeout = cmp.Or(c.SyncFlushTimeout, 5*time.Second)
	c.CommitInterval = cmp.Or(c.CommitInterval, 200*time.Millisecond)
	c.CommitLeastPages = cmp.Or(c.CommitLeastPages, 4)
	c.CommitThoroughInterval = cmp.Or(c.CommitThoroughInterval, 200*time.Millisecond)
	c.PageCacheBusyTimeout = cmp.Or(c.PageCacheBusyTimeout, time.Second)
	c.HotBytes = cmp.Or(c.HotBytes, store.MemoryBytes()/100*40)
	c.TransferInMemory = cmp.Or(c.TransferInMemory, store.Transfer{Bytes: 256 << 10, Msgs: 32})
	c.TransferOnDisk = cmp.Or(c.TransferOnDisk, store.Transfer{Bytes: 64 << 10, Msgs: 8})
	c.MaxHashSlotNum = cmp.Or(c.MaxHashSlotNum, 5_000_000)
	c.MaxIndexNum = cmp.Or(c.MaxIndexNum, 20_000_000)
	c.DiskWarningRatio = cmp.Or(c.DiskWarningRatio, 90)
	c.ScrubRate = max(cmp.Or(c.ScrubRate, 16<<20), 0)
	if c.DelayLevels == nil {
		c.DelayLevels = record.DefaultLevels()
	}
	return c
}

// Filled is an open store with n entries of one message of size bytes.
func Filled(t *testing.T, dir string, n, size int) *store.Store {
	t.Helper()
	s, err := store.Open(Complete(store.Config{
		Dir:         dir,
		SegmentSize: 1 << 20,
		OnFatal:     func(err error) { t.Errorf("fatal: %v", err) },
	}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	for i := range n {
		b := record.Append(nil, &record.Message{
			Topic:          []byte("T"),
			BornHost:       netip.MustParseAddrPort("127.0.0.1:1"),
			StoreHost:      netip.MustParseAddrPort("127.0.0.1:2"),
			BornTimestamp:  1,
			StoreTimestamp: int64(1 + i),
			Body:           bytes.Repeat([]byte{byte(i)}, size),
		})
		if err := s.BeginEntry(uint64(i+1), 1); err != nil {
			t.Fatal(err)
		}
		if _, err := s.Append([]byte("T"), 0, b, 1); err != nil {
			t.Fatal(err)
		}
		if err := s.EndEntry(); err != nil {
			t.Fatal(err)
		}
	}
	s.Publish()
	if err := s.FlushAll(); err != nil {
		t.Fatal(err)
	}
	return s
}
