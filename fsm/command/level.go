package command

import (
	"errors"
	"fmt"
)

// Level is a feature level: how much of the entries' and tables' format a raftmq can apply, and how
// much of it a cluster uses. Each level includes those below. A cluster's level is replicated and
// only ever raised, by KindLevel, when all of its members can apply the next one; until then the
// leader proposes no command of that level, so that nodes of both versions work side by side and an
// upgraded node can be rolled back (F83).
//
// docs/reference/storage.md lists what each level adds, and the table in kinds.go says which commands belong to it.
//
// Anything new in entries, tables, snapshots or files of a node's folder belongs to a level that no
// released raftmq has: write it only when the cluster's level (metadata.Tables.Level) has reached
// that one.
type Level int

// Oldest is the level of a cluster that was never raised, and of a raftmq that does not announce
// its level. Newest, the highest that this raftmq can apply, is in level_*.go.
const Oldest Level = 1

// LevelStandby is the level from which on routes have standby names: producers that choose a queue
// by a key must get the same number of queues from every node.
const LevelStandby Level = 3

// LevelStandbyChoice is the level from which on standby names are a choice, and a topic has one with all its queues.
const LevelStandbyChoice Level = 5

// LevelPublished is the level from which on the tables have the external addresses of the nodes.
const LevelPublished Level = 7

// LevelFormerReaders is the level from which on the deletion of a topic records its consumer groups.
const LevelFormerReaders Level = 7

// LevelNamedSettings is the level from which on every leader can change single settings of a topic in a change of the
// catalog. It adds nothing to the stored formats.
const LevelNamedSettings Level = 7

// LevelMoves is the level from which on topics move between a running RocketMQ and this cluster.
const LevelMoves Level = 7

// LevelPop is the level from which on consumers may pop.
const LevelPop Level = 5

// LevelDedup is the level from which on a topic may have a window for retried sends.
const LevelDedup Level = 5

// LevelSkips is the level from which on the cluster remembers which messages a reset of offsets has skipped.
const LevelSkips Level = 5

// LevelAccounted is the level from which on only failures use up a popped message's attempts, message groups have their
// order in any consumer group, a group's start in a topic is recorded, and deleting a topic spares others' retries.
const LevelAccounted Level = 6

// LevelFreeTopics is the level from which on a trim frees the floors and next offsets of deleted topics.
const LevelFreeTopics Level = 6

// LevelLockRuns is the level from which on every leader knows the mark of a run of queue locks.
const LevelLockRuns Level = 6

// LevelSenders is the level from which on messages may have record.PropertySender.
const LevelSenders Level = 6

// LevelPriority is the level from which on a topic may have the type PRIORITY, and a group a priority factor.
const LevelPriority Level = 6

// LevelHolders is the level from which on a popped message names its client, and operators may move single messages.
const LevelHolders Level = 6

// LevelNeverVote is the level from which on every leader leaves a member without a vote if it asks for that.
const LevelNeverVote Level = 6

// LevelBackupClaims is the level from which on the leader records the place of its continuous backup in the tables.
const LevelBackupClaims Level = 7

// Raise is the payload of KindLevel. The proposer has checked that all members can apply the level.
type Raise struct {
	Level Level `json:"level"`
}

// ErrLevel: the command needs a higher feature level than the cluster's.
var ErrLevel = errors.New(
	"command: the cluster's feature level is too low; when all nodes run a raftmq that has it: raftmq cluster upgrade")

// AllowedAt reports whether all members of a cluster of the given level can apply commands of this kind.
func (k Kind) AllowedAt(cluster Level) bool {
	need := k.level(1)
	return k == KindLevel || need != 0 && need <= cluster
}

// Admit returns ErrLevel for an encoded command that not all members of a cluster of the given level can apply.
func Admit(encoded []byte, cluster Level) error {
	if len(encoded) < commandHead {
		return fmt.Errorf("%w: command of %d bytes", ErrMalformed, len(encoded))
	}
	kind, version := Kind(encoded[0]), encoded[1]
	switch need := kind.level(version); {
	case kind == KindLevel: // raises it
		return nil
	case need == 0:
		return fmt.Errorf("%w: kind %d version %d", ErrUnknown, kind, version)
	case need > cluster:
		return fmt.Errorf("%w (kind %d needs level %d, the cluster has %d)", ErrLevel, kind, need, cluster)
	}
	return nil
}

// TooNew is the error of a raftmq that cannot take part in a cluster of the given level.
func TooNew(cluster Level) error {
	return fmt.Errorf("%w: the cluster has feature level %d, this raftmq applies up to %d: start a newer raftmq "+
		"here, as the other nodes run one", ErrUnknown, cluster, Newest)
}
