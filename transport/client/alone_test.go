package client

import (
	"context"
	"errors"
	"testing"

	"raftmq/transport/remoting"
)

// Giving up a request that travels alone ends its connection, and leaves the cached connection open.
func TestGivingUpEndsOnlyTheConnectionOfARequestThatTravelsAlone(t *testing.T) {
	const unanswered = 1
	shared := testContext(t)
	options := OptionsOf(shared)
	options.Alone = true
	alone, giveUp := context.WithCancel(With(shared, options))
	defer giveUp()

	sessions, ended := make(chan *session, 2), make(chan struct{})
	n := startNode(t, func(s *session, cmd *remoting.Command) {
		if cmd.Code != unanswered {
			sessions <- s
			echo(s, cmd)
			return
		}
		giveUp()
		if _, err := s.Read(make([]byte, 1)); err != nil {
			close(ended)
		}
	})
	c := NewCluster(nil)
	defer c.Close()
	sharedSession := func() *session {
		if _, err := c.InvokeAt(shared, n.addr, &remoting.Command{Code: 2}); err != nil {
			t.Fatal(err)
		}
		return <-sessions
	}

	before := sharedSession()
	if _, err := c.InvokeAt(alone, n.addr, &remoting.Command{Code: unanswered}); !errors.Is(err, ErrNoAnswer) {
		t.Fatalf("the request ended with %v, want %v", err, ErrNoAnswer)
	}
	select {
	case <-ended:
	case <-shared.Done():
		t.Fatal("the connection of the abandoned request is still open")
	}
	if sharedSession() != before {
		t.Error("the cached connection was replaced")
	}
}
