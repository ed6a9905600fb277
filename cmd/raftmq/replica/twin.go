package replica

import (
	"fmt"
	"time"
)

// twinTimeout is how long a start waits for an address that the node has left.
const twinTimeout = time.Second

// checkTwin refuses to run with a copy of the data folder of a node that is running (Copy-Harms-Nothing). Raft cannot
// tell the two apart: copies that elect a leader among themselves would overwrite the logs of the original's members.
// It must be called before gossip joins, which is how copies find each other.
func (r *Replica) checkTwin() error {
	servers, err := r.raft.Servers()
	if err != nil {
		return err
	}
	hasOtherGroups := r.cfg.FurtherTo() != "" || r.tables.Directory().Several()
	if len(servers) == 1 && !hasOtherGroups { // The copy of a single node has no members that it could harm.
		return nil
	}
	for _, s := range servers {
		moved := s.ID == r.cfg.NodeID && s.RaftAddr != r.stream.Addr().String()
		if moved && r.stream.HasTwin(s.RaftAddr, twinTimeout) {
			return fmt.Errorf("--data-dir %s is a copy of the folder of node %s, which is running at %s. To move the "+
				"node, stop it there first. To make a second cluster with the same data, use raftmq cluster backup "+
				"and raftmq cluster restore", r.cfg.DataDir, s.ID, s.RaftAddr)
		}
	}
	return nil
}
