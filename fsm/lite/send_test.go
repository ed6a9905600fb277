package lite_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

func TestAnAdmittedNameCountsUntilItsSendHasEvidentlyFailed(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		n.check(n.Lite.Admit(parent, []byte("b")))
		n.check(n.Lite.Admit(parent, []byte("b")))
		time.Sleep(14 * time.Second)
		n.refused(n.trySend("c", "c0"), messaging.ErrLiteTopicLimit)
		time.Sleep(2 * time.Second)
		n.send("c0")
		n.want("refusals", n.Lite.Stats().Refused, 1)
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return 2 } })
}

func TestAnExpiredNameMakesRoomAtOnce(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		n.send("a0")
		n.refused(n.trySend("b", "b0"), messaging.ErrLiteTopicLimit)
		synctest.Wait()
		n.check(n.Lite.Expire(n.t.Context(), allAreOld))
		synctest.Wait()
		n.send("b0")
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return 1 } })
}

func TestNoSendCountsAsFailedWhileTheIndexIsBehind(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("z0")
		n.check(n.Lite.Admit(parent, []byte("failed")))
		resume := n.sendUnindexed("a0")
		time.Sleep(30 * time.Second)
		n.refused(n.trySend("b", "b0"), messaging.ErrLiteTopicLimit)
		resume()
		time.Sleep(10 * time.Second)
		n.send("b0")
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return 3 } })
}
