package grpc

import (
	"testing"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
)

func TestALiteConsumerGetsOnlyItsNames(t *testing.T) {
	liteEverywhere(t, "", func(t *testing.T, c *client) {
		c.startAs(pb.ClientType_LITE_SIMPLE_CONSUMER)
		c.send(liteMessages("a", "e", "b", "a", "c")...) // The names a and e share a queue of the parent.
		c.receivesNothing()
		c.sync(partialAdd, "a", "b")
		c.consumeLite("a0 a1 b0")
		c.sync(partialRemove, "a")
		c.send(liteMessages("a", "b")...)
		c.consumeLite("b1")
		c.sync(completeAdd, "a", "c")
		c.consumeLite("a2 c0")
		c.sync(completeRemove, "a")
		c.send(liteMessages("a", "b", "c")...)
		c.receivesNothing()
	})
}

func TestLiteConsumersSeeNoInternalProperty(t *testing.T) {
	liteAtLeader(t, "", func(t *testing.T, c *client) {
		sent := liteMessages("a")[0]
		sent.UserProperties = map[string]string{propertyMultiDispatch: "%LMQ%$T$a"}
		c.send(sent)
		c.sync(partialAdd, "a")
		for _, group := range []string{"G", "of-the-parent"} {
			m := c.receiveLite("a0", func(r *pb.ReceiveMessageRequest) { r.Group = named(group) })[0]
			if len(m.UserProperties) > 0 || m.SystemProperties.MessageType != pb.MessageType_LITE {
				t.Errorf("%s has got %v", group, m)
			}
		}
	})
}
