package route

import "slices"

// Nodes returns the sorted client addresses of each broker group, and the address of one node of this node's broker
// group. Unlike a route it needs no leader, and it includes the nodes that are down.
func (r *Router) Nodes(nodeID string) (all map[string][]string, address string) {
	own, members := &r.cfg.Own, r.members()
	all = map[string][]string{}
	for _, name := range own.Tables.Directory().NamesWith(own.Name) {
		v := r.view(name, nodeID, members)
		addresses := []string{v.addr(v.leader)} // The tables may not have the leader yet.
		for _, n := range v.nodes {
			addresses = append(addresses, v.addr(n.ID))
		}
		slices.Sort(addresses)
		all[name] = slices.DeleteFunc(slices.Compact(addresses), func(a string) bool { return a == "" })
		if name == own.Name {
			address = v.addr(nodeID)
		}
	}
	return all, address
}
