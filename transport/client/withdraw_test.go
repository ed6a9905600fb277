package client

import (
	"context"
	"errors"
	"testing"

	"raftmq/transport/remoting"
)

func TestAWithdrawnRequestEndsItsConnection(t *testing.T) {
	const unanswered = 1
	options := OptionsOf(testContext(t))
	options.Withdraw = true
	ctx, giveUp := context.WithCancel(With(testContext(t), options))
	defer giveUp()
	n := startNode(t, func(s *session, cmd *remoting.Command) {
		if cmd.Code == unanswered {
			giveUp()
			return
		}
		echo(s, cmd)
	})
	c := mustDial(t, n.addr)
	if _, err := c.Invoke(ctx, &remoting.Command{Code: 2}); err != nil || c.Err() != nil {
		t.Fatalf("a request with a response ended with %v, and its connection with %v", err, c.Err())
	}
	if _, err := c.Invoke(ctx, &remoting.Command{Code: unanswered}); !errors.Is(err, ErrNoAnswer) {
		t.Fatalf("the request ended with %v, want %v", err, ErrNoAnswer)
	}
	if c.Err() == nil {
		t.Error("the connection of the withdrawn request is still open")
	}
}
