package app

import (
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/keyindex"
	"raftmq/commitlog/store"
)

var commitLogSettings = settings{
	{
		Name:     "flush-disk-type",
		RocketMQ: "flushDiskType",
		Kind:     setting.Word(config.AsyncFlush+"|async", config.SyncFlush+"|sync"),
		Default:  config.AsyncFlush,
		Help: "With SYNC_FLUSH a response also waits until the leader has flushed its commit log. Both modes wait " +
			"for the fsync of a majority's Raft logs",
	},
	{
		Name:     "mapped-file-size-commit-log",
		RocketMQ: "mappedFileSizeCommitLog",
		Kind:     setting.SizeInPages(64*setting.KiB, store.MaxSegmentSize, 4096),
		Default:  "1GiB",
		Change:   setting.Never,
		Help:     "Size of a commit log segment",
	},
	{
		Name:     "mapped-file-size-consume-queue",
		RocketMQ: "mappedFileSizeConsumeQueue",
		Kind:     setting.Size(2000, setting.GiB),
		Default:  "6000000",
		Help:     "Size of a consume queue file",
	},
	{
		Name:     "enable-consume-queue-ext",
		RocketMQ: "enableConsumeQueueExt",
		Obsolete: true,
		Hidden:   true,
		Help:     "This setting has no effect: this broker needs no extension files",
		Property: func(*config.Node) string { return "false" },
	},
	{
		Name:    "max-mapped-segments",
		Kind:    setting.Number(4, 30_000), // below vm.max_map_count, with the queues' files
		Default: "128",
		Help:    "Maximum number of commit log segments that are mapped into memory",
	},
	{
		Name:     "flush-interval-commit-log",
		RocketMQ: "flushIntervalCommitLog",
		Kind:     setting.Duration(time.Millisecond, time.Minute, time.Millisecond),
		Default:  "500ms",
		Help:     "With ASYNC_FLUSH, time between two flushes of the commit log",
	},
	{
		Name:     "flush-commit-log-least-pages",
		RocketMQ: "flushCommitLogLeastPages",
		Kind:     pages,
		Default:  "4",
		Help:     "With ASYNC_FLUSH, minimum number of unflushed 4 KiB pages for a flush of the commit log",
	},
	{
		Name:     "flush-commit-log-thorough-interval",
		RocketMQ: "flushCommitLogThoroughInterval",
		Kind:     setting.Duration(time.Millisecond, 10*time.Minute, time.Millisecond),
		Default:  "10s",
		Help:     "With ASYNC_FLUSH, time after which fewer pages are flushed too",
	},
	{
		Name:     "sync-flush-timeout",
		RocketMQ: "syncFlushTimeout",
		Kind:     setting.Duration(10*time.Millisecond, time.Minute, time.Millisecond),
		Default:  "5s",
		Help: "With SYNC_FLUSH, time after which a send gets the response FLUSH_DISK_TIMEOUT. The message " +
			"is stored",
	},
	{
		Name:     "os-page-cache-busy-timeout",
		RocketMQ: "osPageCacheBusyTimeOutMills",
		Kind:     setting.Duration(10*time.Millisecond, time.Minute, time.Millisecond),
		Default:  "1s",
		Help:     "Refuse messages while one write to the commit log has taken longer than this",
	},
	{
		Name:     "transient-store-pool-enable",
		RocketMQ: "transientStorePoolEnable",
		Kind:     setting.Bool(),
		Default:  "false",
		Help:     "Write the commit log through a pool of buffers and a commit thread",
		Check: func(c *config.Node) *conflict {
			if !c.TransientStorePoolEnable || c.FlushDiskType != config.SyncFlush {
				return nil
			}
			return &conflict{With: "flush-disk-type", Reason: "the pool works with ASYNC_FLUSH only, as in RocketMQ"}
		},
	},
	{
		Name:     "transient-store-pool-size",
		RocketMQ: "transientStorePoolSize",
		Kind:     setting.Number(1, 64),
		Default:  "5",
		Help:     "Number of buffers in the pool, each as large as a segment",
	},
	{
		Name:     "commit-interval-commit-log",
		RocketMQ: "commitIntervalCommitLog",
		Kind:     setting.Duration(time.Millisecond, time.Minute, time.Millisecond),
		Default:  "200ms",
		Help:     "Time between two runs of the commit thread",
	},
	{
		Name:     "commit-commit-log-least-pages",
		RocketMQ: "commitCommitLogLeastPages",
		Kind:     pages,
		Default:  "4",
		Help:     "Minimum number of 4 KiB pages for a write of the commit thread",
	},
	{
		Name:     "commit-commit-log-thorough-interval",
		RocketMQ: "commitCommitLogThoroughInterval",
		Kind:     setting.Duration(time.Millisecond, time.Minute, time.Millisecond),
		Default:  "200ms",
		Help:     "Time after which the commit thread writes fewer pages too",
	},
	{
		Name:     "warm-mapped-file-enable",
		RocketMQ: "warmMapedFileEnable",
		Kind:     setting.Bool(),
		Default:  "false",
		Help:     "Load the next segments into memory and lock them there before they are written",
	},
	{
		Name:    "page-cache-reuse",
		Kind:    setting.Word("auto", "on", "off"),
		Default: "auto",
		Help: "Keep only the commit log's last 64 MiB in the page cache, and what active consumers still need. " +
			"auto does so on virtual machines that hand free memory back to their host, where it saves CPU",
	},
	{
		Name:    "timer-slack",
		Kind:    setting.Bool(),
		Default: "true",
		Help:    "On Linux with two to four cores, let timers fire up to 1 ms late, which saves much CPU time",
	},
}

var readSettings = settings{
	{
		Name:     "access-message-in-memory-max-ratio",
		RocketMQ: "accessMessageInMemoryMaxRatio",
		Kind:     setting.Percent(0, 100),
		Default:  "40",
		Help: "Distance from the end of the log within which messages count as recent, as a percentage of the " +
			"machine's memory",
	},
	{
		Name:     "max-transfer-bytes-on-message-in-memory",
		RocketMQ: "maxTransferBytesOnMessageInMemory",
		Kind:     transferBytes,
		Default:  "256KiB",
		Help:     "Maximum bytes per pull of recent messages",
	},
	{
		Name:     "max-transfer-count-on-message-in-memory",
		RocketMQ: "maxTransferCountOnMessageInMemory",
		Kind:     transferCount,
		Default:  "32",
		Help:     "Maximum messages per pull of recent messages",
	},
	{
		Name:     "max-transfer-bytes-on-message-in-disk",
		RocketMQ: "maxTransferBytesOnMessageInDisk",
		Kind:     transferBytes,
		Default:  "64KiB",
		Help:     "Maximum bytes per pull of older messages",
	},
	{
		Name:     "max-transfer-count-on-message-in-disk",
		RocketMQ: "maxTransferCountOnMessageInDisk",
		Kind:     transferCount,
		Default:  "8",
		Help:     "Maximum messages per pull of older messages",
	},
	{
		Name:     "slave-read-enable",
		RocketMQ: "slaveReadEnable",
		Kind:     setting.Bool(),
		Default:  "false",
		Help:     "Redirect consumers of older messages to a follower",
	},
	{
		Name:    "pace-backlog-reads",
		Kind:    setting.Bool(),
		Default: "true",
		Help: "While messages are being stored, hold back slow reads of old messages, such as those from the disk, " +
			"so that sends keep their latency",
	},
	{
		Name:     "message-index-enable",
		RocketMQ: "messageIndexEnable",
		Kind:     setting.Bool(),
		Default:  "true",
		Help:     "Keep the key index, which queries by key and by unique key need",
	},
	{
		Name:     "max-hash-slot-num",
		RocketMQ: "maxHashSlotNum",
		Kind:     setting.Number(1, keyindex.MaxSlots),
		Default:  "5000000",
		Help:     "Hash slots per key index file, 4 bytes each",
	},
	{
		Name:     "max-index-num",
		RocketMQ: "maxIndexNum",
		Kind:     setting.Number(keyindex.MinEntries, keyindex.MaxEntries),
		Default:  "20000000",
		Help:     "Entries per key index file, 20 bytes each",
	},
}

var retentionSettings = settings{
	{
		Name:     "file-reserved-time",
		RocketMQ: "fileReservedTime",
		Kind:     setting.Duration(time.Second, 100*365*setting.Day, time.Hour),
		Default:  "3d",
		Change:   setting.WhileRunning,
		Help: "Keep messages for this long. The leader's value applies to all nodes, as for the other settings " +
			"of this section",
	},
	{
		Name:     "clean-resource-interval",
		RocketMQ: "cleanResourceInterval",
		Kind:     setting.Duration(100*time.Millisecond, time.Hour, time.Millisecond),
		Default:  "10s",
		Help:     "Time between two searches for expired messages",
	},
	{
		Name:     "delete-when",
		RocketMQ: "deleteWhen",
		Kind: setting.Text("hours", "hours of the day from 0 to 23, separated by ';'",
			setting.ParseHours).Several(),
		Default: "04",
		Change:  setting.WhileRunning,
		Help:    "Hours of the day, local time, in which expired messages are deleted",
	},
	{
		Name:     "disk-max-used-space-ratio",
		RocketMQ: "diskMaxUsedSpaceRatio",
		Kind:     setting.Percent(10, 95),
		Default:  "75",
		Change:   setting.WhileRunning,
		Help:     "Percentage of the disk in use above which expired messages are deleted at any hour",
	},
	{
		Name:     "disk-space-clean-forcibly-ratio",
		RocketMQ: "diskSpaceCleanForciblyRatio",
		Kind:     setting.Percent(30, 98),
		Default:  "85",
		Change:   setting.WhileRunning,
		Help:     "Percentage of the disk in use above which unexpired messages are deleted too, the oldest first",
	},
	{
		Name:     "clean-file-forcibly-enable",
		RocketMQ: "cleanFileForciblyEnable",
		Kind:     setting.Bool(),
		Default:  "true",
		Change:   setting.WhileRunning,
		Help:     "Delete unexpired messages when the disk is nearly full",
	},
	{
		Name:     "disk-space-warning-level-ratio",
		RocketMQ: "diskSpaceWarningLevelRatio",
		Kind:     setting.Percent(35, 98),
		Default:  "90",
		Help:     "Percentage of this node's disk in use above which it accepts no messages",
		Check: func(c *config.Node) *conflict {
			if c.DiskSpaceWarningLevelRatio >= c.DiskSpaceCleanForciblyRatio {
				return nil
			}
			return &conflict{
				With:   "disk-space-clean-forcibly-ratio",
				Reason: "allowed: a warning level of at least that ratio, so that messages are deleted first",
			}
		},
	},
}
