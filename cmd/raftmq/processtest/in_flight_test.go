package processtest

import (
	"testing"

	"raftmq/scripts/testkit/wire"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// ask sends a request as a client would, and wants it to succeed.
func (s shell) ask(code int32, fields ...string) {
	s.t.Helper()
	c, err := client.Dial(s.t.Context(), s.address)
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()
	if resp, err := c.Invoke(s.t.Context(), wire.Request(code, []byte("m"), fields...)); err != nil || resp.Code != 0 {
		s.t.Fatalf("request %d: %+v, %v", code, resp, err)
	}
}

// An operator has the id from an application's log, which is not the one of the stored record.
func TestInFlightMessagesAreNamedByTheirClientsID(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	s.run("", "topic create orders --queues 1")
	send := func(sysFlag, properties string) {
		s.ask(remoting.RequestSendMessage, "producerGroup", "p", "topic", "orders", "defaultTopic", "TBW102",
			"defaultTopicQueueNums", "1", "queueId", "0", "sysFlag", sysFlag, "bornTimestamp", "1", "flag", "0",
			"properties", properties)
	}
	ids := []string{"A1", "B2", "TWICE", "TWICE"}
	for _, id := range ids {
		send("0", "UNIQ_KEY\x01"+id)
	}
	s.run("", "consume --topic orders --group pulls --from first --max 1")
	s.run("", "group in-flight pulls", "no message is popped", "raftmq group describe pulls")
	s.refused("", "group dead-letter pulls --id B2", "popped or blocks a queue")

	s.ask(remoting.RequestPopMessage, "consumerGroup", "billing", "topic", "orders", "queueId", "-1", "maxMsgNums",
		"4", "invisibleTime", "3600000", "pollTime", "0", "bornTime", "1", "initMode", "0")
	s.run("", "group release billing --id A1", "1 message released")
	s.run("", "group dead-letter billing --id B2", "is a dead letter")
	s.run("", "dlq show billing", "B2")
	s.refused("", "group dead-letter billing --id B2", "has no message")
	s.refused("", "group dead-letter billing --id TWICE", "2 messages have the id")

	for _, id := range ids {
		send("4", "TRAN_MSG\x01true\x02PGROUP\x01p\x02UNIQ_KEY\x01T"+id)
	}
	s.run("", "transaction check --topic orders TA1", "is open")
	s.run("", "transaction commit --topic orders TA1", "is committed")
	s.run("", "transaction rollback --topic orders TB2", "is rolled back")
	s.refused("", "transaction commit --topic orders TB2", "is not open or given up")
	s.refused("", "transaction commit --topic orders TTWICE", "2 messages have the id")
	s.run("", "transaction list", "2 listed")
	s.run("", "topic describe orders", "5 messages, about")
}
