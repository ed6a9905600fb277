package tcpinfo

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Delivered returns how many bytes the other end has acknowledged, or 0 if conn is not an open TCP socket.
func Delivered(conn net.Conn) (delivered uint64) {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0
	}
	_ = raw.Control(func(fd uintptr) { // It fails only for a closed socket.
		info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
		if err == nil {
			delivered = info.Bytes_acked
		}
	})
	return delivered
}
