//go:build unix

package transport_test

import (
	"context"
	"net"
	"testing"
	"time"

	"raftmq/transport"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// A handler blocks the connection's reader, so only the kernel knows that the client has closed.
func TestAClosedClientResetsItsConnection(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	const code = 9999
	conns, release := make(chan *transport.Conn, 1), make(chan struct{})
	server := transport.NewServer(transport.Config{})
	server.HandleInline(code, func(r transport.Responder, _ *remoting.Command) {
		conns <- r.Conn
		<-release
		r.Reply(&remoting.Command{})
	})
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan struct{})
	go func() {
		defer close(served)
		server.Serve(listener)
	}()
	defer func() {
		close(release)
		_ = server.Shutdown(ctx)
		<-served
	}()

	c, err := client.Dial(ctx, listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c.Go(&remoting.Command{Code: code}, func(*remoting.Command, error) {})
	conn := <-conns
	if conn.WasReset() {
		t.Error("an open connection counts as reset")
	}
	_ = c.Close()
	c.Wait()
	for ; !conn.WasReset(); time.Sleep(time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatal("the closed client has not reset its connection")
		}
	}
}
