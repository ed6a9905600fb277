package answer

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strconv"
	"testing"

	"raftmq/fsm/messaging"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

func TestEveryReasonHasAnAnswer(t *testing.T) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../fsm/messaging/errors.go", nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	reasons := 0
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.ValueSpec); ok && fmt.Sprint(spec.Type) == "Reason" {
			reasons++
			text, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
			if byReason[messaging.Reason(text)].Code == 0 {
				t.Errorf("messaging.%s has no row in byReason", spec.Names[0])
			}
		}
		return true
	})
	if reasons != len(byReason) {
		t.Errorf("%d reasons and %d rows", reasons, len(byReason))
	}
}

func TestRemarksByRequest(t *testing.T) {
	const send, end, pull = remoting.RequestSendMessageV2, remoting.RequestEndTransaction, remoting.RequestPullMessage
	stalled, noSegment := &messaging.Error{Reason: messaging.ErrStoreStalled}, &messaging.Error{}
	noSegment.Reason = messaging.ErrNoSegment
	noTopic := &messaging.Error{Reason: messaging.ErrNoTopic, Name: "{value}", Value: "unused"}
	for _, c := range []struct {
		request int32
		err     error
		want    Refusal
	}{
		{send, stalled, Refusal{1, "[PC_SYNCHRONIZED]broker busy, start flow control for a while"}},
		{end, stalled, Refusal{1, "OS page cache busy, please try another machine"}},
		{send, fmt.Errorf("wrapped: %w", noSegment),
			Refusal{1, "create mapped file failed, server is busy or broken."}},
		{end, noSegment, Refusal{1, "Create mapped file failed."}},
		{end, &messaging.Error{Reason: messaging.ErrNoResult}, Refusal{1, "UNKNOWN_ERROR"}},
		{end, &messaging.Error{Reason: messaging.ErrTooLarge, Number: 100},
			Refusal{13, "The message is illegal, maybe msg body or properties length not matched. " +
				"msg body length limit 100B, msg properties length limit 32KB."}},
		{send, noTopic, Refusal{17, "topic[{value}] not exist, apply first please!" + FAQHint}},
		{pull, &messaging.Error{Reason: messaging.ErrBehind, Unconfirmed: noTopic}, Refusal{14, RemarkUnavailable +
			"This node may be behind: topic[{value}] not exist, apply first please! " + FAQHint}},
		{pull, Refuse(25, "own"), Refusal{25, "own"}},
		{pull, errors.New("bad header"), Refusal{1, "bad header"}},
	} {
		if got := Of(transport.Responder{Code: c.request}, c.err); *got != c.want {
			t.Errorf("request %d, %v: %+v, want %+v", c.request, c.err, *got, c.want)
		}
	}
}
