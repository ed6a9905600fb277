package operator

import (
	"testing"

	"raftmq/commitlog/store"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/retention"
	"raftmq/transport/api"
)

// TestStatusTellsBothDisksApart: tools show these figures, and the leader judges its followers' room by them.
func TestStatusTellsBothDisksApart(t *testing.T) {
	const gib = 1 << 30
	raftDir := t.TempDir()
	disk := func(path string) store.Disk {
		if path == raftDir {
			return store.Disk{Path: path, Total: 8 * gib, Free: 2 * gib, Usable: gib}
		}
		return store.Disk{Path: path, Total: 100 * gib, Free: 70 * gib, Usable: 30 * gib}
	}
	for needed, full := range map[int64]bool{gib: false, gib + 1: true} {
		files := store.Config{RaftDir: raftDir, RaftMinFreeBytes: needed, Disk: disk}
		node := messagingtest.Open(t, messagingtest.Settings(), files)
		var s api.NodeStatus
		New(Config{Store: node.Store, Tables: node.Tables, Disk: &retention.Watch{}, Now: node.Now}).diskStatus(&s)
		if s.DiskRatio != 0.5 || s.DiskFree != 30*gib || s.DiskTotal != 100*gib {
			t.Errorf("the data's disk has %d of %d bytes free, and the ratio %v", s.DiskFree, s.DiskTotal, s.DiskRatio)
		}
		if s.RaftDiskFree != gib || s.RaftDiskTotal != 8*gib || s.Disk.RaftDiskFull != full {
			t.Errorf("the log needs %d bytes, and has %d of %d: %+v", needed, s.RaftDiskFree, s.RaftDiskTotal, s.Disk)
		}
	}
}
