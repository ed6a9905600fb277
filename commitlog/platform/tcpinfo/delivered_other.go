//go:build !linux

package tcpinfo

import "net"

// Delivered returns 0, because the count of acknowledged bytes is read only on Linux.
func Delivered(net.Conn) uint64 { return 0 }
