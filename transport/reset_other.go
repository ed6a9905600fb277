//go:build !unix

package transport

// WasReset reports false, because only Unix tells of a reset before the reader has reached it.
func (c *Conn) WasReset() bool { return false }
