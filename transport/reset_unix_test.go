//go:build unix

package transport

import (
	"context"
	"net"
	"slices"
	"testing"
	"time"

	"raftmq/commitlog/platform/tcpinfo"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// A handler blocks the connection's reader while more requests arrive and the client closes, as if the node was paused.
func TestAChangeIsNotBegunAfterItsClientHasClosed(t *testing.T) {
	const blocking, change, oneWayChange, last = 9001, 9002, 9003, 9004
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	server := NewServer(Config{IsChange: func(code int32) bool { return code != last }})
	began, done := make(chan int32, 4), make(chan struct{})
	for _, code := range []int32{blocking, change, oneWayChange, last} {
		server.HandleInline(code, func(r Responder, _ *remoting.Command) {
			began <- code
			for code == blocking && !tcpinfo.WasReset(r.Conn.socket) && ctx.Err() == nil {
				time.Sleep(time.Millisecond)
			}
			r.Reply(&remoting.Command{})
		})
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer close(done)
		server.Serve(listener)
	}()
	defer func() {
		_ = server.Shutdown(ctx)
		<-done
	}()

	var socket net.Conn
	dial := func(ctx context.Context, network, address string) (_ net.Conn, err error) {
		socket, err = new(net.Dialer).DialContext(ctx, network, address)
		return socket, err
	}
	c, err := client.Dial(client.With(ctx, client.Options{Dial: dial}), listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	frames := remoting.AppendFrame(nil, &remoting.Command{Code: blocking})
	frames = remoting.AppendFrame(frames, &remoting.Command{Code: change})
	frames = remoting.AppendFrame(frames, &remoting.Command{Code: oneWayChange, Flag: remoting.FlagOneWay})
	frames = remoting.AppendFrame(frames, &remoting.Command{Code: last})
	if _, err := socket.Write(frames); err != nil {
		t.Fatal(err)
	}
	var got []int32
	for !slices.Contains(got, last) {
		select {
		case code := <-began:
			got = append(got, code)
			_ = c.Close()
		case <-ctx.Done():
			t.Fatalf("only the requests %v were begun", got)
		}
	}
	if want := []int32{blocking, oneWayChange, last}; !slices.Equal(got, want) {
		t.Errorf("the requests %v were begun, want %v", got, want)
	}
}
