package grpc

import (
	"context"
	"runtime"
	"sync"
	"testing"
	"time"

	"raftmq/scripts/testkit"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	grpcgo "google.golang.org/grpc"
)

func TestOverlappingCallsOfAUserAllSucceed(t *testing.T) {
	testkit.Slow(t, "it makes 64,000 calls")
	testkit.TooSlowForRace(t)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(16)) // The kernel then interrupts threads at any instruction.
	s := newSecured(t)
	ctx, cancel := context.WithTimeout(s.user("app").ctx, 5*time.Minute)
	defer cancel()
	c := s.follower.connect(t, s.leader, grpcgo.WithWriteBufferSize(0)) // The node then reads each frame separately.
	var calls sync.WaitGroup
	for range 64 {
		calls.Go(func() {
			for range 1000 {
				response, err := c.Heartbeat(ctx, &pb.HeartbeatRequest{ClientType: pb.ClientType_PRODUCER})
				if err != nil || response.Status.Code != pb.Code_OK {
					t.Errorf("a heartbeat got %v, %v", response, err)
					return
				}
			}
		})
	}
	calls.Wait()
}

// The reader of a connection charges this count to its user while other goroutines complete calls.
func TestIncompleteBytesAreNeverNegative(t *testing.T) {
	var c connection
	var calls sync.WaitGroup
	for range 4 {
		calls.Go(func() {
			for range 500_000 {
				c.incomplete.Add(100)
				c.completed(100)
				if bytes := c.incomplete.Load(); bytes < 0 {
					t.Errorf("the connection has %d incomplete bytes", bytes)
					return
				}
			}
		})
	}
	calls.Wait()
	if bytes := c.incomplete.Load(); bytes != 0 {
		t.Errorf("%d bytes are incomplete after the last call", bytes)
	}
}
