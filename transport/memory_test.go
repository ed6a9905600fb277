package transport

import (
	"slices"
	"strings"
	"testing"
	"time"

	"raftmq/scripts/testkit"
	"raftmq/transport/remoting"
)

// holdingServer answers small requests at once, and hands the others to the test.
func holdingServer(t *testing.T, m *Memory) (addr string, held chan Responder) {
	held = make(chan Responder, 16)
	_, addr = startServer(t, Config{Memory: m}, func(s *Server) {
		s.HandleInline(codeEcho, func(r Responder, cmd *remoting.Command) {
			if len(cmd.Body) < LargeRequest {
				r.Reply(&remoting.Command{})
			} else if !r.OneWay {
				held <- r
			}
		})
	})
	return addr, held
}

func largeFrame(bytes int, flag int32) []byte {
	cmd := request(codeEcho, 1, strings.Repeat("x", bytes))
	cmd.Flag = flag
	return remoting.AppendFrame(nil, cmd)
}

// TestLargeRequestsWaitForMemory: a request is read only when earlier ones have been answered or their connections have
// ended. Small requests pass meanwhile, and nothing stays reserved.
func TestLargeRequestsWaitForMemory(t *testing.T) {
	m := NewMemory(1 << 20)
	addr, held := holdingServer(t, m)
	for _, bytes := range []int{400_000, 400_000, 400_000, 400_000} {
		p := dialPeer(t, addr)
		go func() { _, _ = p.Write(largeFrame(bytes, 0)) }()
	}
	eventually(t, "two are read and two wait", func() bool { return len(held) == 2 && m.Stats().Waiting == 2 })
	small := dialPeer(t, addr)
	small.send(request(codeEcho, 7, "small"))
	small.mustReceive()

	(<-held).Reply(&remoting.Command{})
	eventually(t, "an answer lets one in", func() bool { return len(held) == 2 && m.Stats().Waiting == 1 })
	(<-held).Conn.Abort()
	eventually(t, "a closed connection lets one in", func() bool { return len(held) == 2 && m.Stats().Waiting == 0 })
	for range 2 {
		(<-held).Reply(&remoting.Command{})
	}

	// A one-way request has no answer, and a request above the limit is read alone.
	go func() { _, _ = small.Write(append(largeFrame(900_000, remoting.FlagOneWay), largeFrame(3<<20, 0)...)) }()
	(<-held).Reply(&remoting.Command{})
	eventually(t, "all is given back", func() bool { return m.Stats().Reserved == 0 && m.kept.Load() <= 1<<19 })
}

// TestStalledRequestMakesRoom: a peer that stops within a large request is closed, but only if another one waits.
func TestStalledRequestMakesRoom(t *testing.T) {
	m := NewMemory(1 << 20)
	m.stall = 20 * time.Millisecond
	addr, held := holdingServer(t, m)
	frame := largeFrame(900_000, 0)
	slow := dialPeer(t, addr)
	if _, err := slow.Write(frame[:200_000]); err != nil {
		t.Fatal(err)
	}
	eventually(t, "its memory is reserved", func() bool { return m.Stats().Reserved > 0 })
	time.Sleep(5 * m.stall)
	if m.Stats().Reserved == 0 {
		t.Fatal("a slow peer was closed although nobody waits")
	}
	next := dialPeer(t, addr)
	go func() { _, _ = next.Write(frame) }()
	(<-held).Reply(&remoting.Command{})
	next.mustReceive()
}

func TestSlowRequestKeepsItsMemoryWhileItAdvances(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		addr, held := holdingServer(t, NewMemory(1<<20))
		frame := largeFrame(900_000, 0)
		slow, next := dialPeer(t, addr), dialPeer(t, addr)
		for part := range slices.Chunk(frame, 70_000) {
			if _, err := slow.Write(part); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
			_, _ = next.Write(part)
		}
		(<-held).Reply(&remoting.Command{})
		slow.mustReceive()
		(<-held).Reply(&remoting.Command{})
	})
}
