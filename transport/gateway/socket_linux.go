package gateway

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// A gateway is idle between two short bursts of work. Go wakes its monitor thread at the first system call of each
// burst, because the call might block, and that thread then polls every 20 µs. Calls on a socket never block, so
// quietSocket makes them without telling the runtime. Waiting, deadlines and closing remain those of package net.

// maxQuietBytes bounds one call, during which the garbage collector cannot stop the thread.
const maxQuietBytes = 256 << 10

type quietSocket struct {
	*net.TCPConn
	reads, writes quietCalls
}

// quietCalls is one direction of a socket. Its functions are made once, so that a call allocates nothing.
type quietCalls struct {
	name      string
	number    uintptr
	whenReady func(try func(fd uintptr) bool) error
	try       func(fd uintptr) bool

	mu    sync.Mutex // guards what follows
	bytes []byte
	count uintptr
	errno syscall.Errno
}

// quiet returns a quietSocket for a TCP socket, and any other connection as it is.
func quiet(conn net.Conn) net.Conn {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return conn
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return conn
	}
	s := &quietSocket{TCPConn: tcp}
	s.reads = quietCalls{name: "read", number: syscall.SYS_READ, whenReady: raw.Read, try: s.reads.call}
	s.writes = quietCalls{name: "write", number: syscall.SYS_WRITE, whenReady: raw.Write, try: s.writes.call}
	return s
}

func (s *quietSocket) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	s.reads.mu.Lock()
	defer s.reads.mu.Unlock()
	n, err := s.reads.moveLocked(b)
	if n == 0 && err == nil {
		return 0, io.EOF
	}
	return n, err
}

func (s *quietSocket) Write(b []byte) (written int, err error) {
	s.writes.mu.Lock()
	defer s.writes.mu.Unlock()
	for written < len(b) && err == nil {
		var n int
		n, err = s.writes.moveLocked(b[written:])
		written += n
	}
	return written, err
}

// moveLocked reads or writes a part of b, which is not empty.
func (c *quietCalls) moveLocked(b []byte) (int, error) {
	c.bytes = b[:min(len(b), maxQuietBytes)]
	err := c.whenReady(c.try)
	c.bytes = nil
	if err != nil {
		return 0, err
	}
	if c.errno != 0 {
		return 0, os.NewSyscallError(c.name, c.errno)
	}
	return int(c.count), nil
}

// call makes the system call, and returns false if the socket is not ready.
func (c *quietCalls) call(fd uintptr) bool {
	for {
		size := uintptr(len(c.bytes))
		c.count, _, c.errno = syscall.RawSyscall(c.number, fd, uintptr(unsafe.Pointer(&c.bytes[0])), size)
		if c.errno != syscall.EINTR {
			return c.errno != syscall.EAGAIN
		}
	}
}
