package survey

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/transport/api"
)

// listedNodes returns, for each name server of RocketMQ that any node is to register with, the nodes that it lists.
func listedNodes(nodes []Node) map[string][]string {
	listed := map[string][]string{}
	for _, n := range nodes {
		if n.Status == nil {
			continue
		}
		for _, r := range n.Status.Registrations {
			ids := listed[r.NameServer]
			if r.Listed {
				ids = append(ids, n.Status.NodeID)
			}
			listed[r.NameServer] = ids
		}
	}
	return listed
}

// RegistrationText has a line for each name server of RocketMQ.
func RegistrationText(nodes []Node) string {
	var b strings.Builder
	listed := listedNodes(nodes)
	for _, address := range slices.Sorted(maps.Keys(listed)) {
		ids := cmp.Or(strings.Join(listed[address], ", "), "no node")
		fmt.Fprintf(&b, "registered with RocketMQ's name server %s: %s\n", address, ids)
	}
	return b.String()
}

// unregisteredText names the nodes whose settings lack a name server that other nodes have.
func unregisteredText(nodes []Node) string {
	var b strings.Builder
	for _, address := range slices.Sorted(maps.Keys(listedNodes(nodes))) {
		isThere := func(r api.Registration) bool { return r.NameServer == address }
		for _, n := range nodes {
			if n.Status != nil && !n.Status.NeverVotes && !slices.ContainsFunc(n.Status.Registrations, isThere) {
				fmt.Fprintf(&b, "%s: its --register-with lacks %s, so the clients of that name server cannot send "+
					"while this node leads; give all nodes the same list\n", n.Status.NodeID, address)
			}
		}
	}
	return b.String()
}
