package config

import (
	"raftmq/commitlog/mappedfile"
	"raftmq/commitlog/store"
	"raftmq/fsm/objects/bucket"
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
		FlushLeastPages:        c.FlushCommitLogLeastPages,
		FlushThorough:          c.FlushCommitLogThoroughInterval,
		SyncFlushTimeout:       c.SyncFlushTimeout,
		PageCacheBusyTimeout:   c.OSPageCacheBusyTimeout,
		CommitInterval:         c.CommitIntervalCommitLog,
		CommitLeastPages:       c.CommitCommitLogLeastPages,
		CommitThoroughInterval: c.CommitCommitLogThoroughInterval,
		WarmMappedFile:         c.WarmMappedFileEnable,
		HotBytes:               c.Memory().Total / 100 * int64(c.AccessMessageInMemoryMaxRatio),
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
		ScrubRate:          c.ScrubRate,
		DelayLevels:        c.DelayLevels(),
		Now:                c.Now,
	}
	if c.FlushDiskType == SyncFlush {
		s.FlushMode = store.SyncFlush
	}
	if c.TransientStorePoolEnable {
		s.TransientStorePoolSize = c.TransientStorePoolSize
	}
	if c.PageCacheReuse == "on" || c.PageCacheReuse == Auto && mappedfile.FreeMemoryLeaves() {
		s.KeepCached = 64 << 20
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
		CleanForcibly:      c.CleanFileForciblyEnable && !c.TieredStorage,
		Tiered:             c.TieredStorage,
		RefuseRatio:        c.DiskSpaceWarningLevelRatio,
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

// BucketConfig says how the store of backups is reached.
func (c *Node) BucketConfig() bucket.Config {
	return bucket.Config{
		Endpoint:   c.BucketEndpoint,
		Region:     c.BucketRegion,
		Keys:       c.BucketKeys,
		InHostName: c.BucketInHostName,
		Encryption: c.BucketEncryption,
	}
}
