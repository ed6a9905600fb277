package client

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/dial"
	"raftmq/transport/remoting"
)

// respondSlowly responds to one request with ten parts a second, and falls silent after some parts.
func respondSlowly(conn net.Conn, parts int) {
	var cmd remoting.Command
	if err := remoting.NewFrameReader(remoting.MaxFrameSize).Read(conn, &cmd); err != nil {
		return
	}
	resp := &remoting.Command{Flag: remoting.FlagResponse, Opaque: cmd.Opaque, Body: make([]byte, 199_500)}
	for _, part := range slices.Collect(slices.Chunk(remoting.AppendFrame(nil, resp), 1000))[:parts] {
		time.Sleep(100 * time.Millisecond)
		_, _ = conn.Write(part)
	}
}

// The lookup takes 5 s and the whole response 20 s, but a name server and the caller each have about one second.
func TestLimitsCountOnlyTheTimeWithoutProgress(t *testing.T) {
	former := names
	defer func() { names = former }()
	for parts, want := range map[int]error{200: nil, 100: context.DeadlineExceeded} {
		testkit.Bubble(t, func(t *testing.T) {
			names = &dial.Dialer{
				Lookup: func(context.Context, string) ([]string, error) {
					time.Sleep(5 * time.Second)
					return []string{"127.0.0.1"}, nil
				},
				Connect: func(context.Context, string, string) (net.Conn, error) {
					near, far := net.Pipe()
					go respondSlowly(far, parts)
					return near, nil
				},
			}
			cluster := NewCluster([]string{"a.test:1", "b.test:1"})
			defer cluster.Close()
			ctx, cancel := WithPatience(t.Context(), askTimeout-progressPoll)
			defer cancel()
			_, err := cluster.InvokeAny(ctx, &remoting.Command{})
			if !errors.Is(err, want) || !errors.Is(context.Cause(ctx), want) {
				t.Errorf("%d parts: %v, want %v", parts, err, want)
			}
		})
	}
}
