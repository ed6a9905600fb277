//go:build unix

package cli

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// inForeground reports whether the process may read a terminal. A job in the background, such as one that a script
// runs under timeout(1), would be stopped by the read.
func inForeground(terminal io.Reader) bool {
	f, ok := terminal.(*os.File)
	if !ok {
		return false
	}
	group, err := unix.IoctlGetInt(int(f.Fd()), unix.TIOCGPGRP)
	if err != nil {
		return true // it is not the controlling terminal, so job control does not apply
	}
	own, err := unix.Getpgid(0)
	return err != nil || own == group
}
