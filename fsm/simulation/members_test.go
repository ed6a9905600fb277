package simulation

import (
	"slices"
	"strconv"

	"github.com/hashicorp/raft"

	"raftmq/fsm/raftnode"
)

func (w *world) bootstrap() {
	for i := range w.machines {
		w.machines[i] = &machine{w: w, number: uint64(i + 1), name: "n" + strconv.Itoa(i+1), member: i < w.nodes}
	}
	var servers []raftnode.Server
	for _, m := range w.members() {
		m.wipe()
		m.start()
		servers = append(servers, m.server())
	}
	if first := w.machines[0].process; first != nil {
		if err := first.node.Bootstrap(servers); err != nil {
			w.fail(checkRuns, "%v", err)
		}
	}
}

func (w *world) members() []*machine {
	return slices.DeleteFunc(slices.Clone(w.machines[:]), func(m *machine) bool { return !m.member })
}

// settledLocked reports whether the committed configuration has exactly the members, all as voters.
func (w *world) settledLocked() bool {
	servers := w.history.configurations[w.history.configuration].Servers
	return !w.changing && len(servers) == len(w.members()) && !slices.ContainsFunc(servers, func(s raft.Server) bool {
		m := w.machineAt(string(s.Address))
		return !m.member || m.id() != s.ID || s.Suffrage != raft.Voter
	})
}

// changeMembers does one step of an operator's work: it asks the leader for the next change towards the wanted
// members, or stops the machines that have been removed.
func (w *world) changeMembers() {
	var leader *process
	var settled bool
	w.locked(func() { leader, settled = w.leaderLocked(), w.settledLocked() })
	if settled {
		for _, m := range w.machines {
			if !m.member && m.process != nil && w.plan.chance(0.1) {
				m.crash(killed)
			}
		}
		return
	}
	if leader == nil || w.holds(func() bool { return w.changing }) {
		return
	}
	change, s := w.nextChange(leader)
	if change == nil {
		return
	}
	w.locked(func() { w.changing = true })
	go func() {
		err := change(s)
		w.locked(func() {
			if w.changing = false; err == nil {
				w.tally.events["change of the configuration"]++
			}
		})
	}()
}

func (w *world) nextChange(leader *process) (func(raftnode.Server) error, raftnode.Server) {
	node := leader.node
	servers, _ := node.Servers()
	for _, s := range servers {
		if m := w.machineAt(s.RaftAddr); !m.member || m.server().Incarnation != s.Incarnation {
			return node.RemoveServer, s
		}
	}
	for _, m := range w.members() {
		i := slices.IndexFunc(servers, func(s raftnode.Server) bool { return s.ID == m.name })
		switch {
		case i < 0:
			return node.AddNonvoter, m.server()
		case !servers[i].Voter && w.holds(func() bool { return m.disk.end().index+16 >= leader.disk.end().index }):
			return node.AddVoter, m.server()
		}
	}
	return nil, raftnode.Server{}
}
