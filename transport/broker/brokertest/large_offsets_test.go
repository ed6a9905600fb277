package brokertest

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/remoting"
)

const smallSegment = 1 << 20

// oldNode returns a node whose messages have all expired. Its Raft index, the end of its commit log and the offset of
// the only queue of T are a little below a limit.
func oldNode(t *testing.T, limit int64) *Node {
	n := NewNode(t, func(c *Config) { c.StoreConfig.SegmentSize = smallSegment })
	position := store.Position{
		RaftIndex:    uint64(limit - 6),
		RaftTerm:     1,
		LogEnd:       limit - smallSegment,
		MinOffset:    limit - smallSegment,
		QueueOffsets: []store.QueueOffset{{Topic: "T", Next: limit - 3}},
	}
	settings := messagingtest.Settings()
	settings.SegmentSize = smallSegment
	tables := metadata.New()
	Must(tables.PutSettings(settings))
	exported, err := tables.Export()
	Must(err)
	head, err := json.Marshal(map[string]any{
		"version":  1,
		"applied":  position.RaftIndex,
		"term":     1,
		"logMin":   position.LogEnd,
		"position": position,
		"tables":   json.RawMessage(exported),
	})
	Must(err)
	snapshot := append(binary.BigEndian.AppendUint32([]byte("RMQSNAP\x01"), uint32(len(head))), head...)
	snapshot = binary.BigEndian.AppendUint32(snapshot, crc32.Checksum(head, crc32.MakeTable(crc32.Castagnoli)))
	installer, err := n.Store.Install(position.LogEnd, position.LogEnd)
	Must(err)
	Must(installer.Commit(position))
	Must(n.Raft.Restore(&messagingtest.Backup{Head: snapshot}))
	Must(n.Messaging.Commit(t.Context(), command.Raise{Level: command.Newest}))
	n.PutTopic("T", 1)
	return n
}

func largeBody(offset int64) []byte { return bytes.Repeat([]byte{byte(offset)}, smallSegment/4) }

func wantField(t *testing.T, response *remoting.Command, name string, want int64) {
	t.Helper()
	if got := wire.Want(t, response, 0).GetString(name); got != fmt.Sprint(want) {
		t.Fatalf("%s is %s, want %d", name, got, want)
	}
}

// wantRecord checks a message. The queue offsets and the commit log pass the limit with the same message.
func wantRecord(t *testing.T, response *remoting.Command, offset, limit int64) (m record.Message) {
	t.Helper()
	_, err := record.Decode(wire.Want(t, response, 0).Body, &m)
	sameSide := (m.PhyOffset >= limit) == (offset >= limit)
	if err != nil || m.QueueOffset != offset || !sameSide || !bytes.Equal(m.Body, largeBody(offset)) {
		t.Fatalf("got the message %d at %d, want the message %d: %v", m.QueueOffset, m.PhyOffset, offset, err)
	}
	return m
}

func TestOffsetsAndIndexesPass32Bits(t *testing.T) {
	for _, limit := range []int64{1 << 31, 1 << 32} {
		testkit.Bubble(t, func(t *testing.T) {
			n := oldNode(t, limit)
			c := n.Dial()
			for offset := limit - 3; offset < limit+3; offset++ {
				wantField(t, c.Send("T", 0, "", largeBody(offset)), "queueOffset", offset)
			}
			pullAll(t, n, limit)
			popAll(t, n, limit)

			backup, err := n.Raft.Backup()
			Must(err)
			saved, err := fsm.ReadSaved(backup.Head)
			if err != nil || saved.Position.RaftIndex <= uint64(limit) {
				t.Fatalf("the backup is at %+v: %v", saved.Position, err)
			}
			restored := NewNode(t, func(c *Config) { c.StoreConfig.SegmentSize = smallSegment })
			Must(restored.Raft.Restore(backup))
			c = restored.Dial()
			wantField(t, c.Call(remoting.RequestQueryConsumerOffset, nil, queueOf("g")...), "offset", limit+3)
			pullAll(t, restored, limit)
			wantField(t, c.Send("T", 0, "", []byte("next")), "queueOffset", limit+3)
		})
	}
}

func queueOf(group string, more ...string) []string {
	return append([]string{"consumerGroup", group, "topic", "T", "queueId", "0"}, more...)
}

// pullAll pulls each message, looks it up by its position, and commits its offset.
func pullAll(t *testing.T, n *Node, limit int64) {
	n.WaitReadable("T", 0, limit+3)
	c := n.Consumer("client", "g", "T", nil)
	for offset := limit - 3; offset < limit+3; offset++ {
		response := c.Pull("g", "T", 0, offset, 0, 0)
		wantField(t, response, "nextBeginOffset", offset+1)
		m := wantRecord(t, response, offset, limit)
		wantRecord(t, c.Call(remoting.RequestViewMessageByID, nil, "offset", fmt.Sprint(m.PhyOffset)), offset, limit)
		commit := queueOf("g", "commitOffset", fmt.Sprint(offset+1))
		wire.Want(t, c.Call(remoting.RequestUpdateConsumerOffset, nil, commit...), 0)
	}
}

// popAll receives and acknowledges each message.
func popAll(t *testing.T, n *Node, limit int64) {
	request := pop.Request{Group: "popping", Topic: "T", Max: 1, Invisible: time.Hour, Wait: Patience, FromFirst: true}
	for offset := limit - 3; offset < limit+3; offset++ {
		batch, err := n.Messaging.Pop.Receive(t.Context(), request)
		Must(err)
		if len(batch.Messages) != 1 || batch.Messages[0].Record.QueueOffset() != offset {
			t.Fatalf("a receive of %d messages lacks the message %d", len(batch.Messages), offset)
		}
		stale, err := n.Messaging.Pop.Ack(t.Context(), "popping", "T", []pop.Handle{batch.Messages[0].Handle})
		batch.Release()
		if err != nil || stale[0] {
			t.Fatalf("the acknowledgement of the message %d: %v, %v", offset, stale, err)
		}
	}
	wantField(t, n.Dial().Call(remoting.RequestQueryConsumerOffset, nil, queueOf("popping")...), "offset", limit+3)
}
