package result

import (
	"fmt"
	"io"
	"text/tabwriter"
)

// Table aligns the tab-separated cells that are written to it until it is flushed.
func Table(out io.Writer) *tabwriter.Writer { return tabwriter.NewWriter(out, 0, 0, 2, ' ', 0) }

// Wrote is the error of a Fprintf.
func Wrote(_ int, err error) error { return err }

// Counted is a number of things.
func Counted[T int | int32 | int64](n T, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}
