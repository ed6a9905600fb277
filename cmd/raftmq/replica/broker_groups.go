package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"raftmq/commitlog/mistake"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/command"
	"raftmq/fsm/datadir"
	"raftmq/fsm/raftnode"
	"raftmq/membership"
	"raftmq/membership/route"
	"raftmq/transport/directory"
	"raftmq/transport/leader"
)

const (
	// askHomeEvery is the pause between two attempts of a new broker group to reach the home group.
	askHomeEvery = 250 * time.Millisecond
	// refusalStands is how long a node that does not form its group doubts a refusal. Another node may have formed the
	// group a moment ago, and then its name is taken.
	refusalStands = 5 * time.Second
	// findGroupsEvery is how often a node looks for a broker group that gossip misses.
	findGroupsEvery = time.Second
)

// home returns the way to the leader of the home group, which changes users, quotas and the name server's keys.
func (r *Replica) home() *leader.Router { return r.leaders.Router(r.cfg.Home()) }

func (r *Replica) newDirectory() {
	r.directory = directory.New(directory.Config{
		Own:     r.cfg.BrokerName,
		Home:    r.cfg.Home(),
		Tables:  r.tables,
		Commit:  r.messaging.Commit,
		Quotas:  r.messaging.Quotas,
		Leaders: r.leaders,
		Closed:  r.refusesBrokerGroups(),
		Head: func() command.ListingHead {
			choice := r.cfg.StandbyChoice()
			return command.ListingHead{
				Gossip:         r.gossipAddrs(),
				LeaderAddress:  r.leaderAddress(),
				Standby:        choice != route.StandbyNever,
				StandbyDefault: choice.ByDefault(r.tables),
			}
		},
		HasBucket: r.cfg.Bucket != "",
		Logger:    r.logger.Named("directory"),
	})
}

// gossipAddrs lists the gossip addresses of this group's nodes.
func (r *Replica) gossipAddrs() (addrs []string) {
	for _, node := range r.tables.ServingNodes() {
		if m, known := r.members.Member(node.ID); known {
			addrs = append(addrs, m.GossipAddr)
		}
	}
	return addrs
}

// findOtherGroups looks for the broker groups of which gossip knows no living node. Gossip by itself joins only while a
// node is alone, so groups that have started at different times would stay apart.
func (r *Replica) findOtherGroups() {
	d := r.tables.Directory()
	var names []string
	switch {
	case d.Several():
		names = d.Names()
	case r.cfg.FurtherTo() != "": // This group has not joined yet.
		names = []string{r.cfg.Home()}
	default:
		return
	}
	// One at a time, because a silent address takes seconds.
	if addrs := r.addrsOfMissingGroups(names); len(addrs) > 0 {
		_, _ = r.members.Join([]string{addrs[rand.IntN(len(addrs))]})
	}
}

// addrsOfMissingGroups lists the gossip addresses that may lead to those of some broker groups of which gossip knows no
// living node.
func (r *Replica) addrsOfMissingGroups(names []string) (addrs []string) {
	d, members := r.tables.Directory(), r.members.Members()
	for _, name := range names {
		if !slices.ContainsFunc(members, func(m membership.Member) bool { return m.BrokerGroup == name && m.Lives() }) {
			addrs = slices.Concat(addrs, d.Copy(name).Head.Gossip, r.cfg.Join)
		}
	}
	slices.Sort(addrs)
	return slices.DeleteFunc(slices.Compact(addrs), func(addr string) bool {
		return slices.ContainsFunc(members, func(m membership.Member) bool { return m.GossipAddr == addr && m.Lives() })
	})
}

// watchOtherLeaders runs at each change in gossip.
func (r *Replica) watchOtherLeaders() {
	if changed := r.leaders.MembersChanged(r.tables.Directory().Names()); len(changed) > 0 {
		r.broker.Failover.OtherLeaderChanged()
	}
}

// watchOutages notes which of the other broker groups have a leader.
func (r *Replica) watchOutages() {
	for _, name := range r.tables.Directory().Names() {
		if name == r.cfg.BrokerName {
			continue
		}
		_, hasLeader := r.peers.TermOf(name)
		changed := r.outages.Observe(name, hasLeader)
		if changed && hasLeader {
			r.logger.Info("a broker group is back, and routes name all its shares", "broker-group", name)
		} else if changed {
			r.logger.Warn("a broker group is down, and leaves the routes of spread topics without order",
				"broker-group", name)
		}
	}
}

// homeCheck asks the home group, before a further group is formed, whether it may be.
type homeCheck struct {
	r       *Replica
	refused time.Time // since when the answer is a refusal
}

// waitsFor returns why this node must not form its group yet, or "". It ends the node if the group may not join.
func (c *homeCheck) waitsFor(ctx context.Context, decision membership.Decision) string {
	r := c.r
	if r.cfg.FurtherTo() == "" || decision == membership.NeverHere ||
		slices.ContainsFunc(r.members.Members(), func(m membership.Member) bool {
			return m.BrokerGroup == r.cfg.BrokerName && m.HasData
		}) {
		return ""
	}
	_, err := r.directory.Apply(ctx, r.cfg.ClusterSettings(), []string{r.cfg.NodeID})
	if _, refused := errors.AsType[directory.Refusal](err); !refused {
		c.refused = time.Time{}
	} else if c.refused = cmp.Or(c.refused, time.Now()); decision == membership.BootstrapHere ||
		time.Since(c.refused) > refusalStands {
		r.fail(fmt.Errorf("this broker group cannot join its cluster: %w. Before you start this node with other "+
			"names, empty --data-dir %s", err, r.cfg.DataDir))
	}
	if err != nil {
		return fmt.Sprintf("home group %s has not admitted this broker group: %v", r.cfg.Home(), err)
	}
	return ""
}

// joinHome runs on a further group's new leader before it accepts writes, until the group has joined its cluster.
func (r *Replica) joinHome(apply func([]byte) error) (err error) {
	commit := commitBy(apply)
	logged, term := "", r.raft.State().Term
	await(r.ctx, askHomeEvery, func() bool {
		if err = r.joinOnce(commit); err == nil {
			r.logger.Info("this broker group has joined its cluster", "home-group", r.cfg.Home())
			return true
		} else if refusal := r.finalRefusal(err); refusal != nil {
			r.fail(fmt.Errorf("this broker group cannot join its cluster: %w", refusal))
			return true
		} else if err.Error() != logged {
			logged = err.Error()
			r.logger.Info("waiting for the home group", "home-group", r.cfg.Home(), "reason", err)
		}
		s := r.raft.State()
		return s.Role != raftnode.Leader || s.Term != term
	})
	return err
}

// finalRefusal returns why a failed attempt to join must not be repeated, or nil. Either the home group has refused, or
// gossip has kept this node out of a cluster that has its broker name, so that no home group will respond. A home group
// that has contacted this node decides by itself.
func (r *Replica) finalRefusal(failure error) error {
	if _, refused := errors.AsType[directory.Refusal](failure); refused {
		return failure
	}
	isOfHome := func(m membership.Member) bool { return m.BrokerGroup == r.cfg.Home() }
	if slices.ContainsFunc(r.members.Members(), isOfHome) {
		return nil
	}
	for _, refused := range r.members.Refused() {
		if errors.Is(refused.Reason, membership.ErrBrokerNameTaken) {
			return refused.Reason
		}
	}
	return nil
}

// joinOnce fixes the group's id before the home group learns it, so that the next leader can repeat any step.
func (r *Replica) joinOnce(commit command.Commit) error {
	if r.operator.FirstLevel() < command.LevelBrokerGroups && r.tables.Level() < command.LevelBrokerGroups {
		return errors.New("a first node of this broker group is down, or runs an earlier release")
	}
	settings, formed := r.tables.Settings()
	if !formed {
		settings = r.cfg.ClusterSettings()
		terms, err := r.directory.Apply(r.ctx, settings, r.peers.Members())
		if err != nil {
			return err
		}
		home := terms.Settings
		settings.BrokerGroupID, settings.DefaultTopicQueues = clusterid.New(), home.DefaultTopicQueues
		settings.AutoCreateTopic, settings.AutoCreateGroup = home.AutoCreateTopic, home.AutoCreateGroup
		if err := commit(r.ctx, settings); err != nil {
			return err
		}
	}
	terms, err := r.directory.Apply(r.ctx, settings, r.peers.Members())
	if level := min(terms.Level, r.operator.FirstLevel()); err == nil && level > r.tables.Level() {
		err = commit(r.ctx, command.Raise{Level: level})
	}
	if err != nil {
		return err
	} else if r.tables.Level() < command.LevelBrokerGroups {
		return errors.New("a first node of this broker group has just failed")
	}
	err = r.directory.Join(r.ctx, terms, r.cfg.Now().UnixMilli(), commit)
	if err == nil && !r.tables.Directory().Joined {
		return directory.Refusal{Reason: "its data is that of the home group of another cluster"}
	}
	return err
}

// directoryChanged runs on the FSM goroutine. It records and announces the cluster's id, and ends a node whose data
// contradicts --home-group or whose group was retired.
func (r *Replica) directoryChanged() {
	r.directory.TablesChanged()
	d := r.tables.Directory()
	if d.Home == "" {
		return
	}
	home, _ := d.Entry(d.Home)
	switch own, _ := d.Entry(r.cfg.BrokerName); {
	case d.Home != r.cfg.FurtherTo():
		r.fail(mistake.Errorf("broker group %s belongs to a cluster with several: start this node with --home-group %s",
			r.cfg.BrokerName, d.Home))
	case own.State == command.BrokerGroupRetired:
		r.fail(mistake.Errorf("broker group %s was retired (raftmq cluster retire): remove this node from what "+
			"starts it", r.cfg.BrokerName))
	case home.ID != "":
		r.homeKnown.Do(func() {
			r.spawn(func() {
				if r.note("the cluster's id", func(id *datadir.Identity) { id.HomeID = home.ID }) {
					r.announce("the cluster's id", func(t *membership.Tags) { t.HomeID = home.ID })
				}
			})
		})
	}
}
