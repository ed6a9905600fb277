package operator

import (
	"fmt"
	"slices"
	"time"

	"raftmq/transport/api"
)

// outdatedNotice is longer than an election in another broker group.
const outdatedNotice = 10 * time.Second

// addBrokerGroups completes the status of a node whose cluster has several broker groups.
func (o *Service) addBrokerGroups(s *api.NodeStatus) {
	d, self := o.cfg.Tables.Directory(), o.cfg.Members.Self()
	if !d.Several() && self.HomeGroup == "" {
		return
	}
	s.HomeGroup, s.ChangedSettings = self.Home(), o.cfg.Tables.ChangedSettings()
	silences := o.cfg.Silences()
	for _, name := range d.NamesWith(s.BrokerGroup, s.HomeGroup) {
		entry, _ := d.Entry(name)
		g := api.BrokerGroupStatus{Name: name, State: string(entry.State), ID: entry.ID}
		if name != s.BrokerGroup {
			g.Nodes = o.nodesOf(name)
		}
		if silent := silences[name]; silent > outdatedNotice {
			s.Warnings = append(s.Warnings, fmt.Sprintf("the directory is old: broker group %s has not answered for "+
				"%v or more, so routes and users here are as they were then; if that group has a leader, this node's "+
				"log says why", name, silent.Truncate(time.Second)))
		}
		s.BrokerGroups = append(s.BrokerGroups, g)
	}
}

// nodesOf lists the nodes of another broker group that the directory has, and those that gossip sees running.
func (o *Service) nodesOf(brokerGroup string) (nodes []api.ListedNode) {
	for _, n := range o.cfg.Tables.Directory().Copy(brokerGroup).Head.Nodes {
		nodes = append(nodes, api.ListedNode{NodeID: n.ID, ClientAddr: n.ClientAddr})
	}
	for _, m := range o.cfg.Members.Members() {
		node := api.ListedNode{NodeID: m.NodeID, ClientAddr: m.ClientAddr, ExternalAddr: m.ExternalAddr}
		switch i := slices.IndexFunc(nodes, func(n api.ListedNode) bool { return n.NodeID == m.NodeID }); {
		case m.BrokerGroup != brokerGroup:
		case i >= 0:
			nodes[i] = node
		case m.Lives():
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// AppendDirectoryMetrics writes a series for each other broker group. Followers have them too: they tell the alerts
// which groups exist.
func (o *Service) AppendDirectoryMetrics(dst []byte) []byte {
	const name = "raftmq_directory_outdated_seconds"
	dst = append(dst, "# HELP "+name+" on the leader, for how long it has failed to copy the listing of the broker "+
		"group of_group\n# TYPE "+name+" gauge\n"...)
	silences := o.cfg.Silences()
	for _, other := range o.cfg.Tables.Directory().Names() {
		if other != o.cfg.Self.BrokerGroup {
			dst = fmt.Appendf(dst, "%s{of_group=%q} %.3f\n", name, other, silences[other].Seconds())
		}
	}
	return dst
}
