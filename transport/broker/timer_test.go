package broker

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

// A message that is to come later must not come at once.
func TestTimerMessages(t *testing.T) {
	n := newNode(t)
	n.putTopic("T", 1)
	c := n.dial()
	later := strconv.FormatInt(time.Now().Add(time.Hour).UnixMilli(), 10)
	past := strconv.FormatInt(time.Now().Add(-time.Hour).UnixMilli(), 10)
	for _, tc := range []struct {
		topic, props string
		refused      bool
	}{
		{"T", "TIMER_DELAY_MS\x011500", true},
		{"T", "TIMER_DELAY_SEC\x017", true},
		{"T", "TIMER_DELIVER_MS\x01" + later, true},
		{"T", "__STARTDELIVERTIME\x01" + later, true},
		{"T", "__STARTDELIVERTIME\x01soon", true},
		{"T", "TRAN_MSG\x01true\x02PGROUP\x01pg\x02TIMER_DELAY_SEC\x017", true},
		{"T", "TIMER_DELAY_MS\x010", false},
		{"T", "TIMER_DELIVER_MS\x01" + past, false},
		{"T", "__STARTDELIVERTIME\x01" + past, false},
		{"T", "TIMER_DELAY_MS\x011500\x02DELAY\x013", false},
		{"%RETRY%g", "TIMER_DELAY_MS\x011500", false},
	} {
		before := n.raft.Kinds[command.KindAppend].Load()
		resp := c.send(tc.topic, 0, tc.props, []byte("x"))
		if !tc.refused {
			want(t, resp, 0)
			continue
		}
		want(t, resp, remoting.ResponseMessageIllegal)
		if !strings.HasPrefix(resp.Remark, "timer messages are not supported: property ") {
			t.Errorf("%q: remark %q", tc.props, resp.Remark)
		}
		if n.raft.Kinds[command.KindAppend].Load() != before {
			t.Errorf("%q: something was stored", tc.props)
		}
		if strings.Contains(tc.props, "TRAN_MSG") {
			continue // no part of a batch
		}
		entries := record.AppendBatchEntry(batchBody("a"), record.BatchEntry{
			Body:       []byte("b"),
			Properties: []byte(tc.props),
		})
		resp = c.send(tc.topic, 0, "", entries, "batch", "true")
		want(t, resp, remoting.ResponseMessageIllegal)
		resp = c.send(tc.topic, 0, tc.props, batchBody("a"), "batch", "true")
		want(t, resp, remoting.ResponseMessageIllegal)
	}
	entries := record.AppendBatchEntry(batchBody("a"), record.BatchEntry{
		Body:       []byte("b"),
		Properties: []byte("DELAY\x013"),
	})
	want(t, c.send("T", 0, "", entries, "batch", "true"), remoting.ResponseMessageIllegal)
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
