//go:build unix

package main

import (
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestInterruptReachesARunningProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := schedule{every: time.Second, stop: 500 * time.Millisecond}
		signals, ended := make(chan os.Signal, 1), make(chan error, 1)
		var stoppedAt time.Time
		send := func(sig os.Signal) {
			if sig == syscall.SIGSTOP {
				stoppedAt = time.Now()
				signals <- syscall.SIGINT
				return
			}
			if after := time.Since(stoppedAt); after != s.stop {
				t.Errorf("the signal %q came %v after the stop", sig, after)
			}
			if sig == syscall.SIGINT {
				ended <- nil
			}
		}
		if stops, err := s.disturb(send, signals, ended); stops != 1 || err != nil {
			t.Errorf("%d stops, error %v", stops, err)
		}
	})
}

func TestProgramContinuesAndKeepsItsStatus(t *testing.T) {
	s := schedule{every: 10 * time.Millisecond, stop: time.Millisecond}
	err := run(s, []string{"sh", "-c", "kill -STOP $$; exit 3"})
	if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 3 {
		t.Errorf("the error is %v, want the status 3", err)
	}
}
