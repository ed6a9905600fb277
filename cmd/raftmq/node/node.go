// Package node is the life of a server process. It has what outlasts a replica: signals, the HTTP port, the security
// folder and the limit of open files. It opens the replica, and opens it again after a disk error or after it has set
// damaged data aside. DESIGN.md describes the life cycle.
package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/replica"
	"raftmq/cmd/raftmq/systemd"
	"raftmq/fsm/raftnode"

	"github.com/hashicorp/go-hclog"
)

const (
	// shutdownTimeout limits a graceful stop. After it the process exits as if it had been killed, which loses nothing.
	shutdownTimeout = 30 * time.Second
	// startGrace is how long a start may take to finish after a signal, so that the replica can be shut down in order.
	startGrace = 2 * time.Second
	// signalRepeat is the time after a signal in which further ones count as the same. timeout(1), for example, signals
	// a process and then its whole group.
	signalRepeat = time.Second
)

// errBusy says that a replica did not stop in time, so its files and ports may still be in use.
var errBusy = errors.New("still busy")

// failure is the error of a replica that has closed all of its files while the process is not asked to end. Another
// replica can be opened if the cause can be removed.
type failure struct {
	starting bool
	cause    error
}

func (f *failure) Error() string { return f.cause.Error() }

// node is a server process.
type node struct {
	cfg      *config.Node
	logger   hclog.Logger
	signals  <-chan os.Signal
	maxConns int
	http     *httpPort
	pause    time.Duration // the last pause after a disk error
}

// Run runs a server until a signal, the end of ctx, or an error that it cannot recover from.
func Run(ctx context.Context, cfg config.Node, logger hclog.Logger, signals <-chan os.Signal) error {
	ctx, cancel := context.WithCancel(cfg.Keys.With(ctx))
	var watchers sync.WaitGroup
	defer watchers.Wait()
	defer cancel()
	cfg.Now = time.Now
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
	if cfg.Keys != nil {
		watchers.Go(func() { cfg.Keys.Run(ctx) })
	}
	limitHeap(cfg.Memory().Heap)
	n := &node{cfg: &cfg, logger: logger, signals: signals, maxConns: descriptors(logger)}
	n.http = &httpPort{cfg: n.cfg, logger: logger}
	defer n.http.close()
	cfg.Diagnostics["metrics.txt"] = n.http.writeMetrics
	return n.run(ctx)
}

// run opens one replica after another, as long as it can remove what has ended the last one.
func (n *node) run(ctx context.Context) error {
	for first := true; ; first = false {
		began := time.Now()
		err := n.runReplica(ctx)
		f, ok := err.(*failure)
		if !ok {
			return err
		}
		switch {
		case mustRejoin(f.cause):
			systemd.Status("down until it can rejoin a majority: " + f.Error())
			err := n.untilSignal(ctx, func(ctx context.Context) error { return n.rejoin(ctx, f.cause) })
			if err != nil {
				return n.ended(&failure{cause: err})
			}
		// The operator is there to see a disk error at the first start.
		case isDiskError(f.cause) && !(first && f.starting):
			systemd.Status("down until its disk recovers: " + f.Error())
			ran := time.Since(began)
			if n.untilSignal(ctx, func(ctx context.Context) error { return n.awaitDisk(ctx, n.ended(f), ran) }) != nil {
				return n.ended(f)
			}
		default:
			return n.ended(f)
		}
	}
}

// ended returns the error with which the process ends because of a failure.
func (n *node) ended(f *failure) error {
	if f.starting {
		return fmt.Errorf("node %s did not start: %w", n.cfg.NodeID, f.cause)
	}
	return fmt.Errorf("node %s stopped: %w", n.cfg.NodeID, f.cause)
}

// untilSignal runs f with a context that ends at a signal.
func (n *node) untilSignal(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- f(ctx) }()
	select {
	case err := <-done:
		return err
	case s := <-n.signals:
		n.logger.Info("stopping", "signal", s.String())
		cancel()
		return errors.Join(<-done, context.Canceled)
	}
}

// runReplica opens a replica and runs it until it stops. After a signal during the start, the process may end as if it
// had been killed: no client has been served yet, and the next start recovers.
func (n *node) runReplica(ctx context.Context) error {
	var r *replica.Replica
	started := make(chan error, 1)
	go func() {
		var err error
		r, err = n.startReplica(ctx)
		started <- err
	}()
	select {
	case err := <-started:
		if err != nil {
			return &failure{starting: true, cause: err}
		}
		return n.untilStopped(ctx, r)
	case s := <-n.signals:
		n.logger.Info("stopping while the node starts", "signal", s.String())
	case <-ctx.Done():
		n.logger.Info("stopping while the node starts", "reason", ctx.Err())
	}
	select {
	case err := <-started:
		if err != nil {
			return n.ended(&failure{starting: true, cause: err})
		}
		return n.stop(r)
	case <-time.After(startGrace):
		n.logger.Warn("stopped during start-up; recovery resumes at the next start")
		n.logger.Info("stopped")
		return nil
	}
}

// startReplica returns a running replica, or an error with nothing of the replica left open.
func (n *node) startReplica(ctx context.Context) (*replica.Replica, error) {
	systemd.Status(errOpening.Error())
	opened := n.http.showIfSlow(slowOpen)
	r, err := replica.Open(n.cfg, n.maxConns, n.logger)
	if opened(); err != nil {
		return nil, err
	}
	if err = n.http.listen(); err == nil {
		err = r.Start()
	}
	if err == nil {
		err = n.http.showReplica(ctx, r)
	}
	if err != nil {
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = r.Shutdown(ctx)
		return nil, err
	}
	return r, nil
}

// running is a replica that has started.
type running interface {
	Failed() <-chan error
	Left() <-chan struct{}
	CaughtUp() <-chan struct{}
	KnowsLeader() bool
	Drain(context.Context)
	Shutdown(context.Context) error
}

// untilStopped reports the end of the start, waits for a reason to stop the replica, and stops it.
func (n *node) untilStopped(ctx context.Context, r running) error {
	start := newReadiness(r)
	for {
		select {
		case <-start.caughtUp:
			start.update(true)
			continue
		case <-start.ticks:
			start.update(false)
			continue
		case cause := <-r.Failed():
			f := &failure{cause: cause}
			signalled, err := n.shutdown(r, false)
			if signalled || errors.Is(err, errBusy) || errors.Is(err, raftnode.ErrHangs) {
				return n.ended(f)
			}
			return f
		case <-r.Left():
			n.logger.Info("stopping", "reason", "this node has left its cluster permanently")
		case s := <-n.signals:
			n.logger.Info("stopping", "signal", s.String())
			if s == syscall.SIGTERM && n.cfg.DrainOnStop > 0 {
				if cause := n.drain(ctx, r); cause != nil {
					_, _ = n.shutdown(r, false) // the cause says more than what follows from it
					return n.ended(&failure{cause: cause})
				}
			}
		case <-ctx.Done():
			n.logger.Info("stopping", "reason", ctx.Err())
		}
		return n.stop(r)
	}
}

// drain lets the replica drain until it is done, its time is up, a second signal comes, or it fails. It returns the
// cause of a failure.
func (n *node) drain(ctx context.Context, r running) error {
	systemd.Status("draining")
	ctx, cancel := context.WithTimeout(ctx, n.cfg.DrainOnStop)
	var draining sync.WaitGroup
	defer draining.Wait()
	defer cancel()
	draining.Go(func() {
		r.Drain(ctx)
		cancel()
	})
	for began := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case cause := <-r.Failed():
			return cause
		case s := <-n.signals:
			if time.Since(began) >= signalRepeat {
				n.logger.Info("received a second signal, ending the drain", "signal", s.String())
				return nil
			}
		}
	}
}

// stop shuts the replica down because the process is to end.
func (n *node) stop(r running) error {
	systemd.Status("")
	if _, err := n.shutdown(r, true); err != nil {
		return fmt.Errorf("node %s did not stop cleanly: %w", n.cfg.NodeID, err)
	}
	n.logger.Info("stopped")
	return nil
}

// shutdown stops the replica gracefully. signalled says whether a signal has asked the process to end before the call,
// and the result whether one has by its end. A further signal ends the process at once.
func (n *node) shutdown(r running, signalled bool) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), shutdownTimeout)
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- r.Shutdown(ctx) }()
	began, late := time.Now(), time.After(shutdownTimeout+time.Second)
	for {
		select {
		case err := <-done:
			return signalled, err
		case s := <-n.signals:
			if !signalled {
				n.logger.Info("stopping", "signal", s.String())
				signalled, began = true, time.Now()
			} else if time.Since(began) >= signalRepeat {
				n.logger.Warn("received a second signal, exiting at once", "signal", s.String())
				os.Exit(130)
			}
		case <-late:
			return signalled, fmt.Errorf("%w after %s", errBusy, shutdownTimeout)
		}
	}
}
