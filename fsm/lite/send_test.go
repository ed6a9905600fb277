package lite_test

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
)

func TestAnAdmittedNameCountsUntilItsSendHasEvidentlyFailed(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		n.check(n.Lite.Admit(parent, []byte("b")))
		n.check(n.Lite.Admit(parent, []byte("b")))
		time.Sleep(9 * time.Second)
		n.refused(n.trySend("c", "c0"), messaging.ErrLiteTopicLimit)
		time.Sleep(7 * time.Second)
		n.send("c0")
		n.want("refusals", n.Lite.Stats().Refused, 1)
	}, func(cfg *messaging.Config) { cfg.MaxLiteTopics = func() int { return 2 } })
}
