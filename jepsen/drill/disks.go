package drill

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"raftmq/jepsen/faultfs"
)

// diskDrills are incidents of disks. They mount file systems, so they need root.
func diskDrills() []Drill {
	small := []string{"--mapped-file-size-commit-log", "1MiB", "--max-message-size", "256KiB",
		"--raft-snapshot-bytes", "2MiB", "--raft-trailing-bytes", "1MiB", "--clean-resource-interval", "1s"}
	lost := groupSign("RaftMQMessagesLost", "is losing messages", "losing")
	lost.remembered = true
	return []Drill{{
		Name:  "disk-deletes",
		About: "another topic fills the disks, and messages of a group that is behind are deleted",
		Signs: []Sign{
			{Alert: "RaftMQDiskFull", status: `the oldest messages are being deleted`},
			lost,
		},
		panels:  []string{"Messages lost unread", "Unread messages at risk", "Bytes deleted"},
		flags:   small,
		stock:   true,
		prepare: smallDisks,
		cause:   overfill,
	}, {
		Name:  "disk-full",
		About: "the disks are full, with deletion turned off, and a timer message is due",
		Signs: []Sign{
			{Alert: "RaftMQStoreRefuses", status: `store refuses messages`},
			{Alert: "RaftMQTimersOverdue", status: `imer messages are .* late`},
		},
		panels:  []string{"Delay of timer messages"},
		flags:   append(small, "--clean-file-forcibly-enable=false"),
		prepare: smallDisks,
		cause: func(s *site) func() {
			free := s.fillDisks(80) // This takes long on a busy machine, and the disks must be full in time.
			_, err := s.try("reminder\n", "produce", "--topic", topic, "--delay", "30s")
			s.must(err)
			s.fillDisks(92)
			return free
		},
	}, {
		Name:    "disk-filling",
		About:   "the disks are close to the limit at which unexpired messages are deleted",
		Signs:   []Sign{{Alert: "RaftMQDiskFilling", status: `Above 85 % the oldest messages are deleted.*billing`}},
		panels:  []string{"Time until a disk is full"},
		flags:   small,
		prepare: smallDisks,
		cause:   nearlyFill,
	}, slowDisks()}
}

const smallDiskBytes = 512 << 20

func smallDisks(s *site) {
	for _, n := range s.cluster.Nodes() {
		s.must(os.MkdirAll(n.DataDir, 0o755))
		if err := unix.Mount("tmpfs", n.DataDir, "tmpfs", 0, fmt.Sprint("size=", smallDiskBytes)); err != nil {
			s.must(fmt.Errorf("mount a small file system, which needs root: %w", err))
		}
		s.atEnd(func() { s.err = errors.Join(s.err, unix.Unmount(n.DataDir, unix.MNT_DETACH)) })
	}
}

// fillDisks puts a file on each node's disk, so that the given percentage of it is in use.
func (s *site) fillDisks(percent int64) (free func()) {
	var paths []string
	for _, n := range s.cluster.Nodes() {
		var st unix.Statfs_t
		s.must(unix.Statfs(n.DataDir, &st))
		f, err := os.CreateTemp(n.DataDir, "ballast")
		s.must(err)
		size := int64(st.Bavail)*st.Bsize - smallDiskBytes*(100-percent)/100
		s.must(errors.Join(unix.Fallocate(int(f.Fd()), 0, 0, size), f.Close()))
		paths = append(paths, f.Name())
	}
	return func() {
		for _, path := range paths {
			s.must(os.Remove(path))
		}
	}
}

func overfill(s *site) (cure func()) {
	s.readOne(sickGroup)
	s.fill("logs", 8)
	free := s.fillDisks(85)
	stop := s.produce("logs", 16<<10, time.Second)
	return func() {
		stop()
		free()
	}
}

// nearlyFill checks at its cure that the alert has come before any deletion.
func nearlyFill(s *site) (cure func()) {
	s.readOne(sickGroup)
	s.fill("logs", 3)
	free := s.fillDisks(82)
	return func() {
		st, err := s.leader().Status(s.limited())
		s.must(err)
		if st.LogMin != 0 {
			s.must(fmt.Errorf("the log was deleted up to offset %d already", st.LogMin))
		}
		free()
	}
}

func slowDisks() Drill {
	var delay atomic.Int64
	hook := func(op faultfs.Op, path string) syscall.Errno {
		if op == faultfs.Sync && strings.HasSuffix(path, ".wal") {
			time.Sleep(time.Duration(delay.Load()))
		}
		return 0
	}
	return Drill{
		Name:  "slow-disks",
		About: "each fsync of the Raft logs takes 0.6 s",
		Signs: []Sign{{Alert: "RaftMQSlowSends", status: `ends are slow`}},
		prepare: func(s *site) {
			for _, n := range s.cluster.Nodes() {
				s.must(os.MkdirAll(n.DataDir, 0o755))
				disk, err := faultfs.Mount(n.DataDir, filepath.Join(filepath.Dir(n.DataDir), "disk"))
				s.must(err)
				s.atEnd(func() { s.err = errors.Join(s.err, disk.Close()) })
				disk.SetHook(hook)
			}
		},
		cause: func(*site) func() {
			delay.Store(int64(600 * time.Millisecond))
			return func() { delay.Store(0) }
		},
	}
}
