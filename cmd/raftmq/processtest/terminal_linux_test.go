package processtest

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// terminal is a command that runs on a real pseudo-terminal. Standard output is kept apart.
type terminal struct {
	*server
	keyboard *os.File
	screen   output
	closed   chan struct{}
}

func onTerminal(t *testing.T, args ...string) *terminal {
	t.Helper()
	return runOnTerminal(t, exec.Command(os.Args[0], args...))
}

func runOnTerminal(t *testing.T, cmd *exec.Cmd) *terminal {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	master, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	must(unix.IoctlSetPointerInt(int(master.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetInt(int(master.Fd()), unix.TIOCGPTN)
	must(err)
	must(unix.IoctlSetWinsize(int(master.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: 80}))
	slave, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer slave.Close()
	s := &server{t: t, cmd: cmd, done: make(chan struct{})}
	term := &terminal{server: s, keyboard: master, closed: make(chan struct{})}
	cmd.Env = append(append(processEnv(), "TERM=xterm"), cmd.Env...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = slave, &s.stdout, slave
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(cmd.Start())
	go func() {
		_, _ = io.Copy(&term.screen, master) // ends when the command has closed the terminal
		close(term.closed)
	}()
	go func() {
		s.err = cmd.Wait()
		<-term.closed
		close(s.done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-s.done
		_ = master.Close()
	})
	return term
}

// shows waits until the screen has all the texts.
func (term *terminal) shows(texts ...string) *terminal {
	term.t.Helper()
	deadline := time.After(time.Minute)
	for _, text := range texts {
		for ended := false; !strings.Contains(term.screen.String(), text); {
			if ended {
				term.t.Fatalf("%q: the terminal lacks %q:\n%s", term.cmd.Args[1:], text, term.screen.String())
			}
			select {
			case <-term.done:
				ended = true
			case <-deadline:
				ended = true
			case <-time.After(5 * time.Millisecond):
			}
		}
	}
	return term
}

// answer waits for the question, and types.
func (term *terminal) answer(keys string) *terminal {
	term.t.Helper()
	term.shows("[y/N] ")
	if _, err := term.keyboard.WriteString(keys); err != nil {
		term.t.Fatal(err)
	}
	return term
}

// ends waits for the exit status, and returns standard output.
func (term *terminal) ends(status int) string {
	term.t.Helper()
	if got := term.exit(); got != status {
		term.t.Fatalf("%q: status %d, want %d:\n%s", term.cmd.Args[1:], got, status, term.screen.String())
	}
	return term.stdout.String()
}
