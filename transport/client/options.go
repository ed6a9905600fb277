package client

import (
	"context"
	"net"

	"raftmq/transport/remoting"
	"raftmq/transport/signature"
	"raftmq/transport/tlsconn"
)

// Credentials prove a user to the servers.
type Credentials struct {
	AccessKey string
	SecretKey string
}

// Options are how a connection is made.
type Options struct {
	Credentials Credentials     // zero: requests are not signed
	TLS         *tlsconn.Dialer // nil: plain text
	// Dial, if not nil, opens the sockets in place of the system.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// CurrentSecret, if not nil, gives a Client the secret key for each request, in place of that of Credentials.
	CurrentSecret func() string
	// Check, if not nil, is asked by Client.Invoke with the options of its own context. It returns the request that is
	// sent instead. Its error becomes the answer NO_PERMISSION, and nothing is sent.
	Check func(cmd *remoting.Command) (*remoting.Command, error)
	// Alone makes a Cluster open a connection for each request to a leader, and for each call of InvokeAt. It is for a
	// long-running process, whose cached connection would still deliver a request that has timed out.
	Alone bool
}

type optionsKey struct{}

// With returns a context whose connections are made with these options: everything in this package that connects does
// so with a context of its caller's.
func With(ctx context.Context, o Options) context.Context {
	return context.WithValue(ctx, optionsKey{}, o)
}

// OptionsOf returns the options that a context was given.
func OptionsOf(ctx context.Context) Options {
	o, _ := ctx.Value(optionsKey{}).(Options)
	return o
}

// open returns the function that opens the sockets.
func (o Options) open() func(ctx context.Context, network, address string) (net.Conn, error) {
	if o.Dial == nil {
		return names.DialContext
	}
	return o.Dial
}

// signer returns what signs a connection's requests, nil if nothing does.
func (c Credentials) signer() *signature.Signer {
	if c.AccessKey == "" {
		return nil
	}
	return signature.NewSigner(c.AccessKey, c.SecretKey)
}
