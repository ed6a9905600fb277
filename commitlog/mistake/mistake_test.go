package mistake

import (
	"errors"
	"net"
	"syscall"
	"testing"
)

func TestFailuresOfTheMachineAreNoMistakes(t *testing.T) {
	for cause, want := range map[error]bool{
		errors.New("there is no such setting"): true,
		syscall.ENOENT:                         false,
		&net.DNSError{IsNotFound: true}:        false,
	} {
		err := errors.Join(Errorf("--flag: %w", cause), syscall.EIO)
		if Is(err) != want || !errors.Is(err, cause) {
			t.Errorf("%v: Is returns %t, want %t", err, Is(err), want)
		}
	}
}
