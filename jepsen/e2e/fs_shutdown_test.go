package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"raftmq/jepsen"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
)

// imageOf is the file that holds the file system of a node's data folder.
func imageOf(n *cluster.Node) string { return n.DataDir + ".image" }

func mountImage(n *cluster.Node) error {
	if out, err := exec.Command("mount", "-o", "loop", imageOf(n), n.DataDir).CombinedOutput(); err != nil {
		return fmt.Errorf("mount: %w: %s", err, out)
	}
	return nil
}

// makeFileSystem puts a real file system under a node's data folder, or skips the test.
func makeFileSystem(t *testing.T, n *cluster.Node, kind string) error {
	image := imageOf(n)
	err := errors.Join(os.Mkdir(n.DataDir, 0o755), os.WriteFile(image, nil, 0o600), os.Truncate(image, 4<<30))
	if err != nil {
		return err
	}
	if err := errors.Join(exec.Command("mkfs."+kind, "-q", image).Run(), mountImage(n)); err != nil {
		t.Skipf("needs root, a loop device and mkfs.%s: %v", kind, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(n.DataDir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return os.RemoveAll(filepath.Join(n.DataDir, "lost+found"))
}

// crashFileSystem kills a node, drops its page cache and what its file system's journal has not committed, and mounts
// the file system again.
func crashFileSystem(n *cluster.Node) error {
	const shutdown, noLogFlush = 0x8004587d, 2 // FS_IOC_SHUTDOWN
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Stat(n.DataDir, &own), unix.Stat(imageOf(n), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev { // the machine's own file system must never be shut down
		return fmt.Errorf("%s is not mounted", n.DataDir)
	}
	d, err := os.Open(n.DataDir)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.IoctlSetPointerInt(int(d.Fd()), shutdown, noLogFlush), d.Close(), n.Kill()); err != nil {
		return err
	}
	if err := unix.Unmount(n.DataDir, 0); err != nil {
		return fmt.Errorf("unmount %s: %w", n.DataDir, err)
	}
	return mountImage(n)
}

// TestFileSystemsOfAllNodesCrash loses nothing that was acknowledged. It covers what the Raft log does only on ext4 and
// XFS, and not on faultfs: direct writes, and emptied segments whose blocks are marked as unwritten.
func TestFileSystemsOfAllNodesCrash(t *testing.T) {
	nightly(t)
	for _, kind := range []string{"ext4", "xfs"} {
		t.Run(kind, func(t *testing.T) {
			run(t, jepsen.Config{
				Workload: workload.Config{Client: workload.Raw, Rate: 300, BodySize: 64 << 10},
				Flags:    jepsen.DefaultFlags(),
				Prepare: func(c *cluster.Cluster) (err error) {
					for _, n := range c.Nodes() {
						err = errors.Join(err, makeFileSystem(t, n, kind))
					}
					return err
				},
				Do: func(ctx context.Context, c *cluster.Cluster, rec *history.Recorder) error {
					ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
					defer cancel()
					for range 3 {
						if err := nextSegment(ctx, c.Nodes()[0]); err != nil {
							return err
						}
						if err := step(rec, "power loss", "all", func() error { return crashAll(c) }); err != nil {
							return err
						}
						if _, err := c.WaitServing(ctx); err != nil {
							return err
						}
					}
					return nil
				},
			})
		})
	}
}

// crashAll pauses all nodes at one moment, crashes their file systems and starts them again.
func crashAll(c *cluster.Cluster) error {
	for _, do := range []func(*cluster.Node) error{(*cluster.Node).Pause, crashFileSystem} {
		for _, n := range c.Nodes() {
			if err := do(n); err != nil {
				return err
			}
		}
	}
	return c.StartAll()
}

// nextSegment waits until a node's Raft log has begun another segment.
func nextSegment(ctx context.Context, n *cluster.Node) error {
	for first := ""; ; {
		files, err := filepath.Glob(filepath.Join(n.DataDir, "raft", "wal", "*.wal"))
		if err != nil {
			return err
		}
		if last := len(files) - 1; last >= 0 && first == "" {
			first = files[last]
		} else if last >= 0 && files[last] > first {
			return nil
		}
		if err := sleep(ctx, 300*time.Millisecond); err != nil {
			return fmt.Errorf("%s has begun no segment: %w", n.ID, err)
		}
	}
}
