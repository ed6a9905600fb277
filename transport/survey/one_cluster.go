package survey

import (
	"fmt"

	"raftmq/fsm/clusterid"
)

// CheckOneCluster returns an error if nodes of two unrelated clusters have responded for one broker group. A command
// cannot know which cluster the operator means, so it must act on neither (Copy-Harms-Nothing).
func CheckOneCluster(nodes []Node) error {
	firstOf := map[string]Node{} // by broker group
	for _, n := range nodes {
		if n.Status == nil || n.Status.BrokerGroupID == "" {
			continue
		}
		first, isKnown := firstOf[n.Status.BrokerGroup]
		if !isKnown {
			firstOf[n.Status.BrokerGroup] = n
		} else if !clusterid.Related(first.Status.BrokerGroupID, n.Status.BrokerGroupID) {
			return fmt.Errorf("the addresses lead to two clusters: node %s at %s has the id %s, and node %s at %s has "+
				"the id %s; name only the nodes of one cluster in --name-servers", first.Status.NodeID, first.Address,
				first.Status.BrokerGroupID, n.Status.NodeID, n.Address, n.Status.BrokerGroupID)
		}
	}
	return nil
}
