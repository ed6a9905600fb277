package consumequeue

import (
	"os"
	"path/filepath"
	"testing"

	"raftmq/commitlog/platform"
)

// Thousands of short queues must not take the disk space of a whole file each.
func TestAShortQueueTakesLittleDiskSpace(t *testing.T) {
	const fileSize = 300_000 * UnitSize
	dir := filepath.Join(t.TempDir(), "consumequeue")
	set, err := Open(Config{Dir: dir, FileSize: fileSize}, Point{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer set.Close()
	w := &world{t: t, set: set, batch: set.NewBatch(), want: map[string][]Unit{}}
	w.add("short", 0, 0)
	w.write()

	info, err := os.Stat(filepath.Join(dir, "short", "0", "00000000000000000000"))
	if err != nil {
		t.Fatal(err)
	}
	if taken := platform.Describe(info).DiskBytes; taken > 4*DefaultAllocateStep {
		t.Errorf("a queue with one message takes %d bytes of the disk", taken)
	}
}
