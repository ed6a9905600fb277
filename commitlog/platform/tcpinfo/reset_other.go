//go:build !unix

package tcpinfo

import "net"

// WasReset returns false, because only Unix tells of a reset before a reader has reached it.
func WasReset(net.Conn) bool { return false }
