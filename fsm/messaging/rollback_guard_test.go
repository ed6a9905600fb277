package messaging_test

import (
	"testing"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/scripts/testkit"
)

func TestAProvedRollbackLowersACommitThatWasStillGathered(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := newNode(t, func(c *messaging.Config) { c.OffsetGather = time.Minute })
		n.put("T", "", "before the start")
		start := n.put("T", "", "after the start").PhyOffset
		n.Offsets.Commit([]byte("g"), []byte("T"), 0, 2, nil)
		n.change(metadata.DoubtOffsetsFrom(start))
		go n.Rollback.Run(t.Context())
		time.Sleep(2 * time.Minute)
		offset, _ := n.raft.Tables.ConsumerOffset("g", "T", 0)
		equal(t, "the offset", offset, 1)
		_, doubted := n.raft.Tables.DoubtedOffsets()
		equal(t, "offsets are doubted", doubted, false)
	})
}
