package main

import (
	"context"
	"io"
	"net"
	"sync/atomic"
)

// relay passes a client's connections on to one server until it is cut. It listens as long as the process lives, so
// that a client which has vanished never finds somebody else at its port.
type relay struct {
	listener net.Listener
	cut      context.CancelFunc
}

// relays counts them, so that they take the servers in turn.
var relays atomic.Uint32

func newRelay(servers []string) (*relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	server := servers[int(relays.Add(1))%len(servers)]
	ctx, cut := context.WithCancel(context.Background())
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go pass(ctx, client, server)
		}
	}()
	return &relay{listener, cut}, nil
}

func (r *relay) address() string { return r.listener.Addr().String() }

func pass(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	server, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	defer server.Close()
	ctx, end := context.WithCancel(ctx)
	defer end()
	for from, to := range map[net.Conn]net.Conn{client: server, server: client} {
		go func() {
			_, _ = io.Copy(to, from)
			end()
		}()
	}
	<-ctx.Done()
}
