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

// Config of a Store. The first group of fields are settings. They have no defaults here, and their table in cmd/raftmq
// describes them; tests use storetest.Complete. Other zero values take the defaults in parentheses.
type Config struct {
	Dir               string // has commitlog/, journal/ and consumequeue/ below it
	SegmentSize       int64
	QueueFileSize     int64 // is rounded up to whole units
	MaxMappedSegments int
	FlushMode         FlushMode
	FlushInterval     time.Duration
	FlushLeastPages   int
	FlushThorough     time.Duration
	SyncFlushTimeout  time.Duration
	// TransientStorePoolSize is the number of write buffers of SegmentSize; 0 turns them off. With them Apply fills
	// memory, and a commit thread carries it to the segments. Readers and dispatch see only what is committed.
	TransientStorePoolSize int
	CommitInterval         time.Duration
	CommitLeastPages       int
	CommitThoroughInterval time.Duration
	PageCacheBusyTimeout   time.Duration
	WarmMappedFile         bool
	// KeepCached is how much of the log's end stays in the page cache in any case; 0 leaves everything to the kernel.
	KeepCached int64
	// HotBytes is how far behind the log's end a message counts as in memory. TransferInMemory limits a Get of such
	// messages, and TransferOnDisk one of others.
	HotBytes                         int64
	TransferInMemory, TransferOnDisk Transfer
	// The key index is built from the whole log when it is switched on later, or its numbers change.
	MessageIndexEnable          bool
	MaxHashSlotNum, MaxIndexNum int
	DiskWarningRatio            int   // percent
	ScrubRate                   int64 // bytes per second; 0 turns the scrub off
	DelayLevels                 record.DelayLevels

	Lock *Lock // of Dir, when it is taken already; Open takes it over, whatever it returns
	// JournalFileSize is the size of a file of the apply journal, a multiple of 64 bytes (4 MiB).
	JournalFileSize int64
	// TableQueues is from how many queues on Open relies on the queue table and reads none of their
	// files (1,000); damage that was done to them while the store was closed is repaired beside
	// readers then.
	TableQueues int
	// AllocateTimeout is how long making the next segment ahead may take before messages are
	// refused, if little is left of the present one (5 s, as RocketMQ waits for a file).
	AllocateTimeout time.Duration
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
	Logger     hclog.Logger
	// OnFatal is called once when the node must stop: a local disk error in the append path, a
	// failed flush, a dead dispatcher. Default: panic. It runs on a goroutine that Close waits for,
	// or on a caller's: it must return soon and close the store on another one.
	OnFatal func(error)

	// PointInterval is how often queues and log are flushed and the recovery points move, when
	// there is something new (5 s); PointBytes of new log move them at once (64 MiB). A restart
	// verifies and dispatches again what is behind the points.
	PointInterval time.Duration
	PointBytes    int64

	// AllocateStep is how many bytes of a log segment are taken ahead of need (64 MiB).
	AllocateStep int64
	// MinFreeBytes is the usable space below which the disk counts as full, whatever DiskWarningRatio says.
	MinFreeBytes int64
	// RaftDir is a folder on another disk, to which each message is written before it comes here ("": none). With
	// less than RaftMinFreeBytes usable there, the disk counts as full too.
	RaftDir          string
	RaftMinFreeBytes int64
	// ReserveBytes is the size of a file that reserves disk space for messages that were accepted
	// before the disk was found to be full (0: none). As long as it cannot be created, the disk
	// counts as full.
	ReserveBytes int64
	// ForcedCleaningRatio returns the percent of the disk above which retention deletes messages that have not expired.
	// Well below that ratio, deleted segments are freed slowly. If it is nil, they are freed at once.
	ForcedCleaningRatio func() int
	// SpaceInterval is how often the disk space is checked (1 s), with Disk (StatDisk).
	SpaceInterval time.Duration
	Disk          func(path string) Disk
	// PinTimeout is how long a reader of old segments may be idle before they are removed anyway
	// (destroyMapedFileIntervalForcibly, 120 s).
	PinTimeout time.Duration
	Now        func() time.Time // (time.Now)

	// FS holds log, journal and queue files (the operating system's); tests replace it.
	FS mappedfile.FS
}

func (c *Config) ensureDefaults() {
	c.QueueFileSize = (c.QueueFileSize + consumequeue.UnitSize - 1) / consumequeue.UnitSize * consumequeue.UnitSize
	c.TableQueues = cmp.Or(c.TableQueues, 1000)
	c.AllocateTimeout = cmp.Or(c.AllocateTimeout, 5*time.Second)
	c.PointInterval = cmp.Or(c.PointInterval, 5*time.Second)
	c.PointBytes = cmp.Or(c.PointBytes, 64<<20)
	c.SpaceInterval = cmp.Or(c.SpaceInterval, time.Second)
	c.PinTimeout = cmp.Or(c.PinTimeout, 2*time.Minute)
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	if c.OnFatal == nil {
		c.OnFatal = func(err error) { panic(err) }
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
	case min(c.FlushInterval, c.SyncFlushTimeout, c.CommitInterval, c.PageCacheBusyTimeout) <= 0,
		min(c.TransferInMemory.Msgs, c.TransferOnDisk.Msgs, len(c.DelayLevels)) <= 0:
		return errors.New("store: intervals, timeouts, transfer limits and delay levels are required")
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
