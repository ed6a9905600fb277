// Package config holds the values of a server's settings, and what is derived from them. Their names, defaults, ranges
// and help texts stand in one place only, the table in cmd/raftmq/app/*_settings.go.
package config

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/keys"
)

// Node is the configuration of a server. Each field has the value of the setting of the same name, in the order of the
// table's sections. Sizes are bytes. Package main completes and checks it before a node starts.
type Node struct {
	NodeID      string
	ClusterName string
	BrokerName  string
	DataDir     string
	RaftDir     string
	MemoryLimit int64

	ClientAddress     string
	VipChannelAddress string
	StandbyAddress    string
	StandbyAdvertise  string
	StandbyNames      string
	RaftAddress       string
	GossipAddress     string
	HTTPAddress       string
	AdvertiseHost     string
	ClientAdvertise   string
	MessageIDAddress  string
	RaftAdvertise     string
	GossipAdvertise   string
	HTTPAdvertise     string
	LeaderAddress     string

	ProxyProtocolFrom        []string
	ExternalAddress          string
	ExternalAdvertise        string
	ExternalStandbyAddress   string
	ExternalStandbyAdvertise string

	HomeGroup         string
	Join              []string
	BootstrapExpect   int
	NeverVote         bool
	Standalone        bool
	DeadServerTimeout time.Duration
	ClusterSizeFile   string
	DrainOnStop       time.Duration

	RegisterWith    []string
	RegisterTLSCA   string
	RegisterTLSCert string

	SecurityDir   string
	TLSMode       string
	PeerTLSMode   string
	TLSClientAuth string
	AccessControl string

	Console      bool
	ConsoleHosts []string

	FlushDiskType                   string
	MappedFileSizeCommitLog         int64
	MappedFileSizeConsumeQueue      int64
	MaxMappedSegments               int
	FlushIntervalCommitLog          time.Duration
	FlushCommitLogLeastPages        int
	FlushCommitLogThoroughInterval  time.Duration
	SyncFlushTimeout                time.Duration
	OSPageCacheBusyTimeout          time.Duration
	TransientStorePoolEnable        bool
	TransientStorePoolSize          int
	CommitIntervalCommitLog         time.Duration
	CommitCommitLogLeastPages       int
	CommitCommitLogThoroughInterval time.Duration
	WarmMappedFileEnable            bool
	TimerSlack                      bool
	PageCacheReuse                  string

	AccessMessageInMemoryMaxRatio     int
	MaxTransferBytesOnMessageInMemory int64
	MaxTransferCountOnMessageInMemory int
	MaxTransferBytesOnMessageInDisk   int64
	MaxTransferCountOnMessageInDisk   int
	SlaveReadEnable                   bool
	PaceBacklogReads                  bool
	MessageIndexEnable                bool
	MaxHashSlotNum                    int
	MaxIndexNum                       int

	FileReservedTime            time.Duration
	CleanResourceInterval       time.Duration
	DeleteWhen                  string
	DiskMaxUsedSpaceRatio       int
	DiskSpaceCleanForciblyRatio int
	CleanFileForciblyEnable     bool
	DiskSpaceWarningLevelRatio  int

	Bucket           string
	BucketEndpoint   string
	BucketRegion     string
	BucketKeys       string
	BucketInHostName bool
	BucketEncryption string
	BackupInterval   time.Duration
	BackupKeep       time.Duration
	// BackupKeepGiven is false if BackupKeep is only the default, which never shortens an existing backup.
	BackupKeepGiven bool
	TieredStorage   bool

	RaftLogStore           string
	UnsafeRaftSyncInterval time.Duration
	RaftHeartbeatTimeout   time.Duration
	RaftElectionTimeout    time.Duration
	RaftSnapshotBytes      int64
	RaftTrailingBytes      int64
	GatherSenders          bool
	CompressReplication    bool
	CatchUpRate            int64

	DiskStallTimeout     time.Duration
	ScrubRate            int64
	ReplicaCheckInterval time.Duration
	RejoinWait           time.Duration

	MaxMessageSize           int64
	HoldWrites               time.Duration
	ForwardWrites            bool
	AutoCreateTopic          bool
	AutoCreateGroup          bool
	DefaultTopicQueues       int
	MessageDelayLevel        string
	TimerMaxDelay            time.Duration
	TimerMaxDiskPercent      int
	MaxLiteTopics            int
	TransactionTimeout       time.Duration
	TransactionCheckInterval time.Duration
	TransactionCheckMax      int
	TraceTopicEnable         bool

	LogLevel            string
	LogFormat           string
	MetricsMaxSeries    int
	TestClockOffsetFile string

	// The remaining fields are not settings.

	// Settings is the table from which this configuration was read.
	Settings Settings
	// Keys follows SecurityDir while the process runs. It is nil without that folder.
	Keys *keys.Keyring
	// Now is the node's wall clock.
	Now func() time.Time
	// Diagnostics write the files of a bug report that only the process can write, such as its log, by their names.
	Diagnostics map[string]func(io.Writer) error

	external *atomic.Pointer[External] // nil without an external port
}

// Values of FlushDiskType, as RocketMQ names them.
const (
	AsyncFlush = "ASYNC_FLUSH"
	SyncFlush  = "SYNC_FLUSH"
)

// Settings is the table of settings as a running node needs it, by RocketMQ's names. changed has the values that were
// set for the whole cluster while it runs; they override the node's own configuration.
type Settings interface {
	// Properties returns a configuration's lines of GET_BROKER_CONFIG.
	Properties(c *Node) map[string]string
	// Running returns a configuration with the changed values. Values that this version cannot read are left out.
	Running(c *Node, changed map[string]string) *Node
	// Current lists the values that are in effect, and the node's own.
	Current(c *Node, changed map[string]string) []setting.Current
	// CheckChange returns a value in RocketMQ's form, or why the setting cannot have it while the cluster runs.
	CheckChange(c *Node, changed map[string]string, name, value string) (property string, err error)
}

// Status returns the part of this node's status that the configuration decides.
func (c *Node) Status() api.NodeStatus {
	mode := api.ModeDurable
	if c.UnsafeRaftSyncInterval > 0 {
		mode = api.ModeUnsafe
	}
	return api.NodeStatus{
		NodeID:        c.NodeID,
		Version:       Build(),
		ClusterName:   c.ClusterName,
		BrokerGroup:   c.BrokerName,
		Level:         int(command.Newest),
		FlushDiskType: c.FlushDiskType,
		RaftLogStore:  c.RaftLogStore,
		Mode:          mode,
		Durability:    c.Durability(),
		Unprotected:   c.Unprotected(),
	}
}

// Durability says in words what SEND_OK promises in this configuration (Quorum-Durable).
func (c *Node) Durability() string {
	if c.UnsafeRaftSyncInterval > 0 {
		return fmt.Sprintf("UNSAFE: SEND_OK after a majority has the message in memory; Raft logs are fsynced every "+
			"%s (--unsafe-raft-sync-interval), so a power cut of a majority can lose acknowledged messages",
			c.UnsafeRaftSyncInterval)
	}
	const quorum = "SEND_OK after a majority has fsynced the Raft log"
	if c.FlushDiskType == SyncFlush {
		return quorum + " and the leader has flushed its commit log (SYNC_FLUSH)"
	}
	return quorum + "; the commit log is flushed in the background (ASYNC_FLUSH)"
}

// SecurityModes returns the modes that apply now: those of the security folder, or else the settings.
func (c *Node) SecurityModes() api.SecurityModes {
	if c.Keys != nil {
		return c.Keys.Modes()
	}
	return api.SecurityModes{PeerTLS: c.PeerTLSMode, TLS: c.TLSMode, AccessControl: c.AccessControl}
}

// Unprotected returns an address at which clients or nodes on other machines need no credentials, or "".
func (c *Node) Unprotected() string {
	var open []string
	modes := c.SecurityModes()
	if modes.AccessControl != keys.Enforcing {
		open = append(open, c.ClientAddress, c.VipChannelAddress, c.StandbyAddress, c.ExternalAddress,
			c.ExternalStandbyAddress)
	}
	if modes.PeerTLS != keys.Enforcing {
		open = append(open, c.RaftAddress, c.GossipAddress)
	}
	for _, address := range open {
		// Auto is on the host of the client address, and Off is no port.
		if host, _, err := net.SplitHostPort(address); err == nil && !IsLoopback(host) {
			return address
		}
	}
	return ""
}

// ConsoleURL returns where a browser finds the web console.
func (c *Node) ConsoleURL() string {
	if c.SecurityDir != "" {
		return "https://" + c.HTTPAdvertise + "/ui/"
	}
	return "http://" + c.HTTPAdvertise + "/ui/"
}

// LocalConsoleURL returns where a browser on this machine gets the whole console of a node without security. It returns
// "" if ConsoleURL already gives the whole console, or if the HTTP port does not listen on loopback.
func (c *Node) LocalConsoleURL() string {
	advertised, _ := SplitPort(c.HTTPAdvertise)
	host, port, err := net.SplitHostPort(c.HTTPAddress)
	switch {
	case err != nil || !c.Console || c.SecurityDir != "" || IsLoopback(advertised):
		return ""
	case host == "" || net.ParseIP(host).IsUnspecified():
		host = "localhost"
	case !IsLoopback(host):
		return ""
	}
	return "http://" + net.JoinHostPort(host, port) + "/ui/"
}
