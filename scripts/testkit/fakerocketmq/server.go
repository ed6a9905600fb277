// Package fakerocketmq has a name server and a broker that behave like RocketMQ's, with its traps, as far as a
// registration and a move can tell. Check describes that behaviour. It runs against these fakes in CI, and against
// RocketMQ 4.9.4 and 5.3.3 in scripts/test-moving.
package fakerocketmq

import (
	"encoding/json"
	"net"
	"slices"
	"strconv"
	"sync"

	"raftmq/transport/remoting"
)

// server serves one request at a time.
type server struct {
	version  int32
	listener net.Listener
	handle   func(net.Conn, *remoting.Command) *remoting.Command
	closed   func(net.Conn)
	running  sync.WaitGroup

	mu    sync.Mutex // guards what follows, and the state of the fake
	conns []net.Conn
	codes []int32
	down  bool
}

func (s *server) accept() {
	for {
		conn, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.locked(func() {
			s.conns = append(s.conns, conn)
			if s.down {
				_ = conn.Close()
			}
		})
		s.running.Go(func() { s.serve(conn) })
	}
}

func (s *server) serve(conn net.Conn) {
	defer s.locked(func() { s.closed(conn) })
	defer conn.Close()
	frames := remoting.NewFrameReader(remoting.MaxFrameSize)
	for cmd := new(remoting.Command); frames.Read(conn, cmd) == nil; {
		var resp *remoting.Command
		s.locked(func() {
			s.codes = append(s.codes, cmd.Code)
			resp = s.handle(conn, cmd.Clone())
		})
		resp.Opaque = cmd.Opaque
		resp.Flag = remoting.FlagResponse
		resp.Version = s.version
		_, _ = conn.Write(remoting.AppendFrame(nil, resp)) // The next read fails too.
	}
}

func (s *server) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	do()
}

// Address returns where the server listens.
func (s *server) Address() string { return s.listener.Addr().String() }

// SetDown closes all connections and all that come later, until it is called with false.
func (s *server) SetDown(down bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.down = down
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	s.conns = nil
}

// Close ends the server.
func (s *server) Close() {
	_ = s.listener.Close()
	s.SetDown(true)
	s.running.Wait()
}

// Count returns how many requests have come with any of some codes.
func (s *server) Count(codes ...int32) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, code := range s.codes {
		if slices.Contains(codes, code) {
			n++
		}
	}
	return n
}

func (s *server) isVersion5() bool { return s.version >= remoting.Version5_0_0 }

func withCode(code int32) *remoting.Command { return &remoting.Command{Code: code} }

func withJSON(v any) *remoting.Command {
	body, _ := json.Marshal(v) // A test notices an empty body.
	return &remoting.Command{Body: body}
}

func number(cmd *remoting.Command, field string) int64 {
	n, _ := strconv.ParseInt(cmd.GetString(field), 10, 64)
	return n
}
