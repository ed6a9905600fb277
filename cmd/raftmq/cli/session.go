package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

// Session is a command that keeps using the cluster for long: it outlasts leader changes in silence, and says what is
// wrong when an outage lasts.
type Session struct {
	Cluster *client.Cluster
	Try     *Attempt

	partial sync.Map // has the topics that warnOfPartialRoute has named

	mu       sync.Mutex // guards what follows
	errOut   io.Writer
	progress string    // the line that shows it now; "" for none
	good     time.Time // when the cluster last did what it was asked, or was asked after a pause
	asked    time.Time // when the nodes were last asked for the cause, in the future while they are
	said     string    // of the present outage
}

// Open connects, and runs do until it returns or a signal ends ctx.
func (f *Flags) Open(cmd *cobra.Command, do func(ctx context.Context, s *Session) error) error {
	cluster, err := f.Connect()
	if err != nil {
		return err
	}
	defer cluster.Close()
	try, err := f.Attempt(NeedLeader)
	if err != nil {
		return err
	}
	ctx, cancel := UntilSignal(cmd)
	defer cancel()
	session := &Session{Cluster: cluster, Try: try, errOut: cmd.ErrOrStderr(), good: time.Now()}
	cluster.OnPartialRoute = session.warnOfPartialRoute
	err = do(ctx, session)
	a := adminclient.New(cluster)
	return withSimilarName(ctx, a, orNotFound(ctx, cmd, a, err))
}

// Begin runs the first part of a command, which shows whether the cluster works. timeout bounds it, 0 does not.
func (s *Session) Begin(ctx context.Context, timeout time.Duration, do func(ctx context.Context) error) error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = s.Try.limit(ctx, timeout)
		defer cancel()
	}
	return s.Try.Run(ctx, do)
}

// Note prints a line to standard error.
func (s *Session) Note(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteLocked(fmt.Sprintf(format, args...))
}

func (s *Session) noteLocked(text string) {
	s.showLocked("")
	fmt.Fprintln(s.errOut, text)
}

// Warn prints lines that say what is wrong.
func (s *Session) Warn(text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.warnLocked(text)
}

func (s *Session) warnLocked(text string) {
	for line := range strings.SplitSeq(text, "\n") {
		s.noteLocked("raftmq: " + line)
	}
}

// warnOfPartialRoute warns once for each topic.
func (s *Session) warnOfPartialRoute(topic, brokers string) {
	if _, warned := s.partial.LoadOrStore(topic, true); !warned {
		s.Warn(fmt.Sprintf("topic %s also has queues on RocketMQ (%s), and this command covers only RaftMQ's queues; "+
			"use mqadmin with RocketMQ's name servers for both sides", topic, result.Printable(brokers, false)))
	}
}

// Show replaces the line that shows the progress, on a terminal.
func (s *Session) Show(format string, args ...any) {
	if !result.IsTerminal(s.errOut) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.showLocked(fmt.Sprintf(format, args...))
}

func (s *Session) showLocked(text string) {
	if s.progress != text {
		fmt.Fprint(s.errOut, "\r\x1b[K", text)
		s.progress = text
	}
}

// Begins notes that the cluster is asked for something new: it may have been idle for long.
func (s *Session) Begins() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.said == "" {
		s.good = time.Now()
	}
}

// Works notes that the cluster did what it was asked.
func (s *Session) Works() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.good = time.Now()
	if s.said != "" {
		s.said = ""
		s.warnLocked("the cluster answers again")
	}
}

// Failed takes an error after which the command tries again. When nothing has worked for a while it says why: in the
// words of "cluster status" if the cluster is the cause.
func (s *Session) Failed(ctx context.Context, err error) {
	s.mu.Lock()
	now := time.Now()
	if now.Sub(s.good) < Patience || now.Sub(s.asked) < Patience {
		s.mu.Unlock()
		return
	}
	s.asked = now.Add(time.Hour)
	s.mu.Unlock()
	text := err.Error()
	if Unreached(err) || errors.Is(err, ErrRefused) {
		if why := diagnose(ctx, s.Try.Addrs, s.Try.needs); why != nil {
			text = why.explains(err).Error()
		} else if now.Sub(s.lastGood()) < settled {
			text = "" // there is a leader by now, the next try finds it
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = time.Now()
	if ctx.Err() == nil && text != "" && s.said != text && s.good.Before(now.Add(-Patience)) {
		s.said = text
		s.warnLocked(text + "\ntrying again")
	}
}

// settled is how long requests may fail though there is a leader.
const settled = 30 * time.Second

func (s *Session) lastGood() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.good
}

// ErrRefused: a node that does not lead, or cannot serve now, has answered.
var ErrRefused = errors.New("refused")

// GaveUp is the error of a command that could not do something in time: the cause if the cluster has one.
func (s *Session) GaveUp(ctx context.Context, err error) error {
	if why := diagnose(context.WithoutCancel(ctx), s.Try.Addrs, s.Try.needs); why != nil {
		return why.explains(err)
	}
	return err
}

// Run connects, bounds the command's time by --timeout (0: none) and closes.
func (f *Flags) Run(cmd *cobra.Command, do func(ctx context.Context, cluster *client.Cluster) error) error {
	return f.Open(cmd, func(ctx context.Context, s *Session) error {
		return s.Begin(ctx, f.Timeout, func(ctx context.Context) error { return do(ctx, s.Cluster) })
	})
}
