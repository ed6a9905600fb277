package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
)

// statusTimeout is how long another voter may take to answer with its status.
const statusTimeout = 2 * time.Second

// voterStatus is what another voter says about itself. The status is nil if it does not answer.
type voterStatus struct {
	id string
	*api.NodeStatus
}

// ask fetches the status of several nodes at once. Gossip would take seconds to notice a node that has just stopped,
// and never notices a quick restart.
func (o *Service) ask(ctx context.Context, ids []string) []voterStatus {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	answers := make([]voterStatus, len(ids))
	var wg sync.WaitGroup
	for i, id := range ids {
		answers[i].id = id
		wg.Go(func() {
			if s, err := client.NodeStatus(ctx, o.cfg.Peers.ClientAddr(id)); err == nil && s.NodeID == id {
				answers[i].NodeStatus = s
			}
		})
	}
	wg.Wait()
	return answers
}

// otherVoters returns the ids of the voters without this node.
func (o *Service) otherVoters() []string {
	return slices.DeleteFunc(o.cfg.Peers.Voters(), func(id string) bool { return id == o.cfg.Self.NodeID })
}

// hasVote reports whether this node, with its present data, is a voter.
func (o *Service) hasVote() bool {
	self, _ := o.cfg.Peers.Self()
	return self.Voter
}

// absence says why the cluster cannot count on a voter, or returns "".
func (v voterStatus) absence() string {
	switch {
	case v.NodeStatus == nil:
		return "does not answer"
	case v.Drain != nil:
		return "is draining"
	case v.DiskProblem != "":
		return "has a failing disk"
	case !v.CaughtUp || !slices.ContainsFunc(v.Peers, func(p api.PeerStatus) bool {
		return p.NodeID == v.id && p.Suffrage == "voter"
	}):
		return "has not caught up"
	}
	return ""
}

// majorityWithout returns an error unless the other voters are a majority without the one that has asked them.
func majorityWithout(self string, others []voterStatus) error {
	var absent []string
	for _, v := range others {
		if why := v.absence(); why != "" {
			absent = append(absent, v.id+" "+why)
		}
	}
	voters, remain := len(others)+1, len(others)-len(absent)
	if remain > voters/2 {
		return nil
	}
	text := fmt.Sprintf("the cluster needs %d of its %d voters, and would have %d without %s", voters/2+1, voters,
		remain, self)
	if len(absent) > 0 {
		text += " (" + strings.Join(absent, ", ") + ")"
	}
	return fmt.Errorf("%w: %s", ErrRefused, text)
}

// checkMajority returns an error if the cluster would have no majority without this node.
func (o *Service) checkMajority(ctx context.Context) error {
	if !o.hasVote() {
		return nil
	}
	return majorityWithout(o.cfg.Self.NodeID, o.ask(ctx, o.otherVoters()))
}
