// Package raftnode runs hashicorp/raft over a raftlog: its configuration, the proposer that batches commands into
// entries, leadership, leases and voters. It does not know what an entry means; the FSM and the entry's head are given
// to it.
package raftnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/commitlog/platform"
	"raftmq/fsm/phrase"
	"raftmq/fsm/raftlog"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Errors of Propose and of Proposal.Done.
var (
	// ErrNotLeader: this node accepts no writes now: it does not lead, or has not yet applied its
	// barrier. The command was certainly not proposed.
	ErrNotLeader = errors.New("raftnode: not the leader")
	// ErrLeadershipLost: the outcome is unknown; the entry may still be committed by the next leader.
	ErrLeadershipLost = errors.New("raftnode: " + phrase.LeadershipLost)
	// ErrBusy: too many bytes are in flight.
	ErrBusy = errors.New("raftnode: too many bytes in flight")
	// ErrTooLarge: one command is larger than an entry may be.
	ErrTooLarge = errors.New("raftnode: command larger than an entry may be")
	// ErrClosed: the node is shutting down.
	ErrClosed = errors.New("raftnode: closed")
)

// MaxCommandBytes is the default limit of one command: a batch of 4 MiB that is four times as large
// when it is stored, as one of many tiny messages is. The Raft log takes entries of up to 64 MiB.
const MaxCommandBytes = 17 << 20

// fullEntry is the default size at which an entry is full. Raft's transport decodes up to 256 KiB in one piece; a
// larger entry is copied again for each further piece.
const fullEntry = 240 << 10

// Streams knows the connections between this node's Raft port and its peers.
type Streams interface {
	// PeerHeartbeatTimeout returns the HeartbeatTimeout that the process at a Raft address announced when the
	// connection was made, or 0 if it announced none.
	PeerHeartbeatTimeout(address string) time.Duration
	// Connected reports whether a connection that a node has made to this one is open. The system closes them when a
	// process ends. If the leader has none, an election begins as soon as HeartbeatTimeout has passed.
	Connected(nodeID string) bool
}

// Config of a Node. Zero values take the defaults in parentheses. What an operator can set has no default here.
type Config struct {
	// NodeID is the node's name for people and tables. Incarnation is random, made when the data
	// folder was new; together they are the Raft server id. A wiped node is therefore a new server
	// to Raft, and its vote in place of the node whose acknowledgements it has forgotten does not
	// count (see ballots).
	NodeID      string
	Incarnation string
	Log         raftlog.Config // Open sets its Snapshots and Logger.
	FSM         raft.FSM
	Snapshots   raft.SnapshotStore
	Transport   raft.Transport
	// Streams may be nil. All peers are then taken to have this node's HeartbeatTimeout.
	Streams Streams
	// Receive takes what a leader sends as a snapshot, before Raft does. nil: it can be installed
	// now; ErrNotYet, wrapped or not: its log bytes are being fetched, and the leader retries;
	// other errors are returned to the leader. It returns within the context. nil: snapshots need
	// nothing else.
	Receive func(ctx context.Context, leader string, snapshot []byte) error
	// ReadSnapshot reads from a leader's stream what Receive and Raft's snapshot store need; what
	// follows is dropped, since earlier builds send more. nil: all of it.
	ReadSnapshot func(stream io.Reader) ([]byte, error)
	// FSMApplied is the index of the last command that the FSM has applied, for clients that query
	// a follower right after the leader's answer. nil: followers may lag by the time that their FSM
	// takes.
	FSMApplied func() uint64
	// FSMBatches is signalled when FSMApplied has grown. nil: it is polled.
	FSMBatches <-chan struct{}
	// PeerAddr is where a node's Raft port is now, as far as is known ("" otherwise, or nil); it goes before the
	// address in the Raft configuration.
	PeerAddr func(nodeID string) string
	// EntryHead is what each entry begins with.
	EntryHead []byte
	// Compress returns an entry as Raft is to get it, in memory that may be used again at the next call. Calls come
	// from one goroutine. Log.PlainSize must know its results. nil: entries stay as they are.
	Compress func(entry []byte) []byte
	// Admit rejects an encoded command that must not be proposed now. It is called under the
	// proposer's lock: it must be quick. nil: all are.
	Admit func(command []byte) error
	// Prepare runs on a new leader after its barrier and before it takes writes; it may apply
	// commands itself. After an error the node steps down.
	Prepare func(apply func(command []byte) error) error

	HeartbeatTimeout time.Duration // a follower starts an election after 1 to 3 times this silence
	ElectionTimeout  time.Duration // how long a candidate waits for votes
	LeaseTimeout     time.Duration // (15/16 of HeartbeatTimeout) leader without a quorum steps down

	MaxEntryBytes    int   // an entry that has reached this size gets no further command (fullEntry)
	MaxCommandBytes  int   // one command (MaxCommandBytes)
	MaxEntryCommands int   // (4096)
	InFlightEntries  int   // entries handed to Raft and not yet applied (8)
	InFlightBytes    int64 // waiting and in flight; beyond it Propose says ErrBusy (64 MiB)

	// GatherSenders lets an entry wait for synchronous senders while that is measured to be faster (see gathering).
	// It also keeps a distance between small entries (see spacing).
	GatherSenders bool

	SnapshotBytes int64 // log bytes after which the next snapshot is taken
	TrailingBytes int64 // log bytes kept behind a snapshot for followers that lag; 0: a few entries

	// DiskStallTimeout is how long one write or fsync may take before this node is suspended; 0: no limit.
	DiskStallTimeout time.Duration
	// DiskBusy names a write elsewhere on this node that has been under way since then, "" when
	// none is. It counts as a stall too.
	DiskBusy func() (what string, since time.Time)
	// ProbeOther, if it is set, writes to the disk that DiskBusy watches. A suspended node resumes when it is quick.
	ProbeOther func() error
	// OnFatal is called once when a write failed (ErrDisk): close the node, and open it again when
	// the disk works.
	OnFatal func(error)

	// SinceBoot is the clock of leases. It is monotonic and continues while the machine sleeps (CLOCK_BOOTTIME).
	SinceBoot func() time.Duration

	Now    func() time.Time
	Logger hclog.Logger

	// commitTimeout is after how long without an entry Raft repeats the commit index, for followers
	// that missed its notice (commitnotice.go). It costs an idle leader a call each time.
	commitTimeout time.Duration
}

func (c *Config) ensureDefaults() {
	c.LeaseTimeout = cmp.Or(c.LeaseTimeout, leaseOf(c.HeartbeatTimeout))
	c.MaxEntryBytes = cmp.Or(c.MaxEntryBytes, fullEntry)
	c.MaxCommandBytes = cmp.Or(c.MaxCommandBytes, MaxCommandBytes)
	c.MaxEntryCommands = cmp.Or(c.MaxEntryCommands, 4096)
	c.InFlightEntries = cmp.Or(c.InFlightEntries, 8)
	c.InFlightBytes = cmp.Or(c.InFlightBytes, 64<<20)
	c.commitTimeout = cmp.Or(c.commitTimeout, 200*time.Millisecond)
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.SinceBoot == nil {
		c.SinceBoot = platform.SinceBoot
	}
	c.Logger = cmp.Or(c.Logger, hclog.NewNullLogger())
	if c.Receive == nil {
		c.Receive = func(context.Context, string, []byte) error { return nil }
	}
	if c.Compress == nil {
		c.Compress = func(entry []byte) []byte { return entry }
	}
	if c.ReadSnapshot == nil {
		c.ReadSnapshot = io.ReadAll
	}
}

func (c *Config) validate() error {
	switch {
	case c.NodeID == "":
		return errors.New("raftnode: NodeID is empty")
	case strings.Contains(c.NodeID, idSeparator):
		return fmt.Errorf("raftnode: NodeID %q contains %q", c.NodeID, idSeparator)
	case c.Log.Dir == "" || c.HeartbeatTimeout <= 0 || c.ElectionTimeout <= 0 || c.SnapshotBytes <= 0:
		return errors.New("raftnode: Log.Dir, HeartbeatTimeout, ElectionTimeout and SnapshotBytes are required")
	case c.FSM == nil || c.Snapshots == nil || c.Transport == nil:
		return errors.New("raftnode: FSM, Snapshots and Transport are required")
	case c.LeaseTimeout > c.HeartbeatTimeout:
		return fmt.Errorf("raftnode: lease timeout %v is longer than the heartbeat timeout %v", c.LeaseTimeout,
			c.HeartbeatTimeout)
	}
	return nil
}

func (c *Config) raftConfig() *raft.Config {
	r := raft.DefaultConfig()
	r.LocalID = serverID(c.NodeID, c.Incarnation)
	r.Logger = quietLoggerAt(c.Logger, c.Now)
	r.HeartbeatTimeout = c.HeartbeatTimeout
	r.ElectionTimeout = c.ElectionTimeout
	r.LeaderLeaseTimeout = c.LeaseTimeout
	r.BatchApplyCh = true
	r.CommitTimeout = c.commitTimeout
	r.MaxAppendEntries = maxAppendEntries
	// Snapshots and compaction are driven by bytes (compaction.go): entries are large, so
	// counting them says nothing.
	r.SnapshotInterval = 365 * 24 * time.Hour
	r.SnapshotThreshold = 1 << 62
	r.TrailingLogs = 1 << 40
	r.NoLegacyTelemetry = true
	r.ShutdownOnRemove = false
	return r
}

// maxAppendEntries bounds one replication call and one Apply batch.
const maxAppendEntries = 16
