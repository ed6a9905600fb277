package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"

	"raftmq/commitlog"
	"raftmq/commitlog/consumequeue"
	"raftmq/commitlog/keyindex"
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/record"
	"raftmq/flush"
)

// FlushMode is flushDiskType.
type FlushMode uint8

// Flush modes.
const (
	AsyncFlush FlushMode = iota
	SyncFlush
)

// Config of a Store. Zero values take the defaults in parentheses.
type Config struct {
	Dir           string // root: commitlog/, journal/, consumequeue/ below it
	Lock          *Lock  // of Dir, when it is taken already; Open takes it over, whatever it returns
	SegmentSize   int64  // mappedFileSizeCommitLog, cluster-wide (1 GiB)
	QueueFileSize int64  // mappedFileSizeConsumeQueue, rounded up to 20 (6,000,000)
	// JournalFileSize is the size of a file of the apply journal, a multiple of 64 bytes (4 MiB).
	JournalFileSize int64
	// TableQueues is from how many queues on Open relies on the queue table and reads none of their
	// files (1,000); damage that was done to them while the store was closed is repaired beside
	// readers then.
	TableQueues      int
	MaxMessageSize   int // (4 MiB)
	FlushMode        FlushMode
	FlushInterval    time.Duration // flushIntervalCommitLog (500 ms)
	FlushLeastPages  int           // flushCommitLogLeastPages (4; negative: 0)
	FlushThorough    time.Duration // flushCommitLogThoroughInterval (10 s)
	SyncFlushTimeout time.Duration // (5 s)
	// MaxMappedSegments bounds how many segments are mapped at a time; others are mapped again when
	// they are read (128; negative: all are mapped).
	MaxMappedSegments int
	// AllocateTimeout is how long making the next segment ahead may take before messages are
	// rejected, if little is left of the present one (5 s, as RocketMQ waits for a file).
	AllocateTimeout time.Duration
	// TransientStorePoolSize is how many write buffers of SegmentSize the log has (0: none,
	// RocketMQ's transientStorePoolEnable with 5): Apply fills memory then, and a commit thread
	// carries it to the segments. Readers and dispatch see what is committed. ASYNC_FLUSH only.
	// CommitInterval (200 ms), CommitLeastPages (4) and CommitThoroughInterval (200 ms) are its
	// commitIntervalCommitLog and the like.
	TransientStorePoolSize                 int
	CommitInterval, CommitThoroughInterval time.Duration
	CommitLeastPages                       int // negative: 0
	// HotBytes is how far behind the log's end a message counts as still in memory
	// (accessMessageInMemoryMaxRatio: 40 % of the machine's memory; negative: nothing does).
	// TransferInMemory (262,144 bytes, 32 messages) and TransferOnDisk (65,536 bytes, 8 messages)
	// bound a Get of such messages and of others.
	HotBytes                         int64
	TransferInMemory, TransferOnDisk Transfer
	// KeepCached is how much of the log's end stays in the page cache in any case (negative: everything, as far as the
	// kernel keeps it; 64 MiB where the machine hands free memory back to its host, everything elsewhere).
	KeepCached int64
	// WarmMappedFile brings segments that were made ahead into memory and locks them there (warmMapedFileEnable).
	WarmMappedFile bool
	// VerifyBytes is how much of the log below the recovery point Open verifies, in whole entries
	// (64 MiB; negative: nothing).
	VerifyBytes int64
	// Snapshot returns the position of the newest snapshot whose log bytes are in this store, zero
	// when there is none. Asked when the journal or its recovery point is lost; nil: the node does
	// not start then.
	Snapshot func() (Position, error)
	// RaftLast and BeforePoint are for a Raft log that syncs on a timer; see commitlog.Config.
	RaftLast    func() (uint64, error)
	BeforePoint func() error
	// Copies returns the nodes to fetch damaged log bytes from, best first; it is called on the
	// repair's goroutine. If it is set, damage neither prevents the store from opening nor stops
	// it: damaged bytes are not served before they are repaired, all others are.
	Copies func(context.Context) []Copy
	// Sums is the checksum of a whole sealed segment that the replicas have agreed on (CRC-32C),
	// false when there is none. OnDiverged is called when this node's segment has another one,
	// although each of its entries is what the journal says. nil: there are none.
	Sums       func(segment int64) (sum uint32, ok bool)
	OnDiverged func(from, to int64, err error)
	// ScrubRate is how many bytes of log are verified a second, again and again (16 MiB; negative: none).
	ScrubRate int64
	Logger    hclog.Logger
	// OnFatal is called once when the node must stop: a local disk error in the append path, a
	// failed flush, a dead dispatcher. Default: panic. It runs on a goroutine that Close waits for,
	// or on a caller's: it must return soon and close the store on another one.
	OnFatal func(error)

	// DelayLevels decides the deliver times in the schedule topic's queues; the same on all
	// nodes (RocketMQ's eighteen, record.DefaultLevels).
	DelayLevels record.DelayLevels
	// PointInterval is how often queues and log are flushed and the recovery points move, when
	// there is something new (5 s); PointBytes of new log move them at once (64 MiB). A restart
	// verifies and dispatches again what is behind the points.
	PointInterval time.Duration
	PointBytes    int64

	// MessageIndexEnable keeps the key index, of files with MaxHashSlotNum slots (5,000,000) and
	// MaxIndexNum entries (20,000,000; one less can be used). Local; other numbers build the
	// index again. Switched on later it is built from the whole log.
	MessageIndexEnable          bool
	MaxHashSlotNum, MaxIndexNum int

	// AllocateStep is how many bytes of a log segment are taken ahead of need (64 MiB).
	AllocateStep int64
	// DiskWarningRatio is the percentage of a partition in use above which the disk counts as full
	// and messages are rejected (diskSpaceWarningLevelRatio, 90); MinFreeBytes the least usable
	// space on top of it (0: none).
	DiskWarningRatio int
	MinFreeBytes     int64
	// ReserveBytes is the size of a file that reserves disk space for messages that were accepted
	// before the disk was found to be full (0: none). As long as it cannot be created, the disk
	// counts as full.
	ReserveBytes int64
	// SpaceInterval is how often the disk space is checked (1 s), with Disk (StatDisk).
	SpaceInterval time.Duration
	Disk          func(path string) Disk
	// PageCacheBusyTimeout is how long one Apply batch may take before messages are refused as
	// OS_PAGECACHE_BUSY (osPageCacheBusyTimeOutMills, 1 s).
	PageCacheBusyTimeout time.Duration
	// PinTimeout is how long a reader of old segments may be idle before they are removed anyway
	// (destroyMapedFileIntervalForcibly, 120 s).
	PinTimeout time.Duration
	Now        func() time.Time // (time.Now)

	// FS holds log, journal and queue files (the operating system's); tests replace it.
	FS mappedfile.FS
}

func (c *Config) ensureDefaults() {
	c.SegmentSize = cmp.Or(c.SegmentSize, 1<<30)
	c.QueueFileSize = cmp.Or(c.QueueFileSize, consumequeue.DefaultFileSize)
	c.QueueFileSize = (c.QueueFileSize + consumequeue.UnitSize - 1) / consumequeue.UnitSize * consumequeue.UnitSize
	c.TableQueues = cmp.Or(c.TableQueues, 1000)
	c.MaxMessageSize = cmp.Or(c.MaxMessageSize, 4<<20)
	c.FlushInterval = cmp.Or(c.FlushInterval, 500*time.Millisecond)
	c.SyncFlushTimeout = cmp.Or(c.SyncFlushTimeout, 5*time.Second)
	c.AllocateTimeout = cmp.Or(c.AllocateTimeout, 5*time.Second)
	c.HotBytes = cmp.Or(c.HotBytes, MemoryBytes()/100*40)
	if c.KeepCached == 0 && mappedfile.FreeMemoryLeaves() {
		c.KeepCached = ReuseKeepsCached
	}
	c.TransferInMemory.ensureDefaults(transferInMemory)
	c.TransferOnDisk.ensureDefaults(transferOnDisk)
	c.ScrubRate = cmp.Or(c.ScrubRate, DefaultScrubRate)
	c.PointInterval = cmp.Or(c.PointInterval, 5*time.Second)
	c.PointBytes = cmp.Or(c.PointBytes, 64<<20)
	c.DiskWarningRatio = cmp.Or(c.DiskWarningRatio, 90)
	c.SpaceInterval = cmp.Or(c.SpaceInterval, time.Second)
	c.PageCacheBusyTimeout = cmp.Or(c.PageCacheBusyTimeout, time.Second)
	c.PinTimeout = cmp.Or(c.PinTimeout, 2*time.Minute)
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	if c.OnFatal == nil {
		c.OnFatal = func(err error) { panic(err) }
	}
	if c.DelayLevels == nil {
		c.DelayLevels = record.DefaultLevels()
	}
	if c.Disk == nil {
		c.Disk = StatDisk
	}
	if c.Now == nil {
		c.Now = time.Now
	}
}

// MaxSegmentSize is the largest multiple of a page that a record's size and a queue unit's, 32 bits
// with a sign, can hold.
const MaxSegmentSize = 1<<31 - 4096

func (c *Config) validate() error {
	switch {
	case c.Dir == "":
		return errors.New("store: no data folder given")
	case c.SegmentSize < 4096 || c.SegmentSize%4096 != 0 || c.SegmentSize > MaxSegmentSize:
		return fmt.Errorf("store: segment size %d: must be a multiple of 4096 below 2 GiB", c.SegmentSize)
	case c.QueueFileSize < consumequeue.UnitSize:
		return fmt.Errorf("store: queue file size %d: must be positive", c.QueueFileSize)
	case c.DiskWarningRatio < 1 || c.DiskWarningRatio > 100:
		return fmt.Errorf("store: disk warning ratio %d: must be 1 to 100 percent", c.DiskWarningRatio)
	case c.MinFreeBytes < 0 || c.ReserveBytes < 0:
		return fmt.Errorf("store: least free %d, reserve %d bytes: must not be negative", c.MinFreeBytes,
			c.ReserveBytes)
	case c.TransientStorePoolSize < 0:
		return fmt.Errorf("store: transient store pool of %d: must not be negative", c.TransientStorePoolSize)
	case c.TransientStorePoolSize > 0 && c.FlushMode == SyncFlush:
		return errors.New("store: the transient store pool works with ASYNC_FLUSH only, as in RocketMQ")
	case c.FlushMode > SyncFlush:
		return fmt.Errorf("store: flush mode %d: 0 (async) or 1 (sync)", c.FlushMode)
	}
	index := keyindex.Config{Slots: c.MaxHashSlotNum, Entries: c.MaxIndexNum}
	return index.Validate()
}

// Sentinel errors.
var (
	// ErrClosed: the store was closed.
	ErrClosed = errors.New("store: closed")
	// ErrNotFound: no record begins at the physical offset.
	ErrNotFound = errors.New("store: no record at this offset")
	// ErrFlushTimeout: not durable in time; it may become so later (FLUSH_DISK_TIMEOUT).
	ErrFlushTimeout = flush.ErrTimeout
	// ErrLocked: another store, in this or another process, uses the folder.
	ErrLocked = errors.New("store: data folder is in use")
	// ErrFolder: the folder is of another format, segment size or program.
	ErrFolder = errors.New("store: unusable data folder")
	// ErrStopped: the store has failed (OnFatal was called) and no longer works.
	ErrStopped = errors.New("store: stopped by an earlier error")
	// ErrRecords: what Append was given is not n records of this topic and queue, or the topic or
	// queue id can't be one.
	ErrRecords = commitlog.ErrRecords
	// ErrDiverged: the log is not what snapshot or entries say. The node must stop.
	ErrDiverged = commitlog.ErrDiverged
	// ErrInstall: the bytes of an installation are not a valid log.
	ErrInstall = errors.New("store: bytes to install are not a valid log")
)

// ReuseKeepsCached is Config.KeepCached where the log reuses its pages of the page cache.
const ReuseKeepsCached = 64 << 20
