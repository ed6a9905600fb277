//go:build unix

package tcpinfo

import (
	"net"
	"syscall"
)

// WasReset reports whether the other end has reset a TCP connection, or the socket is closed. The system knows that
// before a reader has got past the bytes that arrived ahead of the reset.
func WasReset(conn net.Conn) bool {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return true
	}
	var noPeer error
	err = raw.Control(func(fd uintptr) { _, noPeer = syscall.Getpeername(int(fd)) })
	return err != nil || noPeer != nil
}
