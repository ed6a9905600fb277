package transport

import (
	"cmp"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"raftmq/transport/remoting"
	"raftmq/transport/tlsconn"

	"github.com/hashicorp/go-hclog"
)

// Defaults of Config.
const (
	defaultMaxFrameBytes  = 16 << 20
	defaultIdleTimeout    = 120 * time.Second
	defaultWorkers        = 16
	defaultWorkerQueue    = 10000
	defaultMaxPending     = 8192
	defaultMaxWriteBuffer = 64 << 20
	defaultMaxBacklog     = 256 << 20
	defaultMemory         = 1 << 30
	defaultVersion        = 401
)

// Config of a Server. Zero values take the defaults in parentheses.
type Config struct {
	MaxFrameBytes int           // largest accepted or produced frame, length field included (16 MiB)
	IdleTimeout   time.Duration // connection without read and write (120 s)
	Workers       int           // goroutines for pooled handlers (16)
	WorkerQueue   int           // requests waiting for them before SYSTEM_BUSY (10000)
	// requests of one connection whose answer is not written yet before reading stops (8192)
	MaxPendingPerConn int
	// bytes queued to a slow reader before its connection closes (64 MiB); above half of it reading stops
	MaxWriteBuffer int
	// bytes queued on all connections above which only those that read are read from (256 MiB)
	MaxBacklog int
	// connections at once; further ones are closed at once, so that files and peers find a descriptor (no limit)
	MaxConns int
	// counts the connections that MaxConns limits; servers with the same counter share the limit (its own)
	OpenConns *atomic.Int64
	// bounds large requests; servers with the same Memory share the limit (its own, of 1 GiB)
	Memory *Memory
	// Proxies may begin a connection with a header of the PROXY protocol, which names its peer from then on (none)
	Proxies []netip.Prefix
	// TLS, if any, is served beside plain text or instead of it. It applies to all listeners.
	TLS     *tlsconn.Port
	Version int32        // version in response headers (401)
	Logger  hclog.Logger // (none)
	// OnFault is called when the kernel could not read a view that was to be sent: the device under
	// the mapping failed, or the file was cut (F37). On the connection's writer; it must return
	// soon.
	OnFault func(error)
	// Guard makes what checks the requests of a new connection. nil, or a nil Guard: all are served.
	Guard func(*Conn) Guard
	// IsChange picks the requests that are not begun once their client has reset the connection, which happens if they
	// have waited in the socket of a paused node. One-way requests are always served. (none)
	IsChange func(code int32) bool
	// HTTP2 serves a connection whose peer speaks HTTP/2, and returns when it has ended. stream is its plain text.
	// nil: only remoting is served. With it the server has TLS for HTTP/2 even if TLS is nil (tlsconn.Port.WithHTTP2).
	HTTP2 func(c *Conn, stream net.Conn)
}

// Guard decides which requests of a connection reach their handlers, and how much the connection may hold. It runs on
// the connection's reader: while it waits, the connection is not read from.
type Guard interface {
	// Check returns 0 for a request that may be served, otherwise the answer. It may change the ext fields.
	Check(cmd *remoting.Command) (code int32, remark string)
	// Admit is called for a request that has passed Check, before its handler. Its Ticket may be nil.
	Admit(cmd *remoting.Command) (t Ticket, code int32, remark string)
	// Reading is called before each read with the size that the read buffer is about to have, and that of the frame
	// which is being read, 0 for none. It returns the size that the buffer may have, which is at least the frame's;
	// or 0, and the connection is closed.
	Reading(buffer, frame int) (allowed int)
}

// SmallReadBuffer is the size of the read buffer that every connection may have.
const SmallReadBuffer = remoting.SmallReadBuffer

// Ticket follows a request until it is answered. It is not told if there is no answer, and may be told twice.
type Ticket interface {
	Answered(code int32, remark string)
}

func (cfg *Config) ensureDefaults() {
	if cfg.IsChange == nil {
		cfg.IsChange = func(int32) bool { return false }
	}
	cfg.MaxFrameBytes = cmp.Or(cfg.MaxFrameBytes, defaultMaxFrameBytes)
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, defaultIdleTimeout)
	cfg.Workers = cmp.Or(cfg.Workers, defaultWorkers)
	cfg.WorkerQueue = cmp.Or(cfg.WorkerQueue, defaultWorkerQueue)
	cfg.MaxPendingPerConn = cmp.Or(cfg.MaxPendingPerConn, defaultMaxPending)
	cfg.MaxWriteBuffer = cmp.Or(cfg.MaxWriteBuffer, defaultMaxWriteBuffer)
	cfg.MaxBacklog = cmp.Or(cfg.MaxBacklog, defaultMaxBacklog)
	cfg.OpenConns = cmp.Or(cfg.OpenConns, new(atomic.Int64))
	cfg.Memory = cmp.Or(cfg.Memory, NewMemory(defaultMemory))
	cfg.Version = cmp.Or(cfg.Version, defaultVersion)
	cfg.Logger = cmp.Or(cfg.Logger, hclog.NewNullLogger())
	if cfg.HTTP2 != nil {
		cfg.TLS = cfg.TLS.WithHTTP2()
	}
}
