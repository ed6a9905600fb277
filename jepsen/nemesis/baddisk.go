package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/faultfs"
	"raftmq/transport/api"
)

// diskFault is what a disk does to the operations that it hits.
type diskFault struct {
	what string
	hits func(op faultfs.Op, path string) bool
	fail func() syscall.Errno // may block until it is over
}

// badDisk makes the target's disk fail. Operations that it hits are counted; the process stays
// up, or the run is not valid.
func badDisk(draw func(rng *rand.Rand, over <-chan struct{}) diskFault) func(context.Context, *site) (*damage, error) {
	return func(_ context.Context, s *site) (*damage, error) {
		n := s.target
		w := &damage{nodes: []*cluster.Node{n}}
		disk := s.disks[n]
		if disk == nil {
			return w, fmt.Errorf("nemesis: %s has no disk that can fail", n.ID)
		}
		var hits, asked atomic.Int64
		over := make(chan struct{})
		end := sync.OnceFunc(func() { close(over) })
		fault := draw(s.rng, over)
		w.heal = func(ctx context.Context) (string, error) {
			disk.SetHook(nil)
			end()
			if hits.Load() == 0 {
				return "", fmt.Errorf("%w: %s asked its disk %d times and was never hit", ErrNoEffect, n.ID,
					asked.Load())
			}
			took, err := well(ctx, s.c, n)
			return fmt.Sprintf("%d operations were hit; %s was well %v after its disk", hits.Load(), n.ID,
				took.Round(10*time.Millisecond)), err
		}
		disk.SetHook(func(op faultfs.Op, path string) syscall.Errno {
			asked.Add(1)
			if !fault.hits(op, path) {
				return 0
			}
			hits.Add(1)
			return fault.fail()
		})
		w.proof = fault.what
		return w, nil
	}
}

// wellTimeout is how long a node may take to trust its disk again: it probes, and waits the longer
// the more often that failed.
const wellTimeout = 2 * time.Minute

// well waits until a node is a member as any other: it answers, has caught up, and has nothing to say against its disk.
func well(ctx context.Context, c *cluster.Cluster, n *cluster.Node) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, wellTimeout)
	defer cancel()
	began := time.Now()
	_, err := n.WaitStatus(ctx, "being well", func(st api.NodeStatus) bool { return st.DiskProblem == "" })
	if err == nil {
		err = caughtUp(ctx, c, n)
	}
	return time.Since(began), err
}

func raftLog(path string) bool { return strings.HasPrefix(path, "raft/wal/") }

// changes tells whether an operation puts something on the disk.
func changes(op faultfs.Op) bool { return op != faultfs.Name }

// fails is a fault with an error for each operation that it hits.
func fails(what string, errno syscall.Errno, hits func(op faultfs.Op, path string) bool) diskFault {
	return diskFault{what: what, hits: hits, fail: func() syscall.Errno { return errno }}
}

func all(faultfs.Op, string) bool { return true }

func isSync(op faultfs.Op, _ string) bool { return op == faultfs.Sync }

// ioErrors: all of the disk fails, or the Raft log's part of it, or syncs.
func ioErrors(rng *rand.Rand, _ <-chan struct{}) diskFault {
	switch rng.IntN(3) {
	case 0:
		return fails("EIO for all that is written", syscall.EIO, all)
	case 1:
		// A disk that is bad for one kind of file is bad for a probe of it.
		return fails("EIO for the Raft log", syscall.EIO, func(op faultfs.Op, path string) bool {
			return changes(op) && (raftLog(path) || strings.Contains(path, "probe"))
		})
	default:
		return fails("EIO for every sync", syscall.EIO, isSync)
	}
}

// noSpace: there is no room for anything more, as of now.
func noSpace(*rand.Rand, <-chan struct{}) diskFault {
	return fails("ENOSPC for all that is written", syscall.ENOSPC, func(op faultfs.Op, _ string) bool {
		return op == faultfs.Write || op == faultfs.Allocate
	})
}

// readOnly: the file system was mounted again, to be read only.
func readOnly(*rand.Rand, <-chan struct{}) diskFault {
	return fails("EROFS for all that is written", syscall.EROFS, all)
}

// stall: syncs hang until it is over.
func stall(_ *rand.Rand, over <-chan struct{}) diskFault {
	return diskFault{
		what: "syncs hang",
		hits: isSync,
		fail: func() syscall.Errno {
			<-over
			return 0
		},
	}
}

// slowSyncs: each sync takes so much more.
func slowSyncs(rng *rand.Rand, over <-chan struct{}) diskFault {
	d := 50*time.Millisecond + time.Duration(rng.Int64N(int64(450*time.Millisecond)))
	return diskFault{
		what: fmt.Sprintf("each sync takes %v more", d.Round(time.Millisecond)),
		hits: isSync,
		fail: func() syscall.Errno {
			t := time.NewTimer(d)
			defer t.Stop()
			select {
			case <-t.C:
			case <-over:
			}
			return 0
		},
	}
}
