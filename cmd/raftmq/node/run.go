package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"raftmq/fsm/raftnode"

	"github.com/hashicorp/go-hclog"
)

// shutdownTimeout bounds a graceful stop: handing over leadership, answering what is parked, the
// last flush. Past it the process exits as if it had been killed, which loses nothing either.
const shutdownTimeout = 30 * time.Second

// signalRepeat: signals so soon after the first are the same wish. timeout(1), for one, signals a process and then
// its whole group.
const signalRepeat = time.Second

// errBusy: a node did not stop in time, so that its files and ports may still be in use.
var errBusy = errors.New("still busy")

// finalError is the error of a node that a signal has ended, or the end of its context: it is not opened again.
type finalError struct{ error }

func (e *finalError) Unwrap() error { return e.error }

// Run runs a node until a signal, the end of ctx, or a fatal error. After an error of the
// disk it opens the node again.
func Run(ctx context.Context, cfg Config, logger hclog.Logger, signals <-chan os.Signal) error {
	if cfg.TestClockOffsetFile != "" {
		clock, err := openTestClock(cfg.TestClockOffsetFile)
		if err != nil {
			return fmt.Errorf("--test-clock-offset-file: %w", err)
		}
		defer clock.close()
		cfg.Now = clock.now
		logger.Warn("this node's clock is off on purpose: for tests only",
			"test-clock-offset-file", cfg.TestClockOffsetFile)
	}
	if cfg.secure = newSecure(&cfg, logger); cfg.secure != nil {
		watching, stop := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() { cfg.secure.Run(watching) })
		defer watcher.Wait()
		defer stop()
		ctx = cfg.secure.with(ctx)
	}
	parking := parking{cfg: &cfg, logger: logger}
	for again := false; ; again = true {
		began := time.Now()
		err := runNode(ctx, cfg, logger, signals)
		var final *finalError
		if errors.As(err, &final) {
			return err
		}
		if why := asRejoin(err); why != nil && !errors.Is(err, errBusy) {
			if err := orSignal(ctx, signals, logger, func(ctx context.Context) error {
				return rejoin(ctx, &cfg, logger, why)
			}); err != nil {
				return fmt.Errorf("node %s stopped: %w", cfg.NodeID, err)
			}
			continue
		}
		var bad *diskFailure
		if !errors.As(err, &bad) || bad.starting && !again {
			return err
		}
		if !parked(ctx, &parking, err, time.Since(began), signals) {
			return err
		}
	}
}

// parked waits for the disk; false when a signal or the end of ctx comes first.
func parked(ctx context.Context, p *parking, why error, ran time.Duration, signals <-chan os.Signal) bool {
	return orSignal(ctx, signals, p.logger, func(ctx context.Context) error { return p.wait(ctx, why, ran) }) == nil
}

// orSignal runs f, whose ctx ends at a signal.
func orSignal(ctx context.Context, signals <-chan os.Signal, logger hclog.Logger, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	select {
	case err := <-done:
		return err
	case s := <-signals:
		logger.Info("stopping", "signal", s.String())
		cancel()
		return errors.Join(<-done, context.Canceled)
	}
}

// diskFailure ends a node that may be opened again when its disk is well.
type diskFailure struct {
	starting bool
	error
}

func (e *diskFailure) Unwrap() error { return e.error }

// runNode is one life of the node.
func runNode(ctx context.Context, cfg Config, logger hclog.Logger, signals <-chan os.Signal) error {
	n, err := startOrSignal(ctx, cfg, logger, signals)
	if errors.Is(err, errStopped) {
		return nil
	}
	if err != nil {
		err = fmt.Errorf("node %s did not start: %w", cfg.NodeID, err)
		if isDiskError(err) {
			return &diskFailure{true, err}
		}
		return err
	}
	return n.untilStopped(ctx, signals)
}

// untilStopped waits for a reason to stop the node, and stops it.
func (n *node) untilStopped(ctx context.Context, signals <-chan os.Signal) error {
	logger := n.logger
	select {
	case err := <-n.Fatal():
		// The node can't be trusted to finish anything; what it holds is on its disk or at its peers.
		signalled, stopped := shutdown(n, false, signals, logger)
		fatal := fmt.Errorf("node %s stopped: %w", n.cfg.NodeID, err)
		if signalled {
			return &finalError{fatal}
		}
		if isDiskError(err) && !errors.Is(stopped, errBusy) && !errors.Is(stopped, raftnode.ErrHangs) {
			return &diskFailure{false, fatal}
		}
		return fatal
	case <-n.Left():
		logger.Info("stopping", "reason", "this node has left its cluster permanently")
	case s := <-signals:
		logger.Info("stopping", "signal", s.String())
	case <-ctx.Done():
		logger.Info("stopping", "reason", ctx.Err())
	}
	if _, err := shutdown(n, true, signals, logger); err != nil {
		return &finalError{fmt.Errorf("node %s did not stop cleanly: %w", n.cfg.NodeID, err)}
	}
	logger.Info("stopped")
	return nil
}

// startGrace is how long a start that is to be stopped may take to end, so that the node can be shut down in order.
const startGrace = 2 * time.Second

// errStopped: a signal came while the node was starting.
var errStopped = errors.New("stopped while starting")

// startOrSignal is startNode until a signal, or the end of ctx. Then the process may end as if it
// had been killed: no client is served yet, and the next start recovers.
func startOrSignal(ctx context.Context, cfg Config, logger hclog.Logger, signals <-chan os.Signal) (*node, error) {
	type result struct {
		n   *node
		err error
	}
	started := make(chan result, 1)
	go func() {
		n, err := startNode(cfg, logger)
		started <- result{n, err}
	}()
	select {
	case r := <-started:
		return r.n, r.err
	case s := <-signals:
		logger.Info("stopping while the node starts", "signal", s.String())
	case <-ctx.Done():
		logger.Info("stopping while the node starts", "reason", ctx.Err())
	}
	select {
	case r := <-started:
		if r.err != nil {
			return nil, &finalError{r.err}
		}
		if _, err := shutdown(r.n, true, signals, logger); err != nil {
			return nil, &finalError{fmt.Errorf("did not stop cleanly: %w", err)}
		}
	case <-time.After(startGrace):
		logger.Warn("stopped during start-up; recovery resumes at the next start")
	}
	logger.Info("stopped")
	return nil, errStopped
}

// shutdown stops the node gracefully. signalled is whether the process is to end: a signal has asked for it before, or
// does so meanwhile. Another signal then ends the process at once.
func shutdown(
	n *node, signalled bool, signals <-chan os.Signal, logger hclog.Logger,
) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- n.Shutdown(ctx) }()
	began, late := time.Now(), time.After(shutdownTimeout+time.Second)
	for {
		select {
		case err := <-done:
			return signalled, err
		case s := <-signals:
			if !signalled {
				logger.Info("stopping", "signal", s.String())
				signalled, began = true, time.Now()
				continue
			}
			if time.Since(began) < signalRepeat {
				continue
			}
			logger.Warn("received a second signal, exiting at once", "signal", s.String())
			os.Exit(130)
		case <-late:
			return signalled, fmt.Errorf("%w after %s", errBusy, shutdownTimeout)
		}
	}
}
