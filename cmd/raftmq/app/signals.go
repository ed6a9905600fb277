package app

import (
	"os"
	"os/signal"
	"syscall"

	"raftmq/commitlog/platform"

	"github.com/hashicorp/go-hclog"
)

// ignoreSignals ignores signals that do not ask for a shutdown: SIGHUP of a
// closed terminal, or of a tool that wants a configuration read again; SIGUSR1 and SIGUSR2 of tools
// that rotate logs; SIGPIPE when what reads the log has gone. The node would be gone without
// handing leadership over.
func ignoreSignals(logger hclog.Logger) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, append([]os.Signal{syscall.SIGHUP, syscall.SIGPIPE, syscall.SIGALRM},
		platform.UserSignals...)...)
	done := make(chan struct{})
	go func() {
		for {
			select {
			case s := <-signals:
				if s != syscall.SIGPIPE { // there may be no reader, and each line would be one more
					logger.Warn("signal ignored: restart the node to change its settings", "signal", s.String())
				}
			case <-done:
				return
			}
		}
	}()
	return func() {
		signal.Stop(signals)
		close(done)
	}
}
