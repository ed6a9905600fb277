package node

import (
	"fmt"
	"io"
	"net"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/transport/auth"
	"raftmq/transport/keys"
	"raftmq/transport/remoting"
)

// Config is everything that a server is configured with: by flags, by the environment (RAFTMQ_ and the
// flag's name in capitals, "-" as "_") and by a YAML file whose keys are the flags' names; the
// first of these that names a value wins. Package main fills it, completes what is left to
// defaults, and validates it: a Config that reaches startNode is complete and consistent.
//
// Sizes are bytes. Addresses are host:port with a numeric port.
type Config struct {
	// NodeID is this node's name for life: it is written into the data folder, and a folder
	// of another node is refused. 1 to 64 letters, digits, '.', '_', '-'. Default: the host's name.
	NodeID string
	// ClusterName is RocketMQ's cluster name, equal on all nodes and fixed at bootstrap. It is also a
	// topic of that name, hence the characters allowed.
	ClusterName string
	// BrokerName is the RocketMQ broker name of this node's Raft group, equal on its members and
	// fixed at bootstrap.
	BrokerName string
	// DataDir is the folder for the commit log, consume queues, Raft log, snapshots and identity.
	DataDir string

	// ClientAddress is where clients connect, for the broker and for the name-server requests.
	ClientAddress string
	// VipChannelAddress is where this node serves Java clients up to 4.5.0 too: they connect to the client port - 2.
	// VipAuto, VipOff, or an address.
	VipChannelAddress string
	// StandbyAddress is where this node takes producers' writes for whichever node leads: StandbyAuto, the client port
	// + 6, StandbyOff, no such port and no standby names in routes, or an address.
	StandbyAddress string
	// StandbyAdvertise is that port as routes name it; "": the host of ClientAdvertise, with the same port.
	StandbyAdvertise string
	// StandbyNames says whether topics get a standby name by default: "true", "false" or StandbyAuto (standbyChoice).
	StandbyNames string
	// RaftAddress is where peers replicate.
	RaftAddress string
	// GossipAddress is where memberlist listens, TCP and UDP.
	GossipAddress string
	// HTTPAddress is where status, health and metrics pages are served.
	HTTPAddress string
	// Console serves the web console and its API there, also under the names in ConsoleHosts.
	Console      bool
	ConsoleHosts []string

	// AdvertiseHost is the host under which others reach all four ports. Default for each port: the host it listens
	// on; where it listens on all interfaces, this machine's first global address. An …Advertise below overrides it
	// for one port.
	AdvertiseHost string
	// ClientAdvertise is this node's address in routes; a host name is allowed. Like the following four it is complete
	// when the node starts.
	ClientAdvertise string
	// MessageIDAddress is this node's address in records and message ids, whose format holds IP addresses only.
	MessageIDAddress string
	// RaftAdvertise is what peers dial; a host name is allowed.
	RaftAdvertise string
	// GossipAdvertise is this node's address in gossip, with an IP address.
	GossipAdvertise string
	// HTTPAdvertise is what status pages link to; a host name is allowed.
	HTTPAdvertise string

	// SecurityDir is the folder with this node's certificate and the cluster's secrets, "" for
	// none, and Security what was read there.
	SecurityDir string
	Security    *keys.Folder
	// TLSMode is RocketMQ's tls.server.mode for the ports of clients and the HTTP page; PeerTLSMode
	// the same for the Raft port and gossip. Both are TLSDisabled without a SecurityDir, and never
	// with one.
	TLSMode, PeerTLSMode string
	// TLSClientAuth is RocketMQ's tls.server.need.client.auth.
	TLSClientAuth string
	// AccessControl is the auth.Mode in which clients' requests are checked: Disabled without a SecurityDir.
	AccessControl string

	// Join lists gossip addresses of nodes to meet; one that answers is enough.
	Join []string
	// BootstrapExpect is how many nodes must have met before exactly one of them forms the new
	// cluster. 0: never, this node only joins one or has data already. It has no effect on a
	// node with data.
	BootstrapExpect int
	// DeadServerTimeout removes a node that neither gossip nor Raft has heard of for so long; 0
	// leaves that to an operator.
	DeadServerTimeout time.Duration

	// FlushDiskType is ASYNC_FLUSH or SYNC_FLUSH: whether an answer also waits for this
	// leader's own commit log flush. The quorum's fsync of the Raft log comes first in both.
	FlushDiskType string
	// MappedFileSizeCommitLog is the commit log's segment size: cluster-wide, fixed at bootstrap,
	// because it decides physical offsets. A multiple of 4096.
	MappedFileSizeCommitLog int64
	// MappedFileSizeConsumeQueue is the size of a consume queue file, rounded up to units of 20
	// by the store. Local.
	MappedFileSizeConsumeQueue int64
	// MaxMappedSegments is how many commit log segments are mapped at a time. Others are mapped
	// again by who reads them, so that terabytes of log cost neither page tables nor descriptors.
	// Local.
	MaxMappedSegments int
	// FlushIntervalCommitLog, FlushCommitLogLeastPages and FlushCommitLogThoroughInterval are
	// ASYNC_FLUSH's: how often the commit log is flushed, how many pages must wait for it, and how
	// often fewer do. SyncFlushTimeout is how long a SYNC_FLUSH answer waits, and
	// OSPageCacheBusyTimeout how long an Apply batch may take before messages are refused.
	// RocketMQ's; local.
	FlushIntervalCommitLog         time.Duration
	FlushCommitLogLeastPages       int
	FlushCommitLogThoroughInterval time.Duration
	SyncFlushTimeout               time.Duration
	OSPageCacheBusyTimeout         time.Duration
	// TransientStorePoolEnable, TransientStorePoolSize and CommitIntervalCommitLog,
	// CommitCommitLogLeastPages, CommitCommitLogThoroughInterval are RocketMQ's: Apply fills one of
	// so many buffers of a segment's size, and a commit thread carries it to the log. With
	// ASYNC_FLUSH only. Local.
	TransientStorePoolEnable        bool
	TransientStorePoolSize          int
	CommitIntervalCommitLog         time.Duration
	CommitCommitLogLeastPages       int
	CommitCommitLogThoroughInterval time.Duration
	// WarmMappedFileEnable brings the next segments into memory and locks them there (warmMapedFileEnable). Local.
	WarmMappedFileEnable bool
	// PageCacheReuse is auto, on or off (store.Config.KeepCached). Local.
	PageCacheReuse string
	// AccessMessageInMemoryMaxRatio is the percentage of the machine's memory within which of the
	// log's end messages count as in memory, and the others bound one pull of such messages and of
	// those behind them (RocketMQ's). Local.
	AccessMessageInMemoryMaxRatio     int
	MaxTransferBytesOnMessageInMemory int64
	MaxTransferCountOnMessageInMemory int
	MaxTransferBytesOnMessageInDisk   int64
	MaxTransferCountOnMessageInDisk   int
	// SlaveReadEnable sends consumers that are behind what is in memory to a replica. Local: the
	// node that answers counts.
	SlaveReadEnable bool
	// TraceTopicEnable has the leader make RMQ_SYS_TRACE_TOPIC, and store with each message what
	// consumers of 5.3.3 need to trace it. Local: the leader's counts.
	TraceTopicEnable bool
	// MessageIndexEnable keeps the key index that queries by key and by unique key need. Local. Switched on
	// later, it is built from the whole log while the node serves.
	MessageIndexEnable bool
	// MaxHashSlotNum and MaxIndexNum are the slots and entries of an index file, local: 4 and 20 bytes each.
	// Other numbers build the index again.
	MaxHashSlotNum, MaxIndexNum int

	// FileReservedTime is how long messages are kept: whole segments go when their newest record is
	// older. Of this and the following settings the leader's values apply.
	FileReservedTime time.Duration
	// CleanResourceInterval is how often the leader looks for what is to go.
	CleanResourceInterval time.Duration
	// DeleteWhen are the hours of the day, local time, in which old segments go, separated by ';'.
	DeleteWhen string
	// DiskMaxUsedSpaceRatio is the percentage of the disk in use above which old segments go at any hour;
	// DiskSpaceCleanForciblyRatio that above which segments go whatever their age if CleanFileForciblyEnable; and
	// DiskSpaceWarningLevelRatio, which each node looks at for itself, that above which no messages are taken.
	DiskMaxUsedSpaceRatio, DiskSpaceCleanForciblyRatio, DiskSpaceWarningLevelRatio int
	CleanFileForciblyEnable                                                        bool

	// RaftLogStore is wal (hashicorp/raft-wal) or bolt (raft-boltdb). It can't change on a folder
	// with data.
	RaftLogStore string
	// UnsafeRaftSyncInterval syncs the Raft log on a timer instead of before each acknowledgement.
	// 0: never so. It can lose acknowledged messages when a majority of machines loses power within
	// an interval (Quorum-Durable does not hold); killed processes lose nothing. With RaftLogStore
	// wal only.
	UnsafeRaftSyncInterval time.Duration
	// RaftHeartbeatTimeout is how long a follower hears nothing before it asks for votes.
	RaftHeartbeatTimeout time.Duration
	// ScrubRate is how many bytes of the commit log are verified a second, 0 for none;
	// ReplicaCheckInterval the longest time between full comparisons of the nodes, 0 for never.
	ScrubRate            int64
	ReplicaCheckInterval time.Duration
	// RejoinWait is how long a node with damaged data waits for a healthy majority before it exits.
	RejoinWait time.Duration
	// DiskStallTimeout is how long a write or fsync may take before the node stands aside (raftnode.Config).
	DiskStallTimeout time.Duration
	// RaftElectionTimeout is how long a candidate waits for votes; at least RaftHeartbeatTimeout.
	RaftElectionTimeout time.Duration
	// RaftSnapshotBytes is how many bytes of Raft log are written before a snapshot is taken.
	// It bounds the replay at a restart.
	RaftSnapshotBytes int64
	// RaftTrailingBytes is how many bytes of Raft log stay behind a snapshot, so that a follower that
	// was away for a moment needs no snapshot.
	RaftTrailingBytes int64

	// CatchUpRate is how many bytes a second this node fetches from the leader when it is so far
	// behind that the Raft log does not reach back to it. 0: as fast as it goes.
	CatchUpRate int64

	// MaxMessageSize is the largest body, and the largest batch. It and the properties must
	// fit a segment; left to its default it is lowered to what a small segment takes.
	MaxMessageSize int64
	// HoldWrites is how long a write waits for a leader during an election before it is refused
	// with SERVICE_NOT_AVAILABLE. It stays below the clients' 3 s send timeout. 0: not at all.
	HoldWrites time.Duration
	// ForwardWrites makes a follower that knows its leader pass writes on to it, where it would
	// refuse them. Clients that ask for routes every 30 s only then notice no change of leader, as
	// long as the node that they send to is there; each write costs a node more.
	ForwardWrites bool
	// LeaderAddress is published as broker id 0 instead of the leader's own address: an address
	// that the operator points at the leader, with the HTTP check /health/leader behind a proxy
	// or a Kubernetes Service. The same on all nodes.
	LeaderAddress string
	// AutoCreateTopic creates unknown topics at the first send, as through TBW102. Fixed at bootstrap.
	AutoCreateTopic bool
	// AutoCreateGroup creates unknown consumer groups at their first heartbeat. Fixed at bootstrap.
	AutoCreateGroup bool
	// DefaultTopicQueues is TBW102's queue count, the most that an automatically created topic gets. Fixed at
	// bootstrap.
	DefaultTopicQueues int
	// MessageDelayLevel is RocketMQ's setting of that name: the delays of levels 1, 2, …, numbers
	// with a unit s, m, h or d, separated by spaces. Cluster-wide, fixed at bootstrap.
	MessageDelayLevel string
	// TransactionTimeout is how old a half message is before its producer is asked about it (transactionTimeOut).
	TransactionTimeout time.Duration
	// TransactionCheckInterval is the time between two such rounds.
	TransactionCheckInterval time.Duration
	// TransactionCheckMax is how often a producer is asked before the message goes to TRANS_CHECK_MAX_TIME_TOPIC.
	TransactionCheckMax int

	// TestClockOffsetFile makes this node's clock be off by what the file says (testclock.go). For RaftMQ's own tests.
	TestClockOffsetFile string
	// Now is the clock, nil for the machine's.
	Now func() time.Time

	secure *secure // made by Run

	// Diagnostics write files for bug reports, by their names: what only the process knows, such as its log.
	Diagnostics map[string]func(io.Writer) error
	// Settings is the table from which this configuration was read.
	Settings Settings

	// MetricsMaxSeries limits the time series by topic and consumer group in /metrics; 0 leaves them out.
	MetricsMaxSeries int

	// LogLevel is trace, debug, info, warn or error.
	LogLevel string
	// LogFormat is text or json, one line an event, on standard error.
	LogFormat string
}

// Values of FlushDiskType, as RocketMQ names them, and of RaftLogStore.
const (
	AsyncFlush = "ASYNC_FLUSH"
	SyncFlush  = "SYNC_FLUSH"

	RaftLogWAL  = "wal"
	RaftLogBolt = "bolt"
)

// Settings is the table of settings as a running node needs it: by RocketMQ's names. changed are the
// values that were set for the whole cluster while it runs; they override the node's own configuration.
type Settings interface {
	// Properties are a configuration's lines of GET_BROKER_CONFIG.
	Properties(c *Config) map[string]string
	// Running is a configuration with what was changed. What this version cannot read is left out.
	Running(c *Config, changed map[string]string) *Config
	// CheckChange says why a setting may not have a value while the cluster runs, or returns it in RocketMQ's form.
	CheckChange(c *Config, changed map[string]string, name, value string) (property string, err error)
}

// status is the part of this node's status that does not change while it runs.
func (c *Config) status() remoting.NodeStatus {
	return remoting.NodeStatus{
		NodeID:        c.NodeID,
		Version:       Version,
		ClusterName:   c.ClusterName,
		Group:         c.BrokerName,
		Level:         int(command.Newest),
		FlushDiskType: c.FlushDiskType,
		RaftLogStore:  c.RaftLogStore,
		Mode:          c.mode(),
		Durability:    c.Durability(),
		Unprotected:   c.Unprotected(),
		LeaderAddress: c.LeaderAddress,
	}
}

// Unprotected is an address at which clients or nodes of other machines need no credentials, "" if there is none.
func (c *Config) Unprotected() string {
	var open []string
	modes := c.securityModes()
	if modes.AccessControl != string(auth.Enforcing) {
		open = append(open, c.ClientAddress, c.VipChannelAddress, c.StandbyAddress)
	}
	if modes.PeerTLS != TLSEnforcing {
		open = append(open, c.RaftAddress, c.GossipAddress)
	}
	for _, address := range open {
		// "auto" is on the client address's host, and "off" is none.
		if host, _, err := net.SplitHostPort(address); err == nil && !isLoopback(host) {
			return address
		}
	}
	return ""
}

// mode is Durability in a word.
func (c *Config) mode() string {
	if c.UnsafeRaftSyncInterval > 0 {
		return remoting.ModeUnsafe
	}
	return remoting.ModeDurable
}

// Durability says in words what SEND_OK promises in this configuration (Quorum-Durable).
func (c *Config) Durability() string {
	if c.UnsafeRaftSyncInterval > 0 {
		return fmt.Sprintf("UNSAFE: SEND_OK after a majority has the message in memory; Raft logs are fsynced every "+
			"%s (--unsafe-raft-sync-interval), "+
			"so a power cut of a majority can lose acknowledged messages", c.UnsafeRaftSyncInterval)
	}
	const quorum = "SEND_OK after a majority has fsynced the Raft log"
	if c.FlushDiskType == SyncFlush {
		return quorum + " and the leader has flushed its commit log (SYNC_FLUSH)"
	}
	return quorum + "; the commit log is flushed in the background (ASYNC_FLUSH)"
}

// wallClock is what this node takes for the time.
func (c *Config) wallClock() time.Time {
	if c.Now == nil {
		return time.Now()
	}
	return c.Now()
}

// delayLevels are those of MessageDelayLevel, which Validate has checked.
func (c *Config) delayLevels() []time.Duration {
	return command.Settings{MessageDelayLevel: c.MessageDelayLevel}.DelayLevels()
}

// poolSize is the number of write buffers, 0 without TransientStorePoolEnable.
func (c *Config) poolSize() int {
	if !c.TransientStorePoolEnable {
		return 0
	}
	return c.TransientStorePoolSize
}

// hotBytes is AccessMessageInMemoryMaxRatio in bytes for the store, whose 0 is its default.
func (c *Config) hotBytes() int64 {
	if c.AccessMessageInMemoryMaxRatio == 0 {
		return -1
	}
	return store.MemoryBytes() / 100 * int64(c.AccessMessageInMemoryMaxRatio)
}

// orNone is a number of pages for the store, whose 0 is its default.
func orNone(pages int) int {
	if pages == 0 {
		return -1
	}
	return pages
}

// Version is RaftMQ's own version, as peers and operators see it.
const Version = "0.1.0"
