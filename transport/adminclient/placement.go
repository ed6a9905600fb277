package adminclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// AllBrokerGroups stands for the names of all broker groups that are not being retired.
const AllBrokerGroups = "all"

// ErrPlacement is wrapped by the refusal of broker groups that a topic cannot have.
var ErrPlacement = errors.New("cannot be placed there")

// Placement says which broker groups the cluster has and, unless topic is "", which of them have that topic. Any group
// can answer. For a cluster of one group, and for RocketMQ, it has only names.
func (a *Client) Placement(ctx context.Context, topic string) (*api.Placement, error) {
	return a.placement(ctx, api.PlacementRequest{Topic: topic})
}

func (a *Client) placement(ctx context.Context, req api.PlacementRequest) (*api.Placement, error) {
	brokers, err := a.cluster.BrokerNames(ctx)
	if err != nil {
		return nil, err
	}
	p := &api.Placement{}
	for len(brokers) > 1 {
		err := client.Call(ctx, a.cluster.InvokeAny, api.GetPlacement, req, p)
		if answered(err, remoting.ResponseRequestCodeNotSupported) {
			break
		} else if err == nil || answered(err, remoting.ResponseNoPermission) || pause(ctx, routePause) != nil {
			return p, err
		}
	}
	for _, name := range brokers {
		p.Home = brokers[0]
		p.BrokerGroups = append(p.BrokerGroups, api.BrokerGroupUse{Name: name})
	}
	return p, nil
}

// hasOnlyNames reports whether a placement has only names. Every broker group is then asked about every topic.
func hasOnlyNames(p *api.Placement) bool { return p.From == "" }

func namesOf(p *api.Placement) (names []string) {
	for _, g := range p.BrokerGroups {
		names = append(names, g.Name)
	}
	return names
}

// home names the broker group that changes users, quotas and ordered topics.
func (a *Client) home(ctx context.Context) (string, error) {
	p, err := a.Placement(ctx, "")
	if err != nil {
		return "", err
	}
	return p.Home, nil
}

// holders names the broker groups to ask about a topic, so that the others may be down. If none has the topic, it is
// one that answers, which says so in its own words. With "" they are all groups.
func (a *Client) holders(ctx context.Context, topic string) ([]string, error) {
	brokers, err := a.allHolders(ctx, topic)
	if err != nil {
		return nil, err
	}
	return a.covered(ctx, brokers)
}

// allHolders is holders with the broker groups that a Coverage leaves out.
func (a *Client) allHolders(ctx context.Context, topic string) ([]string, error) {
	if topic == "" || record.SendForbidden([]byte(topic)) {
		return a.cluster.BrokerNames(ctx)
	}
	p, err := a.Placement(ctx, topic)
	switch {
	case err != nil:
		return nil, err
	case hasOnlyNames(p):
		a.cluster.ReportPartialRoute(ctx, topic)
		return namesOf(p), nil
	case len(p.Shares) == 0:
		return []string{p.From}, nil
	}
	return slices.Sorted(maps.Keys(p.Shares)), nil
}

// holdersOrAll is holders for what may be left of a topic that was deleted.
func (a *Client) holdersOrAll(ctx context.Context, topic string) ([]string, error) {
	p, err := a.Placement(ctx, topic)
	if answered(err, remoting.ResponseNoPermission) { // The lists leave out what the user may not see.
		return a.allCovered(ctx)
	} else if err != nil {
		return nil, err
	} else if len(p.Shares) == 0 {
		return a.covered(ctx, namesOf(p))
	}
	return a.covered(ctx, slices.Sorted(maps.Keys(p.Shares)))
}

// reach returns nil if the leaders of some broker groups answer. A change of several groups calls it first, so that one
// that is down does not leave it half done.
func (a *Client) reach(ctx context.Context, brokers []string) error {
	if len(brokers) < 2 {
		return nil
	}
	return each(brokers, func(_ int, broker string) error {
		err := Operate(ctx, a, broker, api.GetPlacement, api.PlacementRequest{}, nil)
		if err != nil && !errors.Is(err, ErrOldNode) {
			return fmt.Errorf("nothing was changed: %w", err)
		}
		return nil
	})
}

// reachAll names all broker groups, if they answer.
func (a *Client) reachAll(ctx context.Context) ([]string, error) {
	brokers, err := a.cluster.BrokerNames(ctx)
	if err != nil {
		return nil, err
	}
	return brokers, a.reach(ctx, brokers)
}

// union returns the names of some lists, sorted and each once.
func union(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

// Resolve returns the sorted names of the broker groups that a person has given for a topic.
func Resolve(p *api.Placement, topic string, on []string) (names []string, err error) {
	var all []string
	for _, g := range p.BrokerGroups {
		if !g.Retiring {
			all = append(all, g.Name)
		}
	}
	for _, name := range on {
		switch g := p.Group(name); {
		case g == nil && name == AllBrokerGroups:
			names = append(names, all...)
		case g == nil:
			return nil, fmt.Errorf("topic %s %w: the cluster has no broker group %.127q; allowed: %s, or %s", topic,
				ErrPlacement, name, strings.Join(all, ", "), AllBrokerGroups)
		default:
			names = append(names, name)
		}
	}
	return union(names), nil
}

// checkOpening refuses to open a topic's shares in some broker groups. open are those that are open already.
func checkOpening(p *api.Placement, topic string, wanted, open []string, window bool) error {
	if window && len(wanted) > 1 { // One-Window
		return fmt.Errorf("topic %s %w: with a dedup window it takes sends in only one broker group, because a retry "+
			"in another would not be seen", topic, ErrPlacement)
	}
	for _, name := range wanted {
		if g := p.Group(name); g != nil && g.Retiring && !slices.Contains(open, name) {
			return fmt.Errorf("topic %s %w: broker group %s is being retired", topic, ErrPlacement, name)
		}
	}
	return nil
}

// emptiest chooses the broker group of a new topic, and counts the topic's queues there. Those of consumer groups
// go to the home group.
func emptiest(p *api.Placement, topic string, queues int64) []string {
	least := p.Group(p.Home)
	for i := range p.BrokerGroups {
		g := &p.BrokerGroups[i]
		if !g.Retiring && !g.Down && (least.Down || g.Queues < least.Queues) && !record.OfGroup(topic) {
			least = g
		}
	}
	least.Queues += queues
	return []string{least.Name}
}

// openShares names the broker groups whose shares are open, sorted.
func openShares(p *api.Placement) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(p.Shares)) {
		if p.Shares[name].State == command.ShareOpen {
			names = append(names, name)
		}
	}
	return names
}

// putOrder stores the list of an ordered topic in the home group, or deletes it without any queues.
func (a *Client) putOrder(ctx context.Context, home, topic string, queues map[string]int) error {
	_, err := a.askWith(ctx, home, orderChange(topic, queues))
	return err
}

func orderChange(topic string, queues map[string]int) *remoting.Command {
	var list []string
	for _, broker := range slices.Sorted(maps.Keys(queues)) {
		list = append(list, fmt.Sprintf("%s:%d", broker, queues[broker]))
	}
	cmd := &remoting.Command{Code: remoting.RequestDeleteKVConfig}
	if len(list) > 0 {
		cmd.Code = remoting.RequestPutKVConfig
		cmd.Set("value", strings.Join(list, ";"))
	}
	cmd.Set("namespace", OrderNamespace)
	cmd.Set("key", topic)
	return cmd
}

// BrokerNames returns the names of the cluster's broker groups.
func (a *Client) BrokerNames(ctx context.Context) ([]string, error) {
	return a.cluster.BrokerNames(ctx)
}
