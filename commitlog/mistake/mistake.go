// Package mistake marks the errors that every further start with the same settings would have too. A service manager
// does not start a process again after such an error. An error without the mark may end by itself.
package mistake

import (
	"errors"
	"fmt"
	"net"
	"syscall"
)

type marked struct{ error }

func (m marked) Unwrap() error { return m.error }

// Mark marks an error of the settings, and keeps its text. It does not mark nil, or an error that wraps the failure of
// a system call or of a name lookup, because a disk or the network may only be late.
func Mark(err error) error {
	_, ofSystem := errors.AsType[syscall.Errno](err)
	_, ofLookup := errors.AsType[*net.DNSError](err)
	if err == nil || ofSystem || ofLookup {
		return err
	}
	return marked{err}
}

// Errorf is fmt.Errorf followed by Mark.
func Errorf(format string, args ...any) error { return Mark(fmt.Errorf(format, args...)) }

// Is reports whether err is or wraps a marked error.
func Is(err error) bool {
	_, isMarked := errors.AsType[marked](err)
	return isMarked
}
