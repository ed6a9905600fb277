package cli

import (
	"context"
	"errors"
	"net"

	"raftmq/transport/client"
	"raftmq/transport/tlsconn"
)

// Unreached reports whether err says that a request got no answer, or none but "not the leader".
func Unreached(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, client.ErrConnClosed) ||
		errors.Is(err, client.ErrNoLeader) || errors.Is(err, client.ErrFrame) ||
		errors.Is(err, tlsconn.ErrHandshake)
}
