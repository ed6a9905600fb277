package node

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/replica"
	"raftmq/fsm/raftnode"

	"github.com/hashicorp/go-hclog"
)

// failing is a replica that has failed.
type failing struct {
	cause    chan error
	shutdown func() error
}

func (f failing) Failed() <-chan error           { return f.cause }
func (f failing) Left() <-chan struct{}          { return nil }
func (f failing) CaughtUp() <-chan struct{}      { return nil }
func (f failing) KnowsLeader() bool              { return false }
func (f failing) Drain(context.Context)          {}
func (f failing) Shutdown(context.Context) error { return f.shutdown() }

// TestFailureThatEndsTheProcess: another replica follows one that has failed, unless a signal comes while it is shut
// down, or its files are still in use.
func TestFailureThatEndsTheProcess(t *testing.T) {
	signals := make(chan os.Signal)
	n := &node{cfg: &config.Node{NodeID: "n1"}, logger: hclog.NewNullLogger(), signals: signals}
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC, replica.ErrDiffers} {
		for name, shutdown := range map[string]func() error{
			"clean":  func() error { return nil },
			"signal": func() error { signals <- syscall.SIGTERM; return nil },
			"hangs":  func() error { return raftnode.ErrHangs },
		} {
			r := failing{make(chan error, 1), shutdown}
			r.cause <- cause
			err := n.untilStopped(t.Context(), r)
			f, again := err.(*failure)
			if again {
				err = f.cause
			}
			if !errors.Is(err, cause) || again != (name == "clean") {
				t.Errorf("%v, %s: opens again %t, error %v", cause, name, again, err)
			}
		}
	}
}
