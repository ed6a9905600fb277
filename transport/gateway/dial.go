package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"
)

// dialTimeout bounds the opening of a connection, as stock clients do. A TLS handshake has its own limit.
const dialTimeout = 3 * time.Second

var errOldNode = errors.New("the node runs RaftMQ 0.4 or earlier, which does not work with a gateway: " +
	"upgrade the node, or connect the clients directly")

// refusedError is an attempt to connect that has failed without a timeout.
type refusedError struct{ error }

func (e refusedError) Unwrap() error { return e.error }

func isSilence(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout() || errors.Is(err, errSilent)
}

// secureConn is a TLS connection to a node, with the socket beneath it.
type secureConn struct {
	*tlsconn.Conn
	socket net.Conn
}

// dial opens a connection to a node, which is reset when ctx ends. proxyHeader is written first.
func (g *Gateway) dial(ctx context.Context, address, proxyHeader string, secure *tlsconn.Dialer) (net.Conn, error) {
	var socket net.Conn
	conn, err := secure.Dial(ctx, address, func(context.Context) (_ net.Conn, err error) {
		socket, err = g.dialSocket(ctx, address, proxyHeader)
		return socket, err
	})
	if encrypted, ok := conn.(*tlsconn.Conn); ok {
		return secureConn{encrypted, socket}, err
	}
	return conn, err
}

func (g *Gateway) dialSocket(ctx context.Context, address, proxyHeader string) (net.Conn, error) {
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := g.cfg.Dial(dialing, "tcp", address)
	if isSilence(err) {
		return nil, err
	}
	if err != nil {
		return nil, refusedError{err}
	}
	// After an orderly close, the system would go on trying to deliver requests that have been given up.
	resetOnClose(socket)
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	if proxyHeader != "" {
		_, err = io.WriteString(socket, proxyHeader)
	}
	return quiet(socket), err
}

// proxyHeader returns the header of the PROXY protocol for a client on another machine, and "" for a local client.
// Permissions may depend on the source address, so no client may appear with an address that it does not have.
func proxyHeader(client net.Conn) string {
	from, to := addrPort(client.RemoteAddr()), addrPort(client.LocalAddr())
	if from.Addr().IsLoopback() || from.Addr() == to.Addr() {
		return ""
	}
	family := "TCP4"
	if from.Addr().Is6() {
		family = "TCP6"
	}
	return fmt.Sprintf("PROXY %s %s %s %d %d\r\n", family, from.Addr(), to.Addr(), from.Port(), to.Port())
}

// ownRequest returns the frame of one of the gateway's own requests.
func ownRequest(code, flag int32, body []byte) []byte {
	return remoting.AppendFrame(nil, &remoting.Command{
		Code:      code,
		Flag:      flag,
		Language:  remoting.LanguageGo,
		Version:   remoting.ClientVersion,
		Serialize: remoting.SerializeRocketMQ,
		Body:      body,
	})
}

// refusalOf returns the error in a node's response to one of the gateway's own requests, or nil.
func refusalOf(resp *remoting.Command) error {
	switch resp.Code {
	case remoting.ResponseSuccess:
		return nil
	case remoting.ResponseRequestCodeNotSupported:
		return errOldNode
	}
	return errors.New(resp.Remark)
}
