package client

import (
	"errors"
	"sync/atomic"
	"testing"

	"raftmq/fsm/phrase"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

func TestOperateSkipsOnlyANodeThatCannotCheckTheUserYet(t *testing.T) {
	const catchingUp = phrase.AccessDenied + "this node has not caught up"
	for _, c := range []struct {
		code    int32
		remark  string
		skipped bool
	}{
		{remoting.ResponseServiceNotAvailable, catchingUp, true},
		{remoting.ResponseServiceNotAvailable, "the leader has changed", false},
		{remoting.ResponseNoPermission, phrase.AccessDenied + "this needs an administrator", false},
	} {
		first := startNode(t, func(s *session, cmd *remoting.Command) {
			s.answer(cmd, &remoting.Command{Code: c.code, Remark: c.remark})
		})
		var asked atomic.Bool
		second := startNode(t, func(s *session, cmd *remoting.Command) {
			asked.Store(true)
			s.answer(cmd, &remoting.Command{Body: []byte("{}")})
		})
		operate := func(addrs ...string) error {
			return Operate(testContext(t), addrs, api.Drain, api.DrainRequest{}, nil)
		}
		if err := operate(first.addr, second.addr); (err == nil) != c.skipped || asked.Load() != c.skipped {
			t.Errorf("after %q, the error is %v, and the second node was asked: %t", c.remark, err, asked.Load())
		}
		if refusal, ok := errors.AsType[*Refusal](operate(first.addr)); !ok || refusal.Remark != c.remark {
			t.Errorf("without a second node, the refusal %q became %v", c.remark, refusal)
		}
	}
}

func TestOperateWaitsForANodeThatCannotCheckTheUserYet(t *testing.T) {
	const refusals = 3
	var requests atomic.Int32
	node := startNode(t, func(s *session, cmd *remoting.Command) {
		response := &remoting.Command{Body: []byte("{}")}
		if requests.Add(1) <= refusals {
			response.Code, response.Remark = remoting.ResponseServiceNotAvailable, phrase.AccessDenied+"not caught up"
		}
		s.answer(cmd, response)
	})
	err := Operate(testContext(t), []string{node.addr}, api.Leave, api.Empty{}, nil)
	if err != nil || requests.Load() != refusals+1 {
		t.Errorf("the node got %d requests, and the error is %v", requests.Load(), err)
	}
}
