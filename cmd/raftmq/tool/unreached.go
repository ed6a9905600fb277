package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/transport/admin/survey"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	// patience is how long a command tries before it asks the nodes what is wrong.
	patience = 1500 * time.Millisecond
	// diagnosisTime is how long they may take to answer that.
	diagnosisTime = time.Second
)

// need is what a command cannot do without.
type need int

const (
	needNothing need = iota // the command finds out by itself what is missing
	needNode                // one node that answers
	needLeader              // a leader that takes writes
)

// noLeaderError says why requests get no answer, and what to do: the sentences of "cluster status".
type noLeaderError struct {
	text string
	// lasting: it does not end with an election that is in progress.
	lasting bool
}

func (e *noLeaderError) Error() string { return e.text }

// noLeader describes a cluster without a leader, or without any node that answers.
func noLeader(nodes []survey.Node) *noLeaderError {
	text := survey.NoLeaderText(nodes) + "\n"
	for _, n := range nodes {
		if n.Status == nil {
			text += survey.SilentText(n, false)
		}
	}
	there, voters := survey.Voters(nodes, survey.FirstAnswer(nodes))
	return &noLeaderError{text: strings.TrimSuffix(text, "\n"), lasting: there*2 <= voters}
}

// diagnose asks the nodes why a command gets no answer; nil if it has what it needs, or if another name server than
// RaftMQ's answers, which can't tell, or one that may not tell this user.
func diagnose(ctx context.Context, addrs []string, needs need) *noLeaderError {
	nodes := survey.Ask(ctx, addrs, diagnosisTime, true)
	switch {
	case survey.Leader(nodes) != nil,
		needs == needNode && survey.FirstAnswer(nodes) != nil,
		slices.ContainsFunc(nodes, func(n survey.Node) bool {
			return errors.Is(n.Cause, client.ErrNoNode) || cli.AnsweredWith(n.Cause, remoting.ResponseNoPermission)
		}):
		return nil
	}
	return noLeader(nodes)
}

// attempt is a part of a command that needs the cluster.
type attempt struct {
	addrs []string
	needs need
	// persist: try until the time is over, and only say what is wrong. Otherwise a cause that lasts ends the attempt.
	persist bool
	errOut  io.Writer
}

// attempt returns one with the flags' addresses. Who gives --timeout wants all of that time to be used.
func (f *toolFlags) attempt(needs need) (*attempt, error) {
	addrs, err := f.addresses()
	return &attempt{addrs: addrs, needs: needs, persist: f.timeoutGiven, errOut: f.errOut}, err
}

// run runs do. When that takes long, or fails for want of an answer, the nodes are asked for the cause, which is then
// the error, or is printed while do keeps trying.
func (a *attempt) run(ctx context.Context, do func(ctx context.Context) error) error {
	if a.needs == needNothing {
		return do(ctx)
	}
	inner, end := context.WithCancelCause(ctx)
	defer end(nil)
	watched := make(chan struct{})
	watch := time.AfterFunc(patience, func() {
		defer close(watched)
		a.watch(inner, end)
	})
	err := do(inner)
	ended := context.Cause(inner)
	end(nil)
	if !watch.Stop() {
		<-watched
	}
	var why *noLeaderError
	switch {
	case err == nil || errors.As(err, &why):
		return err
	case errors.As(ended, &why):
		return why
	case errors.Is(ctx.Err(), context.Canceled) || !cli.Unreached(err):
		return err
	}
	if why = diagnose(context.WithoutCancel(ctx), a.addrs, a.needs); why != nil {
		return why
	}
	return err
}

// watch asks for the cause until ctx ends. Only the first answer ends the attempt: what has begun
// may outlast an outage.
func (a *attempt) watch(ctx context.Context, end context.CancelCauseFunc) {
	printed := ""
	for first := true; ; first = false {
		why := diagnose(ctx, a.addrs, a.needs)
		switch {
		case ctx.Err() != nil:
			return
		case why == nil:
		case first && why.lasting && !a.persist:
			end(why)
			return
		case why.text != printed:
			printed = why.text
			for line := range strings.SplitSeq(why.text+"\ntrying again until --timeout is over", "\n") {
				fmt.Fprintln(a.errOut, "raftmq: "+line)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(patience):
		}
	}
}
