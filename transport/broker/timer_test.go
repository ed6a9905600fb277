package broker

import (
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

func TestTimerMessageAndItsRecall(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 2)
	c := n.dial()
	const props = "UNIQ_KEY\x01key\x02TIMER_DELAY_SEC\x013600"
	resp := want(t, c.send("T", 1, props, []byte("x")), remoting.ResponseMessageIllegal)
	if !strings.Contains(resp.Remark, "raftmq cluster upgrade") {
		t.Errorf("below the feature level the remark is %q", resp.Remark)
	}
	must(n.tables.RaiseLevel(command.Raise{Level: command.LevelTimers}))
	sent := want(t, c.send("T", 1, props, []byte("x")), 0)
	handle := sent.GetString("recallHandle")
	if sent.GetString("queueId") != "1" || handle == "" {
		t.Fatalf("the answer has %v", sent.Ext)
	}
	if resp := want(t, c.send("T", 1, "UNIQ_KEY\x01other", []byte("x")), 0); resp.Get("recallHandle") != nil {
		t.Error("an ordinary message has a recall handle")
	}
	eventually(t, "mqadmin's brokerStatus counts the message", func() bool {
		return strings.Contains(string(c.call(remoting.RequestGetBrokerRuntimeInfo, nil).Body), `"timerCongestNum":"1"`)
	})
	recall := func(topic, handle string, code int32) *remoting.Command {
		t.Helper()
		return want(t, c.call(remoting.RequestRecallMessage, nil, "topic", topic, "recallHandle", handle), code)
	}
	if id := recall("T", handle, 0).GetString("msgId"); id != "key" {
		t.Errorf("the recall answers the id %q", id)
	}
	recall("T", "garbage", remoting.ResponseIllegalOperation)
	recall("None", handle, remoting.ResponseTopicNotExist)
	want(t, c.send("T", 0, "TIMER_DELAY_SEC\x01259201", []byte("x")), remoting.ResponseMessageIllegal)
}

// The messages of a batch are stored in one queue, so one that is to come later would come at once.
func TestBatchWithALaterMessageIsRefused(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	must(n.tables.RaiseLevel(command.Raise{Level: command.LevelTimers}))
	c := n.dial()
	for _, props := range []string{"TIMER_DELAY_MS\x011500", "DELAY\x013"} {
		entries := record.AppendBatchEntry(batchBody("a"), record.BatchEntry{
			Body:       []byte("b"),
			Properties: []byte(props),
		})
		want(t, c.send("T", 0, "", entries, "batch", "true"), remoting.ResponseMessageIllegal)
		want(t, c.send("T", 0, props, batchBody("a"), "batch", "true"), remoting.ResponseMessageIllegal)
	}
}

// To 5.x clients transactionId of an answer is the message's own id, whatever kind of message it is.
func TestSendAnswersTransactionID(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	c := n.dial()
	for i, tc := range []struct {
		props, want string
		batch       bool
	}{
		{"UNIQ_KEY\x01first", "first", false},
		{"a\x01b", "", false}, // not that of the request before
		{"KEYS\x01k\x02UNIQ_KEY\x01second\x02DELAY\x011", "second", false},
		{"UNIQ_KEY\x01third\x02TRAN_MSG\x01true\x02PGROUP\x01pg", "third", false},
		{"UNIQ_KEY\x01fourth", "fourth", true},
	} {
		body, more := []byte("x"), []string(nil)
		if tc.batch {
			body, more = batchBody("a", "b"), []string{"batch", "true"}
		}
		fields := sendFields("T", 0, tc.props, more...)
		resp := want(t, c.callAs(remoting.Version5_0_0, remoting.RequestSendMessage, body, fields...), 0)
		if got := resp.GetString("transactionId"); got != tc.want ||
			(resp.Get("transactionId") == nil) != (tc.want == "") {
			t.Errorf("send %d: transactionId %q, want %q", i, got, tc.want)
		}
	}
}
