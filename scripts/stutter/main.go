//go:build unix

// Stutter runs a program, and stops its process at random moments, as an overloaded machine does. It finds tests that
// depend on short real-time limits:
//
//	go build -o bin/stutter ./scripts/stutter
//	go test -exec "$PWD/bin/stutter --every 50ms" -count 20 -run TestName ./package
//
// The processes that the program starts keep running. The exit status is that of the program.
package main

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	var s schedule
	flag.DurationVar(&s.every, "every", time.Second, "how long the program runs between two stops, on average")
	flag.DurationVar(&s.stop, "stop", 500*time.Millisecond, "how long each stop lasts")
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "usage: stutter [--every DURATION] [--stop DURATION] PROGRAM [ARGUMENT...]")
		flag.PrintDefaults()
	}
	flag.Parse()
	if flag.NArg() == 0 || s.every <= 0 || s.stop <= 0 {
		flag.Usage()
		os.Exit(2)
	}
	err := run(s, flag.Args())
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		os.Exit(exit.ExitCode())
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "stutter:", err)
		os.Exit(1)
	}
}

func run(s schedule, arguments []string) error {
	signals := make(chan os.Signal, 1)
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM} {
		if !signal.Ignored(sig) { // Under nohup, the program must ignore SIGHUP too.
			signal.Notify(signals, sig)
		}
	}
	defer signal.Stop(signals)

	cmd := exec.Command(arguments[0], arguments[1:]...)
	cmd.Stdin = os.Stdin
	cmd.Stdout = os.Stdout
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()

	send := func(sig os.Signal) { _ = cmd.Process.Signal(sig) } // It fails only if the process has ended.
	stops, err := s.disturb(send, signals, ended)
	fmt.Fprintf(os.Stderr, "stutter: %d stops of %v\n", stops, s.stop)
	return err
}

// schedule says how often a process is stopped, and for how long.
type schedule struct {
	every time.Duration
	stop  time.Duration
}

// disturb stops and continues a process until it has ended. It passes signals on only between two stops, so an
// interrupt never leaves a stopped process behind.
func (s schedule) disturb(send func(os.Signal), signals <-chan os.Signal, ended <-chan error) (stops int, err error) {
	for {
		select {
		case err := <-ended:
			return stops, err
		case sig := <-signals:
			send(sig)
		case <-time.After(rand.N(2 * s.every)):
			send(syscall.SIGSTOP)
			time.Sleep(s.stop)
			send(syscall.SIGCONT)
			stops++
		}
	}
}
