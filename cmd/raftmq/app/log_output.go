package app

import (
	"io"
	"sync"

	"github.com/spf13/cobra"
)

// prepareServiceLogs lets a service outlive the reader of its log, and ends the log when the service fails. Operators
// look for the error at the end of the output, but goroutines can still log after a failure: memberlist, for example,
// does not wait for its handlers.
func prepareServiceLogs(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		if !isService(cmd) {
			continue
		}
		run := cmd.RunE
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if !isService(cmd) { // The flag --check is known only now.
				return run(cmd, args)
			}
			surviveBrokenPipes()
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
