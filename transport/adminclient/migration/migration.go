// Package migration moves topics between a cluster and the RocketMQ with which that cluster registers. It stores
// nothing but the permissions of shares, and prints nothing. transport/guest/DESIGN.md explains its stages.
package migration

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/adminclient/rocketmq"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// ErrNotRegistered is returned for a cluster that has no RocketMQ beside it.
var ErrNotRegistered = errors.New("this cluster does not register with RocketMQ: start its nodes with " +
	"--register-with (docs/getting-started/migration.md); " +
	"between broker groups, topics move with raftmq topic set --on")

// Migration moves topics between this cluster and the RocketMQ with which it registers. It is the adminclient.Host of
// their moves. Its methods must not be called at the same time.
type Migration struct {
	a    *adminclient.Client
	host *rocketmq.Host
	// own is this cluster's broker name.
	own        string
	leader     api.NodeStatus
	guest      api.Guest // the leader's, with the direct clients of all nodes
	properties rocketmq.Properties
	// nodes has the status of the nodes that serve clients and respond.
	nodes []api.NodeStatus
}

// Open reads both sides, and changes nothing. The caller closes the result.
func Open(ctx context.Context, a *adminclient.Client, access rocketmq.Access) (*Migration, error) {
	brokers, err := a.Cluster().BrokerNames(ctx)
	if err != nil {
		return nil, err
	}
	g := &Migration{a: a, own: brokers[0]}
	err = adminclient.Operate(ctx, a, g.own, api.GetStatus, api.Empty{}, &g.leader)
	switch {
	case errors.Is(err, adminclient.ErrOldNode):
		return nil, errors.New("--name-servers leads to RocketMQ: give this command the addresses of RaftMQ's nodes")
	case err != nil:
		return nil, err
	case len(g.leader.Registrations) == 0:
		return nil, ErrNotRegistered
	case len(brokers) > 1:
		return nil, errors.New("topics move only between RocketMQ and a cluster of one broker group")
	}
	if err := g.readNodes(ctx); err != nil {
		return nil, err
	}
	var nameServers []string
	for _, r := range g.leader.Registrations {
		nameServers = append(nameServers, r.NameServer)
	}
	g.host = rocketmq.New(nameServers, []string{g.own, g.own + "-standby"}, access)
	if err := g.host.Discover(ctx); err != nil {
		return nil, errors.Join(err, g.Close())
	}
	if substitute := command.SubstituteName(g.own); g.host.Broker(substitute) != nil {
		err := fmt.Errorf("this cluster registers as %s, because a broker of RocketMQ has taken one of its names: "+
			"rename or stop that broker first; raftmq cluster status names it", substitute)
		return nil, errors.Join(err, g.Close())
	}
	return g, nil
}

// Close closes the connections to RocketMQ.
func (g *Migration) Close() error { return g.host.Close() }

func (g *Migration) readNodes(ctx context.Context) error {
	if err := g.readProperties(ctx); err != nil {
		return err
	}
	if err := adminclient.Operate(ctx, g.a, g.own, api.GetGuest, api.Empty{}, &g.guest); err != nil {
		return err
	}
	g.nodes = []api.NodeStatus{g.leader}
	for _, p := range g.leader.Peers {
		if p.NodeID != g.leader.NodeID && p.Suffrage == "voter" {
			g.readFollower(ctx, p.ClientAddr)
		}
	}
	return nil
}

func (g *Migration) readProperties(ctx context.Context) error {
	resp, err := g.a.Cluster().InvokeBroker(ctx, g.own, remoting.NewRequest(remoting.RequestGetBrokerConfig, nil))
	if err != nil {
		return err
	}
	if resp.Code != remoting.ResponseSuccess {
		return client.ErrorOf(remoting.RequestGetBrokerConfig, resp)
	}
	return g.properties.Decode(resp.Body)
}

// followerTime is how long a follower may take to report its status.
const followerTime = 2 * time.Second

// readFollower leaves out a node that does not respond. That must not bar the way back to RocketMQ.
func (g *Migration) readFollower(ctx context.Context, address string) {
	ctx, cancel := context.WithTimeout(ctx, followerTime)
	defer cancel()
	status, err := client.NodeStatus(ctx, address)
	if err != nil {
		return
	}
	g.nodes = append(g.nodes, *status)
	var guest api.Guest
	if client.Operate(ctx, []string{address}, api.GetGuest, api.Empty{}, &guest) == nil {
		g.guest.DirectClients = append(g.guest.DirectClients, guest.DirectClients...)
	}
}

// refresh reads the tables of some of RocketMQ's brokers. It ignores other names.
func (g *Migration) refresh(ctx context.Context, brokers []string) error {
	return each(brokers, func(_ int, name string) error {
		if b := g.host.Broker(name); b != nil {
			return b.Refresh(ctx)
		}
		return nil
	})
}

// ownTopics names this cluster's topics of applications.
func (g *Migration) ownTopics(ctx context.Context) (names []string, err error) {
	var catalog api.Catalog
	err = adminclient.Operate(ctx, g.a, g.own, api.GetCatalog, api.Empty{}, &catalog)
	for _, t := range catalog.Topics {
		if !record.OfGroup(t.TopicName) {
			names = append(names, t.TopicName)
		}
	}
	return names, err
}

// Topics returns the sorted names of the applications' topics on both sides that begin with a prefix.
func (g *Migration) Topics(ctx context.Context, prefix string) ([]string, error) {
	if err := g.refresh(ctx, g.host.BrokerNames()); err != nil {
		return nil, err
	}
	names, err := g.ownTopics(ctx)
	for _, broker := range g.host.BrokerNames() {
		names = append(names, g.host.Broker(broker).ApplicationTopics()...)
	}
	return slices.DeleteFunc(union(names), func(name string) bool { return !strings.HasPrefix(name, prefix) }), err
}

// ReadShare is api.GetShare for either side.
func (g *Migration) ReadShare(ctx context.Context, broker, topic string, s *api.ShareDetails) (err error) {
	if broker == g.own {
		return adminclient.Operate(ctx, g.a, broker, api.GetShare, api.ShareRequest{Topic: topic}, s)
	}
	*s, err = g.host.Broker(broker).Share(ctx, topic)
	return err
}

// ChangeShares is api.ChangeShare for either side. It changes all shares at the same time, because a producer that gets
// its route in between hashes its keys over other queues. It returns when all name servers show the change.
func (g *Migration) ChangeShares(
	ctx context.Context, m adminclient.HostedMove, brokers []string, c api.ShareChange,
) error {
	return each(brokers, func(_ int, broker string) error {
		c, wanted := c, slices.Contains(m.To, broker)
		if wanted {
			c.Broadcasters = m.Broadcasters()
		}
		c.Hidden = !wanted && m.Share(broker).Hidden()
		return g.changeShare(ctx, broker, c)
	})
}

func (g *Migration) changeShare(ctx context.Context, broker string, c api.ShareChange) (err error) {
	c.Moved = true
	if broker == g.own {
		err = adminclient.Operate(ctx, g.a, broker, api.ChangeShare, c, nil)
	} else {
		err = g.host.Broker(broker).ChangeShare(ctx, c)
	}
	if err != nil {
		return err
	}
	return g.awaitRoutes(ctx, c.Topic.TopicName, broker, rocketmq.PermOf(c.Topic.State, c.Hidden))
}

const (
	// registerTime is how long a broker may take to register a change, and registerLook how often that is checked.
	registerTime = 10 * time.Second
	registerLook = 100 * time.Millisecond
)

// awaitRoutes waits until all name servers show a share with some permissions.
func (g *Migration) awaitRoutes(ctx context.Context, topic, broker string, perm int32) error {
	for began := time.Now(); ; {
		routes, err := g.host.Routes(ctx, topic)
		if err != nil {
			return err
		}
		outdated := checkRoutes(routes, broker, perm)
		if outdated == nil {
			return nil
		}
		if time.Since(began) > registerTime {
			return g.announce(ctx, topic, broker, outdated)
		}
		if err := pause(ctx, registerLook); err != nil {
			return outdated
		}
	}
}

// announce asks a broker to register a share again. It returns the error that has made that necessary.
func (g *Migration) announce(ctx context.Context, topic, broker string, outdated error) error {
	if b := g.host.Broker(broker); b != nil {
		return cmp.Or(b.Announce(ctx, topic), outdated)
	}
	return outdated
}

func checkRoutes(routes []rocketmq.Route, broker string, wanted int32) error {
	for _, r := range routes {
		if perm, listed := r.Perm(broker); perm != wanted || !listed && wanted != 0 {
			return fmt.Errorf("RocketMQ's name server %s does not show the share on %s with a master and the "+
				"permission %d", r.NameServer, broker, wanted)
		}
	}
	return nil
}

// orderedList returns the list that overrides the permissions for the producers of an ordered topic, or "".
func orderedList(routes []rocketmq.Route) (list string) {
	for _, r := range routes {
		list = cmp.Or(list, r.OrderTopicConf)
	}
	return list
}

// PutOrder changes a topic's list if RocketMQ's routes have one.
func (g *Migration) PutOrder(ctx context.Context, m adminclient.HostedMove, paused bool) error {
	routes, err := g.host.Routes(ctx, m.Topic)
	if err != nil || orderedList(routes) == "" {
		return err
	}
	return g.host.PutOrder(ctx, adminclient.OrderNamespace, m.Topic, m.WantedList(paused))
}
