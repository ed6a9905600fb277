package replica

import (
	"fmt"
	"math/bits"
	"path/filepath"

	"raftmq/cmd/raftmq/config"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/store"

	"github.com/hashicorp/go-hclog"
)

// leastSegments is how many segments a volume must hold. Only whole segments are deleted, and never the one that is
// being written, so a node with fewer can be full for good.
const leastSegments = 4

// checkVolume refuses to form a cluster on a volume that is too small for the segment size, which is fixed from then
// on. It runs before the folder records that size. A node that only joins has no choice, and gets a warning.
func checkVolume(cfg *config.Node, logger hclog.Logger) error {
	if cfg.Dir().BelongsToNode() {
		return nil
	}
	err := volumeProblem(cfg, volumeOf(cfg.DataDir))
	if err != nil && cfg.BootstrapExpect == 0 {
		logger.Warn("this node's disk can become full for good", "reason", err)
		return nil
	}
	return err
}

// volumeOf returns the size of the volume on which a folder is or would be, or 0 if it is not known.
func volumeOf(dir string) int64 {
	for ; ; dir = filepath.Dir(dir) {
		if total := store.StatDisk(dir).Total; total > 0 || dir == filepath.Dir(dir) {
			return total
		}
	}
}

// roomForSegments is what a volume has left beside the Raft log, the reserve and the space that must stay free.
func roomForSegments(cfg *config.Node, volume int64) int64 {
	s := sizesFor(volume)
	if cfg.RaftDir != "" {
		return volume - s.reserve - s.minFree
	}
	slack := 3 * min(64*mib, s.raftLog/2) // spare files, and what arrives during a compaction
	raftLog := min(cfg.RaftSnapshotBytes, s.raftLog) + min(cfg.RaftTrailingBytes, s.raftLog) + slack
	return volume - raftLog - s.reserve - s.minFree
}

func volumeProblem(cfg *config.Node, volume int64) error {
	largest := roomForSegments(cfg, volume) / leastSegments
	if volume == 0 || cfg.MappedFileSizeCommitLog <= largest {
		return nil
	}
	cure := "use a larger volume"
	if largest >= mib {
		cure += ", or --mapped-file-size-commit-log " + quantity.FormatSize(1<<(bits.Len64(uint64(largest))-1)) +
			" on all nodes of a new cluster"
	}
	return fmt.Errorf("--data-dir %s is on a volume of %d MiB, which cannot hold %d commit log segments of %s beside "+
		"the Raft log and the reserve: %s", cfg.DataDir, volume/mib, leastSegments,
		quantity.FormatSize(cfg.MappedFileSizeCommitLog), cure)
}
