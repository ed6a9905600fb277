package client

import (
	"context"
	"time"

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
	// CurrentSecret, if not nil, gives a Client the secret key for each request, in place of that of Credentials.
	CurrentSecret func() string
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

// signer returns what signs a connection's requests, nil if nothing does.
func (c Credentials) signer() *signature.Signer {
	if c.AccessKey == "" {
		return nil
	}
	return signature.NewSigner(c.AccessKey, c.SecretKey)
}

// FrameSigner signs requests that are written without a Client. nil signs nothing.
type FrameSigner struct {
	signer  *signature.Signer
	cmd     remoting.Command
	scratch []byte
	signed  []byte
}

// Frames returns what signs frames, nil without credentials.
func (c Credentials) Frames() *FrameSigner {
	if c.AccessKey == "" {
		return nil
	}
	return &FrameSigner{signer: c.signer()}
}

// Sign replaces the one frame that out has from an index on by a signed one.
func (s *FrameSigner) Sign(out []byte, at int) []byte {
	if s == nil || remoting.DecodeFrame(out[at+remoting.LengthSize:], &s.cmd, &s.scratch) != nil {
		return out
	}
	signed := s.cmd // its Ext stays the decoder's
	s.signer.Sign(&signed, time.Now())
	s.signed = remoting.AppendFrame(s.signed[:0], &signed)
	s.scratch = s.scratch[:0]
	return append(out[:at], s.signed...)
}
