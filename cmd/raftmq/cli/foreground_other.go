//go:build !unix

package cli

import "io"

// inForeground is true on systems without job control.
func inForeground(io.Reader) bool { return true }
