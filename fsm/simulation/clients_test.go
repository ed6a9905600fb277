package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"iter"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
)

const (
	topic  = "storm"
	queues = 2
	// keptSegments is how much of the commit log a leader keeps when it trims it.
	keptSegments = 3
)

var host = netip.MustParseAddrPort("127.0.0.1:9876")

// clients is what the clients have been told.
type clients struct {
	messages           []*message // by id, from 1
	newestAcknowledged uint64
	next               [queues]int64 // the queue offset after the acknowledged messages
	stopped            bool
}

// message is a proposal, and what became of it.
type message struct {
	p                     *process
	id                    uint64
	size                  int
	acknowledged, refused bool
	at                    command.Result
}

func (m *message) queue() int32 { return int32(m.id % queues) }

func (m *message) body() []byte {
	return append(binary.BigEndian.AppendUint64(nil, m.id), bytes.Repeat([]byte{byte(m.id)}, m.size)...)
}

func (m *message) AppendCommand(dst []byte, storeMillis int64) []byte {
	dst, start := command.BeginAppend(dst)
	dst = record.Append(dst, &record.Message{Topic: []byte(topic), QueueID: m.queue(), StoreTimestamp: storeMillis,
		BornHost: host, StoreHost: host, Body: m.body()})
	return command.EndAppend(dst, start, 1)
}

func (m *message) Done(result any, i int, err error) {
	p, w := m.p, m.p.w
	w.mu.Lock()
	defer w.mu.Unlock()
	results, _ := result.(command.Results)
	switch m.p = nil; {
	case p.dead:
	case errors.Is(err, raftnode.ErrNotLeader):
		m.refused = true
	case err == nil && results[i].Err == nil:
		m.acknowledged, m.at = true, results[i]
		c := &w.clients
		c.newestAcknowledged = max(c.newestAcknowledged, m.id)
		c.next[m.queue()] = max(c.next[m.queue()], m.at.QueueOffset+1)
		w.tally.events["acknowledged message"]++
	default:
		w.tally.events["message with an unknown outcome"]++
	}
}

// tableCommand is a proposal whose outcome no client waits for.
type tableCommand struct {
	kind  command.Kind
	value any
}

func (c tableCommand) AppendCommand(dst []byte, _ int64) []byte {
	dst, err := command.AppendJSON(dst, c.kind, c.value)
	if err != nil {
		panic(err)
	}
	return dst
}

func (tableCommand) Done(any, int, error) {}

// Kind and MarshalJSON make it a command.Change.
func (c tableCommand) Kind() command.Kind           { return c.kind }
func (c tableCommand) MarshalJSON() ([]byte, error) { return json.Marshal(c.value) }

// serve is the clients of a process. They write and read as long as it says that it accepts writes.
func (p *process) serve() {
	w := p.w
	var luck dice
	w.locked(func() { luck = newDice(w.seed, w.luck.Uint64()) })
	for burst := 1 + luck.IntN(3); ; {
		for ; burst > 0 && p.spend(inCode, luck.upTo(w.fsync)); burst-- {
			p.send(luck)
		}
		p.read()
		next := time.NewTimer(luck.upTo(2 * w.timeout / time.Duration(w.writesPerPeriod)))
		select {
		case <-next.C:
			burst = oneOf(luck, 1, 1, 1, 2, 4)
		case <-p.request:
			burst = 4
		}
		next.Stop()
		if !w.holds(func() bool { p.serving = p.state.Ready && !p.dead; return p.serving }) {
			return
		}
	}
}

func (p *process) send(luck dice) {
	w, m := p.w, &message{p: p, size: luck.IntN(200)}
	w.locked(func() {
		if !w.clients.stopped {
			w.clients.messages = append(w.clients.messages, m)
			m.id = uint64(len(w.clients.messages))
		}
	})
	if m.id == 0 {
		return
	}
	if err := p.node.Propose(m); err != nil {
		m.Done(nil, 0, raftnode.ErrNotLeader)
	}
	low, end := p.store.LogRange()
	switch keep := (end/segmentSize - keptSegments) * segmentSize; {
	case keep > low && !w.applications && luck.chance(0.1):
		_ = p.node.Propose(tableCommand{command.KindLogTrim, command.LogTrim{MinOffset: keep}})
	case !w.applications && luck.chance(0.015):
		p.useBriefTopic(luck)
	case luck.chance(0.1):
		_ = p.node.Propose(tableCommand{command.KindOffsetsCommit, command.OffsetsCommit{
			Offsets: []command.ConsumerOffset{{Topic: topic, Group: "g", QueueID: m.queue(), Offset: int64(m.id)}}}})
	}
}

// read asks for the end of a queue as the broker answers it: the value counts if the node is certain, or is confirmed,
// to lead after it has read the value. It must include all messages that were acknowledged before the request.
func (p *process) read() {
	w := p.w
	var acknowledged int64
	w.locked(func() { acknowledged = w.clients.next[0] })
	state := p.node.State()
	if !state.Ready {
		return
	}
	end := p.store.MaxOffset(topic, 0)
	answer := func() {
		w.locked(func() {
			if !p.dead && p.node.State().Term == state.Term && !w.checkLocked(checkLease, end >= acknowledged) {
				w.failLocked(checkLease, "%s answers that a queue ends at %d, and messages up to %d were acknowledged",
					p.id, end, acknowledged)
			}
		})
	}
	if p.node.Certain() {
		answer()
		return
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
		defer cancel()
		if p.node.Confirm(ctx) == nil {
			answer()
		}
	}()
}

// audit stops the clients, waits until all members have applied everything, and compares them with each other and with
// what the clients were told.
func (w *world) audit() {
	w.healLongCut()
	w.awaitWrite()
	w.locked(func() { w.clients.stopped = true })
	defer w.locked(func() { w.clients.stopped = false })
	converged := w.until(convergeWithin, w.convergedLocked)
	bounded := w.until(convergeWithin, w.boundedLocked)
	converged = converged && w.until(convergeWithin, w.convergedLocked)
	w.locked(func() {
		if !w.checkLocked(checkConverge, converged) {
			w.failLocked(checkConverge, "not all members vote and have applied everything after %v", convergeWithin)
		}
		if !w.checkLocked(checkBounded, bounded) {
			w.failLocked(checkBounded, "a log is not compacted after %v", convergeWithin)
		}
	})
	if w.failed() {
		return
	}
	stored := w.checkMessages()
	var tables []byte
	for _, m := range w.machines {
		if !m.member {
			continue
		}
		m.process.checkQueues(stored)
		m.process.checkBriefTopics()
		own, err := m.process.tables.Export()
		if err != nil || tables != nil && !bytes.Equal(own, tables) {
			w.fail(checkApplied, "%s has the tables %s (%v), and another node has %s", m.name, own, err, tables)
		}
		tables = own
	}
	if w.applications {
		w.auditLiteIndexes()
	}
}

// lastCommand is the index of the last committed entry that the state machine gets.
func (h *history) lastCommand() uint64 {
	last := h.lastCommitted().index
	for ; last > 0 && h.entries[position{last, h.committed[last]}].kind != raft.LogCommand; last-- {
	}
	return last
}

func (w *world) convergedLocked() bool {
	h := &w.history
	last := h.lastCommand()
	return w.settledLocked() && !slices.ContainsFunc(w.machines[:], func(m *machine) bool {
		p := m.process
		return m.member && (p == nil || p.applied < last || p.compared < int64(len(h.bytes)) ||
			p.fsm.Applied() < last)
	})
}

// boundedLocked reports whether each Raft log holds at most the few entries that stay behind a snapshot, and twice the
// bytes after which a snapshot is due: a node that starts only estimates the size of its log.
func (w *world) boundedLocked() bool {
	const trailing = 16
	for _, m := range w.machines {
		if !m.member {
			continue
		}
		var size int64
		for _, e := range m.disk.entries[min(trailing, len(m.disk.entries)):] {
			size += int64(len(e.Data))
		}
		if size > 2*w.snapshotBytes {
			return false
		}
	}
	return true
}

// checkMessages checks the commit log that all nodes share against the clients' answers, and returns each queue's
// records.
func (w *world) checkMessages() (stored [queues][]record.View) {
	w.mu.Lock()
	defer w.mu.Unlock()
	found := map[uint64]record.View{}
	for r := range w.recordsLocked() {
		if string(r.Topic()) != topic {
			continue
		}
		id := binary.BigEndian.Uint64(r.Body())
		if !w.checkLocked(checkRefused, !w.clients.messages[id-1].refused && found[id] == nil) {
			w.failLocked(checkRefused, "message %d is at offset %d, and was refused or stored before", id, r.PhyOffset())
		}
		found[id], stored[r.QueueID()] = r, append(stored[r.QueueID()], r)
	}
	for _, m := range w.clients.messages {
		if r := found[m.id]; m.acknowledged && !w.checkLocked(checkAcknowledged, r != nil &&
			r.PhyOffset() == m.at.PhyOffset && r.QueueOffset() == m.at.QueueOffset && bytes.Equal(r.Body(), m.body())) {
			w.failLocked(checkAcknowledged, "message %d is not stored where it was acknowledged: %+v", m.id, m.at)
		}
	}
	return stored
}

// recordsLocked yields the records of the commit log that all nodes share, also those that are trimmed.
func (w *world) recordsLocked() iter.Seq[record.View] {
	return func(yield func(record.View) bool) {
		for at, log := 0, w.history.bytes; at < len(log); {
			switch size, err := record.Check(log[at:], true); {
			case errors.Is(err, record.ErrBlank):
				at += segmentSize - at%segmentSize
			case err != nil:
				w.failLocked(checkBytes, "the commit log has no record at offset %d: %v", at, err)
				return
			case !yield(log[at : at+size]):
				return
			default:
				at += size
			}
		}
	}
}

// checkQueues reads all queues of a node as a consumer does. It must get every record that is not trimmed.
func (p *process) checkQueues(stored [queues][]record.View) {
	low, _ := p.store.LogRange()
	var result store.GetResult
	for queue, records := range stored {
		for offset, r := range records {
			if r.PhyOffset() < low {
				continue
			}
			p.store.Get(&store.GetRequest{Topic: []byte(topic), QueueID: int32(queue), Offset: int64(offset)}, &result)
			p.w.locked(func() {
				if !p.w.checkLocked(checkAcknowledged, result.Count == 1 && bytes.Equal(result.Buffers[0], r)) {
					p.w.failLocked(checkAcknowledged, "a consumer of %s does not get offset %d of queue %d: %v", p.id,
						offset, queue, result.Status)
				}
			})
			result.Release()
		}
	}
}
