package result

import "fmt"

// Wrote is the error of a Fprintf.
func Wrote(_ int, err error) error { return err }

// Counted is a number of things.
func Counted[T int | int32 | int64](n T, what string) string {
	if n != 1 {
		what += "s"
	}
	return fmt.Sprintf("%d %s", n, what)
}
