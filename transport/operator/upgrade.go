package operator

import (
	"context"
	"errors"
	"fmt"
	"sort"
	"strings"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/transport/api"
	"raftmq/transport/client"
)

// LevelOf is what a member's raftmq can apply.
func LevelOf(m membership.Member) command.Level {
	return max(command.Level(m.Level), command.Oldest)
}

// memberLevel is what one member of the Raft configuration can apply, according to gossip.
type memberLevel struct {
	nodeID, version string
	level           command.Level // 0: not known, because the node is down
}

// memberLevels lists the members of the Raft configuration.
func (o *Service) memberLevels() ([]memberLevel, error) {
	servers, err := o.cfg.Raft.Servers()
	if err != nil {
		return nil, err
	}
	out := make([]memberLevel, len(servers))
	for i, s := range servers {
		out[i] = memberLevel{nodeID: s.ID}
		for _, m := range o.cfg.Members.Members() {
			if m.NodeID == s.ID && m.Incarnation == s.Incarnation && m.Lives() {
				out[i].version, out[i].level = m.Version, LevelOf(m)
			}
		}
	}
	return out, nil
}

// askedLevels is memberLevels, but each member is asked itself: gossip lists for seconds a
// node that has just been stopped, perhaps to be rolled back.
func (o *Service) askedLevels(ctx context.Context) ([]memberLevel, error) {
	members, err := o.memberLevels()
	if err != nil {
		return nil, err
	}
	var wg sync.WaitGroup
	for i := range members {
		m := &members[i]
		if m.nodeID == o.cfg.Self.NodeID || m.level == 0 {
			continue
		}
		wg.Go(func() {
			asking, cancel := context.WithTimeout(ctx, levelTimeout)
			defer cancel()
			s, err := client.NodeStatus(asking, o.cfg.Peers.ClientAddr(m.nodeID))
			m.level = 0
			if err == nil && s.NodeID == m.nodeID {
				m.version, m.level = s.Version, max(command.Level(s.Level), command.Oldest)
			}
		})
	}
	wg.Wait()
	return members, nil
}

// levelTimeout is how long a node may take to answer which level it can apply, and then to apply
// it.
const levelTimeout = 2 * time.Second

// commonLevel is the highest level that all of them can apply; missing are the nodes whose level is
// not known.
func commonLevel(members []memberLevel) (level command.Level, missing []string) {
	level = command.Newest
	for _, m := range members {
		if m.level == 0 {
			missing = append(missing, m.nodeID)
			continue
		}
		level = min(level, m.level)
	}
	return level, missing
}

// FirstLevel is the level of a new cluster: what all its first nodes can apply. If one cannot be
// asked, an operator raises it later.
func (o *Service) FirstLevel() command.Level {
	members, err := o.memberLevels()
	if err != nil {
		return command.Oldest
	}
	level, missing := commonLevel(members)
	if len(missing) > 0 {
		return command.Oldest
	}
	return level
}

// upgrade raises the cluster's feature level to what all members can apply. Leader.
func (o *Service) upgrade(ctx context.Context, req api.UpgradeRequest) (api.UpgradeAnswer, error) {
	if !req.Check && req.Most == 0 && o.cfg.Tables.Directory().Several() { // All-Or-Aloud
		return api.UpgradeAnswer{}, fmt.Errorf(
			"%w: the command has not asked the other broker groups: repeat it with this release's "+
				"raftmq, as a user who may see the cluster", ErrRefused)
	}
	members, err := o.askedLevels(ctx)
	if err != nil {
		return api.UpgradeAnswer{}, err
	}
	level, missing := commonLevel(members)
	if req.Most > 0 && req.Most < int(level) {
		level = command.Level(req.Most)
	}
	have := o.cfg.Tables.Level()
	answer := api.UpgradeAnswer{From: int(have), To: int(max(level, have))}
	for _, m := range members {
		answer.Nodes = append(answer.Nodes, api.NodeLevel{
			NodeID:  m.nodeID,
			Version: m.version,
			Level:   int(m.level),
		})
	}
	sort.Slice(answer.Nodes, func(i, j int) bool { return answer.Nodes[i].NodeID < answer.Nodes[j].NodeID })
	switch {
	case len(missing) > 0:
		return api.UpgradeAnswer{}, fmt.Errorf(
			"%w: the feature level of %s is unknown, and it would no longer start if its level is too low; start "+
				"it, or remove it (raftmq cluster remove)",
			ErrRefused, strings.Join(missing, " and "))
	case req.Check || level <= have:
		return answer, nil
	}
	if err := o.cfg.Messaging.Commit(ctx, command.Raise{Level: level}); err != nil {
		if errors.Is(err, raftnode.ErrNotLeader) {
			return api.UpgradeAnswer{}, fmt.Errorf("leadership has just moved, try again: %w", err)
		}
		return api.UpgradeAnswer{}, err
	}
	o.awaitLevel(ctx, members, level)
	return answer, nil
}

// awaitLevel waits briefly until the other nodes have applied the new level: it is then stored in
// their folders, even if they are stopped next.
func (o *Service) awaitLevel(ctx context.Context, members []memberLevel, level command.Level) {
	ctx, cancel := context.WithTimeout(ctx, levelTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for _, m := range members {
		wg.Go(func() {
			for ctx.Err() == nil {
				if s, err := client.NodeStatus(ctx, o.cfg.Peers.ClientAddr(m.nodeID)); err == nil &&
					command.Level(s.ClusterLevel) >= level {
					return
				}
				select {
				case <-ctx.Done():
				case <-time.After(20 * time.Millisecond):
				}
			}
		})
	}
	wg.Wait()
}
