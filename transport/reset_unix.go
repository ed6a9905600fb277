//go:build unix

package transport

import "syscall"

// wasReset reports whether the peer has reset the connection, or the socket is closed. It asks the kernel, so it knows
// that before the reader has got past the requests that arrived ahead of the reset.
func (c *Conn) wasReset() bool {
	socket, ok := c.socket.(syscall.Conn)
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
