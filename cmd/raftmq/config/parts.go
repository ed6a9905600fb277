package config

import (
	"cmp"

	"raftmq/commitlog/store"
	"raftmq/fsm/retention"
	"raftmq/fsm/transaction"
)

// Store returns the store's share of the settings.
func (c *Node) Store() store.Config {
	s := store.Config{
		Dir:                    c.Dir().Store(),
		SegmentSize:            c.MappedFileSizeCommitLog,
		QueueFileSize:          c.MappedFileSizeConsumeQueue,
		MaxMappedSegments:      c.MaxMappedSegments,
		FlushInterval:          c.FlushIntervalCommitLog,
		FlushLeastPages:        cmp.Or(c.FlushCommitLogLeastPages, -1),
		FlushThorough:          c.FlushCommitLogThoroughInterval,
		SyncFlushTimeout:       c.SyncFlushTimeout,
		PageCacheBusyTimeout:   c.OSPageCacheBusyTimeout,
		CommitInterval:         c.CommitIntervalCommitLog,
		CommitLeastPages:       cmp.Or(c.CommitCommitLogLeastPages, -1),
		CommitThoroughInterval: c.CommitCommitLogThoroughInterval,
		WarmMappedFile:         c.WarmMappedFileEnable,
		HotBytes:               cmp.Or(store.MemoryBytes()/100*int64(c.AccessMessageInMemoryMaxRatio), -1),
		TransferInMemory: store.Transfer{
			Bytes: int(c.MaxTransferBytesOnMessageInMemory),
			Msgs:  c.MaxTransferCountOnMessageInMemory,
		},
		TransferOnDisk: store.Transfer{
			Bytes: int(c.MaxTransferBytesOnMessageInDisk),
			Msgs:  c.MaxTransferCountOnMessageInDisk,
		},
		MessageIndexEnable: c.MessageIndexEnable,
		MaxHashSlotNum:     c.MaxHashSlotNum,
		MaxIndexNum:        c.MaxIndexNum,
		DiskWarningRatio:   c.DiskSpaceWarningLevelRatio,
		ScrubRate:          cmp.Or(c.ScrubRate, -1),
		MaxMessageSize:     int(c.MaxMessageSize),
		DelayLevels:        c.DelayLevels(),
		Now:                c.Now,
	}
	if c.FlushDiskType == SyncFlush {
		s.FlushMode = store.SyncFlush
	}
	if c.TransientStorePoolEnable {
		s.TransientStorePoolSize = c.TransientStorePoolSize
	}
	switch c.PageCacheReuse {
	case "on":
		s.KeepCached = store.ReuseKeepsCached
	case "off":
		s.KeepCached = -1
	}
	return s
}

// Retention returns the limits by which old messages are deleted.
func (c *Node) Retention() retention.Limits {
	hours, _ := retention.ParseDeleteWhen(c.DeleteWhen) // The table has checked it.
	return retention.Limits{
		FileReservedTime:   c.FileReservedTime,
		DeleteWhen:         hours,
		MaxUsedRatio:       c.DiskMaxUsedSpaceRatio,
		CleanForciblyRatio: c.DiskSpaceCleanForciblyRatio,
		CleanForcibly:      c.CleanFileForciblyEnable,
	}
}

// Transactions returns the limits by which open transactions are checked.
func (c *Node) Transactions() transaction.Limits {
	return transaction.Limits{
		Timeout:  c.TransactionTimeout,
		Interval: c.TransactionCheckInterval,
		MaxCheck: c.TransactionCheckMax,
		MaxAge:   c.FileReservedTime,
	}
}
