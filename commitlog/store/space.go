package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/platform"
)

// Disk is how full one partition is, bytes.
type Disk struct {
	Path        string
	Total, Free int64
	Usable      int64 // of Free, what is not kept for root
}

// Ratio is the part in use as RocketMQ computes it, in whole percent rounded up (0.91): used/(used+usable). -1 when it
// is not known.
func (d Disk) Ratio() float64 {
	used := d.Total - d.Free
	if d.Total <= 0 || used+d.Usable <= 0 {
		return -1
	}
	return math.Ceil(100*float64(used)/float64(used+d.Usable)) / 100
}

// Space is how full the partitions of log, consume queues and key index are. RaftLog is zero without RaftDir.
type Space struct{ CommitLog, ConsumeQueue, Index, RaftLog Disk }

// StatDisk asks the operating system. A path that is not there has no figures.
func StatDisk(path string) Disk {
	space, _ := platform.SpaceOf(path)
	return Disk{Path: path, Total: space.Total, Free: space.Free, Usable: space.Usable}
}

// Space returns the present use of the disks.
func (s *Store) Space() Space {
	space := Space{
		CommitLog:    s.cfg.Disk(filepath.Join(s.cfg.Dir, commitLogDir)),
		ConsumeQueue: s.cfg.Disk(filepath.Join(s.cfg.Dir, queueDir)),
		Index:        s.cfg.Disk(filepath.Join(s.cfg.Dir, indexDir)),
	}
	if s.cfg.RaftDir != "" {
		space.RaftLog = s.cfg.Disk(s.cfg.RaftDir)
	}
	return space
}

// RaftDiskFull reports whether the disk of RaftDir has too little space. Deleting messages does not change that.
func (s *Store) RaftDiskFull(space Space) bool {
	return space.RaftLog.Total > 0 && space.RaftLog.Usable < s.cfg.RaftMinFreeBytes
}

// HasRoomFor reports whether the disk would not count as full with so many more bytes on it.
func (s *Store) HasRoomFor(bytes int64) bool { return s.fullness(s.Space(), bytes) == "" }

// MissingReserve returns how many bytes the store must reserve again before it accepts messages.
func (s *Store) MissingReserve() int64 { return s.reserve.missing() }

// HeldReserve returns how many bytes the store gives up when the disk is full.
func (s *Store) HeldReserve() int64 { return s.reserve.size - s.reserve.missing() }

// MinFreeBytes is the usable space below which the disk counts as full, whatever its size.
func (s *Store) MinFreeBytes() int64 { return s.cfg.MinFreeBytes }

// spaceWatch is the state of the disk check.
type spaceWatch struct {
	// ahead: the next segment could not be created because the disk is full. Set and cleared by the
	// pre-allocation.
	mu    sync.Mutex
	ahead bool

	tight atomic.Bool // little is left: check often
	// A time says little about a fast writer on a small disk, so Apply also asks for a check by bytes.
	wake      chan struct{} // capacity 1
	unchecked int64         // bytes appended since it last did; FSM goroutine only
}

// prepared gets the result of the log's pre-allocation. The writer will soon need a segment that
// could not be created: messages are rejected until it can, before Apply runs into it.
func (s *Store) prepared(err error) {
	noSpace := isNoSpace(err)
	s.space.mu.Lock()
	s.space.ahead = noSpace
	s.space.mu.Unlock()
	if noSpace {
		s.diskFull(true, "no disk space for the next segment")
	}
	s.running.set(FlagNotWriteable, err != nil && !noSpace)
}

// ReleaseReserve is called when Apply or the Raft log needs space and the disk is full, so that messages accepted
// before can be written. The check of the disk may have released it a moment ago.
func (s *Store) ReleaseReserve() {
	s.diskFull(true, "no disk space for the log")
	s.reserve.release()
}

func (s *Store) diskFull(full bool, why string) {
	if !s.running.set(FlagDiskFull, full) {
		return
	}
	space := s.Space()
	if full {
		s.logger.Warn("disk is full, refusing new messages", "reason", why,
			"commit-log-ratio", space.CommitLog.Ratio(),
			"consume-queue-ratio", space.ConsumeQueue.Ratio(), "usable-bytes", space.CommitLog.Usable)
		return
	}
	s.logger.Info("disk has space again", "commit-log-ratio", space.CommitLog.Ratio(),
		"usable-bytes", space.CommitLog.Usable)
}

// tightInterval is how often the disk is checked while little space is left: a second is long
// enough to fill it.
const tightInterval = 50 * time.Millisecond

// appended asks for a check of the disk after each eighth of the space that must stay free.
func (s *Store) appended(bytes int) {
	if s.space.unchecked += int64(bytes); s.space.unchecked >= max(s.cfg.MinFreeBytes/8, 256<<10) {
		s.space.unchecked = 0
		signal(s.space.wake)
	}
}

// spaceLoop ends with the store.
func (s *Store) spaceLoop() {
	for {
		select {
		case <-time.After(s.spaceInterval()):
		case <-s.space.wake:
		case <-s.stop:
			return
		}
		s.checkSpace()
	}
}

func (s *Store) spaceInterval() time.Duration {
	if s.space.tight.Load() {
		return min(tightInterval, s.cfg.SpaceInterval)
	}
	return s.cfg.SpaceInterval
}

// isTight reports whether little space is left on a disk.
func (s *Store) isTight(d Disk) bool { return d.Total > 0 && d.Usable < 8*s.cfg.MinFreeBytes }

// checkSpace sets and clears the disk-full flag, and creates or releases the reserve.
func (s *Store) checkSpace() {
	space := s.Space()
	s.space.tight.Store(s.isTight(space.CommitLog))
	usable := space.CommitLog.Usable
	known := space.CommitLog.Total > 0
	if known && usable < s.cfg.MinFreeBytes/2 && s.reserve.release() {
		s.logger.Warn("released the reserved disk space, the disk is full", "usable-bytes", usable)
	}
	why := s.fullness(space, 0)
	if missing := s.reserve.missing(); why == "" && missing > 0 {
		if why = s.fullness(space, missing); why == "" {
			if err := s.reserve.make(); err != nil {
				why = "cannot reserve disk space: " + err.Error()
			}
		}
	}
	s.diskFull(why != "", why)
}

// fullness returns why the disk would count as full if more bytes of it were used, "" when it would
// not.
func (s *Store) fullness(space Space, more int64) string {
	warning := float64(s.cfg.DiskWarningRatio) / 100
	for _, d := range []Disk{space.CommitLog, space.ConsumeQueue} {
		d.Free, d.Usable = d.Free-more, d.Usable-more
		if ratio := d.Ratio(); ratio > warning {
			return fmt.Sprintf("%s: ratio %.2f, limit %.2f", d.Path, ratio, warning)
		}
		if d.Total > 0 && d.Usable < s.cfg.MinFreeBytes {
			return fmt.Sprintf("%s: %d bytes are usable, and the minimum is %d", d.Path, d.Usable, s.cfg.MinFreeBytes)
		}
	}
	if d := space.RaftLog; s.RaftDiskFull(space) {
		return fmt.Sprintf("%s: %d bytes are usable, and the minimum is %d", d.Path, d.Usable, s.cfg.RaftMinFreeBytes)
	}
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	if s.space.ahead {
		return "no disk space for the next segment"
	}
	return ""
}

// reserve is a file that reserves blocks for messages that were accepted before the disk was found
// to be full: Apply can no longer reject them.
type reserve struct {
	path string
	size int64 // 0: none
	// allocate takes blocks for a file (fallocate).
	allocate func(f *os.File, size int64) error

	mu   sync.Mutex
	have bool // the file is there, with all its blocks
}

const reserveName = "reserve"

// adopt takes over the reserve of an earlier process.
func (r *reserve) adopt() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if info, err := os.Stat(r.path); err == nil && r.size > 0 {
		r.have = info.Size() == r.size && platform.Describe(info).DiskBytes >= r.size
	}
}

// missing is how many bytes make would reserve.
func (r *reserve) missing() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.have {
		return 0
	}
	return r.size
}

// make takes the blocks.
func (r *reserve) make() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.have || r.size == 0 {
		return nil
	}
	if err := r.allocateFile(); err != nil {
		return errors.Join(err, removeIfThere(r.path))
	}
	r.have = true
	return nil
}

// release gives the blocks back, and reports whether there were any.
func (r *reserve) release() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.have {
		return false
	}
	r.have = false
	return os.Remove(r.path) == nil
}

func removeIfThere(path string) error {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (r *reserve) allocateFile() (err error) {
	f, err := os.OpenFile(r.path, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := f.Truncate(r.size); err != nil { // an older one may have been larger
		return err
	}
	err = r.allocate(f, r.size)
	if errors.Is(err, errors.ErrUnsupported) {
		return writeNoise(f, r.size)
	}
	if err != nil {
		return err
	}
	// ZFS reports success and reserves nothing.
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if platform.Describe(info).DiskBytes < r.size {
		return writeNoise(f, r.size)
	}
	return nil
}

// writeNoise reserves blocks by writing random bytes, which no file system can compress or
// deduplicate.
func writeNoise(f *os.File, size int64) error {
	noise := rand.NewChaCha8([32]byte(binary.BigEndian.AppendUint64(make([]byte, 24), uint64(time.Now().UnixNano()))))
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return err
	}
	if _, err := io.CopyN(f, noise, size); err != nil {
		return err
	}
	return f.Sync()
}

func fallocate(f *os.File, size int64) error { return platform.Extend(f, size) }
