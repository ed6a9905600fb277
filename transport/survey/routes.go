package survey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// Unreachable is an address that routes name and that did not answer as it should.
type Unreachable struct {
	Address string `json:"address"`
	Setting string `json:"setting"` // that changes it
	Error   string `json:"error"`
}

// DialRoutes connects to the addresses that routes name for the nodes that have answered, as a client on this machine
// would, and fills in Node.Unreachable.
func DialRoutes(ctx context.Context, nodes []Node, timeout time.Duration) {
	ctx, cancel := client.WithPatience(ctx, timeout)
	defer cancel()
	var wg sync.WaitGroup
	var mu sync.Mutex
	for i := range nodes {
		n := &nodes[i]
		for setting, address := range routeAddresses(n) {
			wg.Go(func() {
				if reason := dialRoute(ctx, address, setting, n.Status.NodeID); reason != "" {
					mu.Lock()
					defer mu.Unlock()
					n.Unreachable = append(n.Unreachable, Unreachable{address, setting, reason})
					slices.SortFunc(n.Unreachable, func(a, b Unreachable) int {
						return strings.Compare(a.Setting, b.Setting)
					})
				}
			})
		}
	}
	wg.Wait()
}

// Settings that change the address under which routes name a node.
const (
	clientSetting   = "client-advertise"
	externalSetting = "external-advertise"
)

// settingOf returns the setting that changes a peer's address, on the side on which this status was requested.
func (s *Status) settingOf(p api.PeerStatus) string {
	if s.External && p.ExternalAddr != "" {
		return externalSetting
	}
	return clientSetting
}

// routeAddresses are the addresses that routes may name for a node, by their settings, but for the one at which it has
// answered.
func routeAddresses(n *Node) map[string]string {
	s, named := n.Status, map[string]string{}
	if s == nil || s.NeverVotes {
		return nil
	}
	for _, p := range s.Peers {
		if p.NodeID == s.NodeID && p.ClientAddr != "" && p.ClientAddr != n.Address {
			named[s.settingOf(p)] = p.ClientAddr
		}
	}
	if s.Standby != nil && s.Standby.InUse && s.Standby.Address != "" {
		setting := "standby-advertise"
		if s.External {
			setting = "external-" + setting
		}
		named[setting] = s.Standby.Address
	}
	if s.Ready && s.LeaderAddress != "" {
		named["leader-address"] = s.LeaderAddress
	}
	return named
}

// dialRoute returns why an address does not work, "" if it does. A port mapping may accept a connection with nothing
// behind it, so a request must be answered too.
func dialRoute(ctx context.Context, address, setting, nodeID string) (reason string) {
	var err error
	if setting == clientSetting || setting == externalSetting {
		var s *Status
		if s, err = Fetch(ctx, address); err == nil && s.NodeID != nodeID {
			return s.NodeID + " answers there"
		}
	} else {
		var c *client.Client
		if c, err = client.Dial(ctx, address); err == nil {
			_, err = c.Invoke(ctx, &remoting.Command{Code: remoting.RequestGetBrokerRuntimeInfo})
			_ = c.Close()
		}
	}
	if err != nil {
		reason, _ = Silence(err)
	}
	return reason
}

// StandbyText is the line about standby names, "" if routes have none.
func StandbyText(nodes []Node) string {
	switch view := View(nodes); {
	case view == nil || view.Standby == nil || !view.Standby.InUse:
		return ""
	case view.Standby.ByDefault:
		return "standby names: on (docs/applications/failover-alternatives.md)\n"
	}
	return "standby names: on for chosen topics (docs/applications/failover-alternatives.md)\n"
}

func (u Unreachable) text(nodeID string) string {
	cure := "open that port to clients, or correct --" + u.Setting
	switch u.Setting {
	case clientSetting:
		cure += "; clients behind NAT need a port of their own (--external-address, --external-advertise)"
	case externalSetting:
		cure += " (raftmq node advertise changes it in a running node)"
	}
	return fmt.Sprintf("%s: routes name %s, which does not answer from here (%s): %s\n", nodeID, u.Address, u.Error,
		cure)
}

// hiddenText is the line about a node that is silent here although the others see it alive, or "".
func hiddenText(n Node, view *Status) string {
	if n.Status != nil || view == nil {
		return ""
	}
	for _, p := range view.Peers {
		if p.ClientAddr == n.Address && p.Gossip == "alive" && !p.NeverVotes {
			why := view.NodeID + " still sees the node alive"
			return Unreachable{n.Address, view.settingOf(p), why}.text(p.NodeID)
		}
	}
	return ""
}

// justStopped reports whether a crash, which gossip notices only after some seconds, explains a node's silence better
// than its address does: nothing listens at the node's own port, while routes lead to another node from here.
func justStopped(n Node, nodes []Node) bool {
	routesWork := slices.ContainsFunc(nodes, func(other Node) bool {
		return other.Status != nil && !other.Status.External && len(other.Unreachable) == 0
	})
	return routesWork && errors.Is(n.Cause, syscall.ECONNREFUSED)
}

// LeaderUnreachable says why routes do not lead to the leader from here, a line each, or returns "".
func LeaderUnreachable(ctx context.Context, nodes []Node, timeout time.Duration) string {
	var b strings.Builder
	view := View(nodes)
	for _, n := range nodes {
		if view == nil || n.NodeID == "" || n.NodeID != view.LeaderID {
			continue
		}
		b.WriteString(hiddenText(n, view))
		leader := []Node{n}
		DialRoutes(ctx, leader, timeout)
		for _, u := range leader[0].Unreachable {
			if !strings.Contains(u.Setting, "standby") { // Commands do not use that port.
				b.WriteString(u.text(n.NodeID))
			}
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// routesText says what is wrong with the addresses in routes, a line each.
func routesText(nodes []Node) string {
	var b strings.Builder
	defaults := map[bool][]string{}
	for _, n := range nodes {
		for _, u := range n.Unreachable {
			b.WriteString(u.text(n.NodeID))
		}
		if !justStopped(n, nodes) {
			b.WriteString(hiddenText(n, View(nodes)))
		}
		if n.Status == nil || n.Status.Standby == nil || n.Status.NeverVotes {
			continue
		}
		s := n.Status.Standby
		if n.Status.CaughtUp {
			defaults[s.ByDefault] = append(defaults[s.ByDefault], n.NodeID)
		}
		if s.Problem != "" {
			fmt.Fprintf(&b, "%s: routes name no standby port of this node: %s\n", n.NodeID, s.Problem)
		}
		if len(s.Unreached) > 0 {
			fmt.Fprintf(&b, "producers at %s send to the leader and have never reached a standby port, so their sends "+
				"to the standby name fail: open that port to them, or set --standby-names=false\n",
				strings.Join(s.Unreached, ", "))
		}
	}
	if len(defaults) > 1 {
		fmt.Fprintf(&b,
			"standby names are on at %s and off at %s, so a producer has them only part of the time: give all "+
				"nodes the same --standby-names\n", strings.Join(defaults[true], ", "), strings.Join(defaults[false],
				", "))
	}
	return b.String()
}
