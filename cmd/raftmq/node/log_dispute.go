package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftmq/membership"
	"raftmq/transport/remoting"
)

// mayReplace settles a dispute between this node, which is catching up, and the leader, whose log bytes
// in [from, to) differ. The leader may be the one that is wrong, so the majority decides.
func (n *node) mayReplace(ctx context.Context, leader string, from, to int64) error {
	ctx, cancel := context.WithTimeout(ctx, logAnswerTimeout)
	defer cancel()
	peers, voters := replicas{n}, n.disputeVoters()
	sums := map[string]uint32{}
	for _, id := range slices.Concat(voters, []string{leader, n.cfg.NodeID}) {
		if _, asked := sums[id]; !asked {
			if sum, err := peers.LogSum(ctx, id, from, to); err == nil {
				sums[id] = sum
			}
		}
	}
	majorityWith := func(id string) []string {
		own, known := sums[id]
		same := slices.DeleteFunc(slices.Clone(voters), func(voter string) bool {
			sum, answered := sums[voter]
			return !answered || sum != own
		})
		if !known || len(same) <= len(voters)/2 {
			return nil
		}
		return same
	}
	if same := majorityWith(leader); same != nil {
		if n.id.Rejoined != "" && !n.caughtUp() {
			return nil // it has just set its Raft log aside, and cannot do so twice
		}
		how := fmt.Sprintf("its log bytes %d to %d are not those of %s", from, to, strings.Join(same, " and "))
		n.differs(how)
		return errors.New(how)
	}
	for _, id := range majorityWith(n.cfg.NodeID) {
		if id != n.cfg.NodeID {
			err := peers.ask(ctx, leader, remoting.RequestTransferLeadership, remoting.TransferRequest{To: id}, nil)
			return errors.Join(fmt.Errorf("the majority agrees with this node, so %s is asked to lead", id), err)
		}
	}
	return errors.New("no majority agrees with either, so no data is changed: start the voters that are down, or " +
		"stop this node, move its data folder away and start it again to take the leader's data")
}

// disputeVoters are the voters that this node knows, or all nodes of its group if it has no Raft configuration yet.
func (n *node) disputeVoters() (ids []string) {
	servers, _ := n.raft.Servers()
	for _, s := range servers {
		if s.Voter {
			ids = append(ids, s.ID)
		}
	}
	if len(ids) > 0 {
		return ids
	}
	for _, m := range n.members.Members() {
		if m.ClusterName == n.cfg.ClusterName && m.Group == n.cfg.BrokerName && m.State != membership.Left {
			ids = append(ids, m.NodeID)
		}
	}
	return ids
}
