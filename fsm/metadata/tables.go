// Package metadata holds the replicated state beside the commit log. The state consists of parts, each with its
// commands, its lock and its section of the snapshot. The FSM is the only writer (one goroutine, through Apply); any
// goroutine may read. Methods are deterministic: no clock, no randomness, no map order in what they store or export
// (Deterministic-Apply).
package metadata

import (
	"fmt"
	"sync/atomic"

	"raftmq/commitlog/record"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/lite/recent"
	"raftmq/fsm/lite/subscriptions"
	"raftmq/fsm/pop/inflight"
)

// Part is replicated state with a binary section of its own in snapshots, and with them in backups and in the
// comparison of replicas. It guards its state with its own lock.
type Part interface {
	// Commands returns the handler of each kind of command that the part applies.
	Commands() command.Handlers
	// Capture notes the state quickly, since Apply waits meanwhile. The function that it returns runs later on another
	// goroutine and appends the section. Equal states give equal bytes. A part that is still empty appends nothing.
	Capture() func(dst []byte) []byte
	// Restore decodes a section, which is empty if the snapshot has none. It changes nothing: install does, after all
	// parts have accepted their sections.
	Restore(section []byte) (install func(), err error)
}

// table is a part from before there were sections. Its state is some fields of one JSON object.
type table interface {
	Commands() command.Handlers
	capture() func(*snapshot)
	restore(*snapshot) // the snapshot was checked
}

// Cluster has the tables that count for all broker groups of a cluster: users, their permissions, quotas, and the keys
// that the name server's clients write.
type Cluster struct {
	userTable
	shared keyTable
	quotas quotaPart
}

// BrokerGroup has the tables that only one broker group's log changes: its nodes, settings and feature level, its
// topics and consumer groups, and the state of its messages.
type BrokerGroup struct {
	catalog
	offsetTable
	progress
	segmentTable
	lockTable
	timers timerPart
	losses lossPart
	starts startPart
	cuts   cutPart
	tier   tierPart

	// Pop holds what consumers have popped and not acknowledged.
	Pop *inflight.State
	// Lite has what has changed in lite topics lately. LiteSets has their subscriptions, which are in no snapshot.
	Lite     *recent.State
	LiteSets subscriptions.Registry

	deadLetters deadLetterPart
	outcomes    outcomePart
	directory   directoryPart
}

// Tables is the whole state. The zero value is not usable; see New.
type Tables struct {
	// BehindLog is set while a snapshot that trims the log is being restored. The tables come last, so until then they
	// do not say which of the trimmed messages are in the bucket (One-Seam).
	BehindLog atomic.Bool

	Cluster
	BrokerGroup

	tables   []table
	parts    map[byte]Part // by the number of the section, which is part of the format
	handlers command.Handlers

	listingVersion atomic.Uint64 // not replicated
}

// New returns empty tables.
func New() *Tables {
	t := &Tables{}
	t.own.owned = true
	t.tables = []table{&t.own, &t.shared, &t.catalog, &t.offsetTable, &t.progress, &t.segmentTable, &t.lockTable,
		&t.userTable}
	t.Lite = recent.New()
	t.Pop = inflight.New(t, t.Lite)
	t.parts = map[byte]Part{timerSection: &t.timers, popSection: t.Pop, lossSection: &t.losses}
	t.handlers = t.commandsOfSeveralParts()
	for _, p := range t.tables {
		p.restore(&snapshot{})
		t.handle(p.Commands())
	}
	t.parts[liteSection] = t.Lite
	t.parts[evictionSection] = &t.LiteSets
	t.parts[cutSection] = &t.cuts
	t.parts[tierSection] = &t.tier
	t.parts[deadLetterSection], t.parts[startSection] = &t.deadLetters, &t.starts
	t.parts[outcomeSection], t.parts[quotaSection] = &t.outcomes, &t.quotas
	t.parts[directorySection] = &t.directory
	for _, p := range t.parts {
		t.handle(p.Commands())
	}
	t.watchListing()
	return t
}

func (t *Tables) handle(handlers command.Handlers) {
	for kind, h := range handlers {
		if t.handlers[kind] != nil {
			panic(fmt.Sprintf("metadata: two parts apply commands of kind %d", kind))
		}
		t.handlers[kind] = h
	}
}

// Apply gives a command to the part that applies it, as command.Handler describes.
func (t *Tables) Apply(c command.Command, log command.Log) (command.Result, error) {
	h := t.handlers[c.Kind]
	if h == nil {
		return command.Result{}, fmt.Errorf("%w: kind %d", command.ErrUnknown, c.Kind)
	}
	return h(c, log)
}

// commandsOfSeveralParts returns the handlers that read or change more than one part.
func (t *Tables) commandsOfSeveralParts() command.Handlers {
	return command.Handlers{
		command.KindOffsetsCommit: command.JSONWithLog(func(c command.OffsetsCommit, log command.Log) error {
			t.noteStarts(c, log)
			return t.CommitOffsets(c)
		}),
		command.KindTopicsCut:        command.JSONWithLog(t.cutTopics),
		command.KindTierDrop:         command.JSON(t.dropTiered),
		command.KindTierSweep:        command.JSON(t.recordSweep),
		command.KindListingCopy:      command.JSON(t.CopyListing),
		command.KindBrokerGroupPut:   command.JSON(t.putBrokerGroup),
		command.KindLevel:            command.JSON(t.applyLevel),
		command.KindKVPut:            command.JSON(t.PutKV),
		command.KindKVDelete:         command.JSON(t.DeleteKV),
		command.KindTransactionEnd:   t.endTransaction,
		command.KindTransactionAdopt: command.JSON(t.adoptTransaction),
		command.KindGroupDelete: command.JSONWithLog(func(d command.GroupDelete, log command.Log) error {
			if !d.RemoveOffsets {
				return t.DeleteGroup(d)
			}
			match := func(_, group string) bool { return group == d.Group }
			defer t.leaveRetries(t.popRetries(match), log)
			t.deleteRetryTopics(match, d.Millis, log)
			return t.DeleteGroup(d)
		}),
		command.KindTopicDelete: command.JSONWithLog(func(d command.TopicDelete, log command.Log) error {
			if err := t.spareRetriesOfOthers(d, log); err != nil {
				return err
			}
			match := func(topic, _ string) bool { return topic == d.Topic }
			defer t.leaveRetries(t.popRetries(match), log)
			t.deleteRetryTopics(match, d.Millis, log)
			err := t.DeleteTopic(d, log.NextOffsets(d.Topic))
			if err == nil {
				t.timers.deleteTopic(d.Topic, log, t.Level())
				t.deleteLiteTopics(d.Topic, log)
			}
			return err
		}),
		command.KindSegmentSum: command.JSONWithLog(func(s command.SegmentSum, log command.Log) error {
			low, end := log.Range()
			return t.PutSegmentSum(s, low, end)
		}),
	}
}

// DeleteTopic removes a topic and its consumer offsets. next are the next offsets of its queues: everything below is
// hidden from now on.
func (t *BrokerGroup) DeleteTopic(d command.TopicDelete, next map[int32]int64) error {
	if err := t.deleteTopic(d, next); err != nil {
		return err
	}
	t.noteFormerReaders(d.Topic, next)
	t.putBroadcasters(d.Topic, nil)
	t.deadLetters.deleteTopic(d.Topic)
	match := func(topic, _ string) bool { return topic == d.Topic }
	t.dropProgress(match)
	t.Pop.DropModes(match)
	spares := !d.Whole && t.Level() >= command.LevelAccounted
	t.losses.drop(func(topic, group string) bool {
		_, ofPop := record.PopOrigin(group, topic) // the deletion of group a_b leaves what a has lost in %RETRY%a_b
		return topic == d.Topic && !(spares && ofPop)
	})
	return nil
}

// DeleteGroup removes a group and, if asked, its offsets.
func (t *BrokerGroup) DeleteGroup(d command.GroupDelete) error {
	// The group goes first, so that a receive that finds no offsets does not take it for a new group.
	err := t.deleteGroup(d)
	match := func(_, group string) bool { return group == d.Group }
	if d.RemoveOffsets {
		t.dropProgress(match)
	}
	t.Pop.DropModes(match)
	t.losses.drop(match)
	t.dropBroadcaster(d.Group)
	t.deleteLiteGroup(match)
	return err
}

// Detach makes the tables those of a new cluster with the same content: another id, no nodes yet.
// It is not a command: use it only on tables that no running cluster uses.
func (t *BrokerGroup) Detach(clusterID string) error {
	t.lockTable.restore(&snapshot{AllLocks: t.AllQueueLocks()})
	if len(t.Nodes()) > 0 { // An import has no nodes, and has all messages of its stopped broker.
		t.markRestored()
	}
	if settings, _ := t.Settings(); !clusterid.Related(settings.BrokerGroupID, clusterID) {
		// The other groups know this one by another id, so it is alone until it joins a cluster or is joined.
		t.directory.current.Store(nil)
		t.noteOriginal()
	}
	return t.detach(clusterID)
}
