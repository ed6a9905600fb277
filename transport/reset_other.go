//go:build !unix

package transport

// wasReset reports false, because only Unix tells of a reset before the reader has reached it.
func (c *Conn) wasReset() bool { return false }
