package app

import (
	"io"
	"sync"

	"github.com/spf13/cobra"
)

// endLogsAtFailure makes the error of a service the last thing that the service prints, which is where operators look
// for it. Goroutines can outlive the service and still log: memberlist, for example, does not wait for its handlers.
func endLogsAtFailure(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		if !isService(cmd) {
			continue
		}
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			log := &logOutput{out: cmd.ErrOrStderr()}
			cmd.SetErr(log)
			err := run(cmd, args)
			if err != nil {
				log.end()
			}
			return err
		}
	}
}

// logOutput passes on the lines of a log until the log ends.
type logOutput struct {
	mu  sync.Mutex
	out io.Writer
}

func (l *logOutput) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.out.Write(line)
}

// end waits for a line that is being written, and discards all later lines.
func (l *logOutput) end() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = io.Discard
}
