package grpc

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/transport/leader"
)

// stallCheck is how often a call that could continue without a broker group checks whether that group has stalled.
const stallCheck = 50 * time.Millisecond

// brokerGroup is what this node knows of the leader of one of several broker groups, which may be its own.
type brokerGroup struct {
	*leader.Monitored
	// Each is true while a goroutine does that for the group.
	probing, renewing atomic.Bool
}

// own is the name of this node's broker group.
func (s *Server) own() string { return s.messaging.BrokerName }

// several reports whether a call may belong to another broker group. A new node knows that before it has any data.
func (s *Server) several() bool { return s.cfg.Tables.Directory().Several() || s.cfg.Home != s.own() }

// brokerGroups lists the groups of the cluster.
func (s *Server) brokerGroups() []string {
	if names := s.cfg.Tables.Directory().Names(); len(names) > 0 {
		return names
	}
	return []string{s.own()}
}

// listed reports whether a name from a client is that of a broker group.
func (s *Server) listed(name string) bool {
	return name == s.own() || name == s.cfg.Home || s.cfg.Tables.Directory().Has(name)
}

// brokerGroup takes only listed names, because what is made for a name stays.
func (s *Server) brokerGroup(name string) *brokerGroup {
	g, ok := s.groups.Load(name)
	if !ok {
		remote := s.cfg.Remote
		if name != s.own() {
			remote = s.cfg.RemoteOf(name)
		}
		made := &brokerGroup{Monitored: leader.Monitor(remote)}
		s.lookAt(name, made)
		g, _ = s.groups.LoadOrStore(name, made)
	}
	return g.(*brokerGroup)
}

// lookAt notes what Raft or gossip says about a group's leader, and reports whether that is a new one.
func (s *Server) lookAt(name string, g *brokerGroup) (elected bool) {
	state := s.cfg.Raft.State()
	term, leads := state.Term, state.LeaderID != ""
	if name != s.own() {
		term, leads = s.cfg.LeaderOf(name)
	}
	return g.NoteLeader(term, leads)
}

// answers reports whether a call to a broker group would probably be answered now.
func (s *Server) answers(name string) bool { return s.brokerGroup(name).Silence() <= s.stalledAfter }

// do is leader.Remote.Do for any broker group.
func (s *Server) do(ctx context.Context, name string, call *leader.Call) ([]byte, error) {
	if name == s.own() && !s.several() {
		return s.cfg.Remote.Do(ctx, call)
	}
	return s.brokerGroup(name).Do(ctx, call)
}

var probe = operation[nothing, nothing]{
	name: "Probe",
	run: func(s *Server, ctx context.Context, _ netip.AddrPort, _ *nothing) (*nothing, error) {
		return &nothing{}, s.confirm(ctx)
	},
}

// confirm returns nil if this node is certain to lead (Lease-Before-Answer).
func (s *Server) confirm(ctx context.Context) error {
	if raft := s.cfg.Raft; !raft.Certain() && raft.Confirm(ctx) != nil {
		return messaging.ErrNotLeader
	}
	return nil
}

// noClient is the address in a call that a node makes for itself.
var noClient = netip.AddrPortFrom(netip.IPv4Unspecified(), 0)

// lookAtGroups probes the broker groups that do not answer, and returns the other ones that have a new leader.
func (s *Server) lookAtGroups(ctx context.Context) (elected []string) {
	for _, name := range s.brokerGroups() {
		g := s.brokerGroup(name)
		if s.lookAt(name, g) && name != s.own() {
			elected = append(elected, name)
		}
		if g.NeedsProbe() {
			s.goOnce(&g.probing, func() {
				ctx, cancel := context.WithTimeout(ctx, maxHold)
				defer cancel()
				_, _ = probe.ask(ctx, s, name, noClient, &nothing{}) // do notes the answer
			})
		}
	}
	return elected
}

// spawn starts a goroutine for a caller that Close does not wait for; false after Close.
func (s *Server) spawn(f func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running.Err() == nil {
		s.wg.Go(f)
	}
	return s.running.Err() == nil
}

// goOnce starts a goroutine unless the last one with this flag still runs.
func (s *Server) goOnce(running *atomic.Bool, f func()) {
	if running.CompareAndSwap(false, true) {
		s.wg.Go(func() {
			defer running.Store(false)
			f()
		})
	}
}

// outcome is what one broker group has answered.
type outcome[A any] struct {
	brokerGroup string
	answer      *A
	err         error
}

// gather asks some broker groups at once, and returns the outcomes in the order of the names. It does not wait for a
// group that does not answer (Groups-Fail-Alone), unless it needs one answer and has none. The call to such a group
// counts as leader.ErrNoLeader, and continues in the background until the deadline that ctx must have.
func gather[A any](
	ctx context.Context, s *Server, names []string, needsOne bool, ask func(context.Context, string) (*A, error),
) []outcome[A] {
	all := make([]outcome[A], len(names))
	if len(names) == 1 && (needsOne || !s.several()) {
		all[0].answer, all[0].err = ask(ctx, names[0])
		return all
	}
	deadline, _ := ctx.Deadline()
	results, open := make(chan outcome[A], len(names)), slices.Clone(names)
	for i, name := range names {
		all[i].err = leader.ErrNoLeader
		if !s.spawn(func() {
			ctx, cancel := context.WithDeadline(s.running, deadline)
			defer cancel()
			answer, err := ask(ctx, name)
			results <- outcome[A]{name, answer, err}
		}) {
			results <- outcome[A]{brokerGroup: name, err: leader.ErrNoLeader}
		}
	}
	look := time.NewTicker(stallCheck)
	defer look.Stop()
	for needsOne && len(open) > 0 || slices.ContainsFunc(open, s.answers) {
		select {
		case got := <-results:
			all[slices.Index(names, got.brokerGroup)], needsOne = got, needsOne && got.err != nil
			open = slices.DeleteFunc(open, func(name string) bool { return name == got.brokerGroup })
		case <-look.C:
		case <-ctx.Done():
			return all
		}
	}
	return all
}
