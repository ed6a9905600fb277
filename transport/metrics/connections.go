package metrics

import (
	"net"
	"net/http"
	"slices"
	"sync"
)

// maxConnections keeps peers of the HTTP port from taking the file descriptors that the node's logs need.
const maxConnections = 128

// connections closes the least recently used connection above the limit, so that a health check always gets one.
type connections struct {
	mu   sync.Mutex
	open []net.Conn // guarded by mu: the least recently used first
}

// changed is http.Server.ConnState.
func (l *connections) changed(c net.Conn, state http.ConnState) {
	var oldest net.Conn
	l.mu.Lock()
	l.open = slices.DeleteFunc(l.open, func(other net.Conn) bool { return other == c })
	if state != http.StateClosed && state != http.StateHijacked {
		l.open = append(l.open, c)
	}
	if len(l.open) > maxConnections {
		oldest = l.open[0]
		l.open = slices.Delete(l.open, 0, 1)
	}
	l.mu.Unlock()
	if oldest != nil {
		_ = oldest.Close() // its goroutine gets the error
	}
}
