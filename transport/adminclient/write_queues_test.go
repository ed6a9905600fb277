package adminclient

import (
	"fmt"
	"testing"

	"raftmq/fsm/messaging"
)

func TestALiteTopicGetsTheQueueThatGRPCChooses(t *testing.T) {
	for queues := 1; queues < 50; queues++ {
		// The hash of the first name is the lowest number of 32 bits.
		for _, name := range []string{"polygenelubricants", "alice", fmt.Sprint("session-", queues*7919)} {
			want := messaging.Placement{Queues: int32(queues)}.Queue(name, 0)
			if got := QueueOfLiteTopic(name, queues); got != int(want) {
				t.Errorf("%s gets queue %d of %d, want %d", name, got, queues, want)
			}
		}
	}
}
