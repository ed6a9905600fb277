//go:build !linux

package gateway

import "net"

// quiet changes nothing, because only Linux has stable numbers of system calls.
func quiet(conn net.Conn) net.Conn { return conn }
