package messaging_test

import (
	"errors"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
)

// FuzzSend: whatever a send carries, it is refused, or the state machine stores whole records under the reported ids.
// Anything else would stop every node.
func FuzzSend(f *testing.F) {
	f.Add("T", "KEYS\x01k\x02WAIT\x01false\x02", []byte("body"), int32(0), int32(0), int32(0), false)
	f.Add("T", "DELAY\x01-1\x02TRAN_MSG\x01no", []byte{}, int32(-1), int32(8), int32(0), false)
	f.Add("T", "DELAY\x013\x02REAL_TOPIC\x01x\x02WAIT\x01true", []byte("later"), int32(-1), int32(8), int32(0), false)
	f.Add("T", "TRAN_MSG\x01true\x02PGROUP\x01pg\x02DELAY\x0199", []byte("maybe"), int32(2), int32(4), int32(0), false)
	f.Add("%RETRY%g", "DELAY\x014\x02TRAN_MSG\x01true", []byte("x"), int32(0), int32(0), int32(3), false)
	f.Add("%RETRY%g", "a\x01b", []byte("x"), int32(0), int32(0), int32(99), false)
	f.Add("T", "WAIT\x01true", batchOf("one", "two"), int32(1), int32(0), int32(0), true)
	f.Add("T", "\x02\x02\x01x\x02y\x01", append(batchOf("one"), 0, 0, 0, 5, 1), int32(0), int32(0), int32(0), true)
	n := newNode(f, func(c *messaging.Config) { c.MaxMessageSize = 64 << 10 })
	f.Fuzz(func(t *testing.T, topic, props string, body []byte, queue, sysFlag, reconsume int32, batch bool) {
		m := message(topic, "", string(body))
		m.Message.Properties, m.Message.QueueID, m.Message.SysFlag = []byte(props), queue, sysFlag
		m.Message.ReconsumeTimes, m.Options.Batch = reconsume, batch
		if err := n.send(m); err != nil {
			if _, typed := err.(*messaging.Error); !typed || errors.Is(err, messaging.ErrFailed) {
				t.Fatalf("%#v", err)
			}
			return
		}
		for id := range strings.SplitSeq(string(m.IDs), ",") {
			_, at, err := record.ParseMessageID(id)
			is(t, err, nil)
			is(t, n.ReadMessage(at, func(_ record.View, got *record.Message) error {
				if got.QueueID < 0 || !record.ValidTopic(got.Topic) || property(*got, "CLUSTER") != n.ClusterName {
					t.Errorf("stored %+v", got)
				}
				return nil
			}), nil)
		}
	})
}
