package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"
	"raftmq/transport/tlsconn"
)

const (
	// Patience is how long a command tries before it asks the nodes what is wrong.
	Patience = 1500 * time.Millisecond
	// diagnosisTime is how long they may take to answer that.
	diagnosisTime = time.Second
)

// Need is what a command cannot do without.
type Need int

const (
	NeedNothing Need = iota // the command finds out by itself what is missing
	NeedNode                // one node that answers
	NeedLeader              // a leader that takes writes
)

// noLeaderError says why requests get no answer, and what to do: the sentences of "cluster status".
type noLeaderError struct {
	text string
	// lasting: it does not end with an election that is in progress.
	lasting bool
	// partly: it is about some broker groups, which the command may not need.
	partly bool
}

func (e *noLeaderError) Error() string { return e.text }

// NoLeader describes the broker groups without a leader, or a cluster without any node that answers.
func NoLeader(nodes []survey.Node) *noLeaderError {
	why := &noLeaderError{lasting: true}
	for _, g := range survey.Split(nodes) {
		if survey.Leader(g.Nodes) != nil {
			why.partly = true
			continue
		}
		why.text += g.Says(survey.NoLeaderText(g.Nodes) + "\n")
		for _, n := range g.Nodes {
			if n.Status == nil {
				why.text += g.Says(survey.SilentText(n, false))
			}
			if survey.WaitsForLeader(n.Cause) { // A gateway does not tell how many voters are left.
				why.lasting = false
			}
		}
		there, voters := survey.Voters(g.Nodes, survey.FirstAnswer(g.Nodes))
		why.lasting = why.lasting && there*2 <= voters
	}
	why.text = strings.TrimSuffix(why.text, "\n")
	return why
}

// explains returns the error of a command that has failed with err for this reason.
func (e *noLeaderError) explains(err error) error {
	if e.partly {
		return errors.Join(err, e)
	}
	return e
}

// diagnose asks the nodes why a command gets no answer; nil if it has what it needs, or if another name server than
// RaftMQ's answers, which can't tell, or one that may not tell this user.
func diagnose(ctx context.Context, addrs []string, needs Need) *noLeaderError {
	nodes := survey.Ask(ctx, addrs, diagnosisTime, true)
	switch {
	case needs == NeedNode && survey.FirstAnswer(nodes) != nil,
		slices.ContainsFunc(nodes, func(n survey.Node) bool {
			return errors.Is(n.Cause, client.ErrNoNode) || AnsweredWith(n.Cause, remoting.ResponseNoPermission)
		}):
		return nil
	}
	astray := ""
	for _, g := range survey.Split(nodes) {
		astray = strings.TrimSpace(astray + "\n" + survey.LeaderUnreachable(ctx, g.Nodes, diagnosisTime))
	}
	// A gateway is its clients' only name server, and they need not reach any node.
	if len(addrs) == 1 && survey.FirstAnswer(nodes) != nil {
		if addresses := gatewayRoutes(ctx, addrs); addresses != nil {
			astray = gatewayUnreachable(ctx, addresses)
		}
	}
	switch {
	case !survey.AllLed(nodes):
		why := NoLeader(nodes)
		why.text = strings.TrimSuffix(why.text+"\n"+astray, "\n")
		return why
	case astray != "" && needs == NeedLeader:
		return &noLeaderError{text: astray, partly: nodes[0].BrokerGroup != ""}
	case onlyNeverVoters(nodes, addrs):
		return &noLeaderError{text: "a member with --never-vote serves no clients: use --name-servers " +
			survey.Leader(nodes).Self().ClientAddr}
	}
	return nil
}

// onlyNeverVoters reports whether a member that never votes answers at each of the addresses.
func onlyNeverVoters(nodes []survey.Node, addrs []string) bool {
	return !slices.ContainsFunc(addrs, func(addr string) bool {
		return !slices.ContainsFunc(nodes, func(n survey.Node) bool {
			return n.Address == addr && n.Status != nil && n.Status.NeverVotes
		})
	})
}

// Attempt is a part of a command that needs the cluster.
type Attempt struct {
	Addrs []string
	needs Need
	// Persist: try until the time is over, and only say what is wrong. Otherwise a cause that lasts ends the attempt.
	Persist bool
	errOut  io.Writer
}

// Attempt returns an attempt at the flags' addresses. An explicit --timeout is used in full.
func (f *Flags) Attempt(needs Need) (*Attempt, error) {
	addrs, err := f.Addresses()
	return &Attempt{Addrs: addrs, needs: needs, Persist: f.timeoutGiven, errOut: f.ErrOut}, err
}

// limit applies --timeout. A given time is exact, but the default does not end a slow lookup or a slow download.
func (a *Attempt) limit(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if a.Persist {
		return context.WithTimeout(ctx, timeout)
	}
	return client.WithPatience(ctx, timeout)
}

// Run runs do. When that takes long, or fails for want of an answer, the nodes are asked for the cause, which is then
// the error, or is printed while do keeps trying.
func (a *Attempt) Run(ctx context.Context, do func(ctx context.Context) error) error {
	if a.needs == NeedNothing {
		return do(ctx)
	}
	inner, end := context.WithCancelCause(ctx)
	defer end(nil)
	watched := make(chan struct{})
	watch := time.AfterFunc(Patience, func() {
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
	case errors.Is(ctx.Err(), context.Canceled) || !Unreached(err):
		return err
	}
	if why = diagnose(context.WithoutCancel(ctx), a.Addrs, a.needs); why != nil {
		return why.explains(err)
	}
	return err
}

// watch asks for the cause until ctx ends. Only the first answer ends the attempt: what has begun
// may outlast an outage.
func (a *Attempt) watch(ctx context.Context, end context.CancelCauseFunc) {
	printed := ""
	for first := true; ; first = false {
		why := diagnose(ctx, a.Addrs, a.needs)
		switch {
		case ctx.Err() != nil:
			return
		case why == nil || why.partly:
		case first && why.lasting && !a.Persist:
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
		case <-time.After(Patience):
		}
	}
}

// AskTime is how long a node may take to say how it is: less than people wait before they wonder.
const AskTime = 2500 * time.Millisecond

// Unreached reports whether err says that a request got no answer, or none but "not the leader".
func Unreached(err error) bool {
	var network net.Error
	return errors.As(err, &network) || errors.Is(err, context.DeadlineExceeded) ||
		errors.Is(err, client.ErrConnClosed) ||
		errors.Is(err, client.ErrNoLeader) || errors.Is(err, client.ErrFrame) ||
		errors.Is(err, tlsconn.ErrHandshake)
}
