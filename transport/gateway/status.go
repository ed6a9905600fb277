package gateway

import (
	"cmp"
	"errors"
	"sync/atomic"
)

// counts are the figures of a Gateway.
type counts struct {
	connections, sessions                              atomic.Int64
	requests, repeated, failed, dropped, leaderChanges atomic.Uint64
}

// Status describes a Gateway.
type Status struct {
	Address      string              `json:"address"`
	ClusterID    string              `json:"clusterId,omitempty"`
	Connections  int64               `json:"connections"`
	BrokerGroups []BrokerGroupStatus `json:"brokerGroups"`
}

// BrokerGroupStatus describes a broker group as the gateway sees it.
type BrokerGroupStatus struct {
	Name string `json:"name"`
	// Address is the broker group's port at the gateway.
	Address string `json:"address,omitempty"`
	Leader  string `json:"leader,omitempty"`
	Term    uint64 `json:"term,omitempty"`
	// Problem says why clients cannot reach the broker group through the gateway.
	Problem string `json:"problem,omitempty"`
}

// Status returns the present state. The home group is the first broker group, and has no name until a node responds.
func (g *Gateway) Status() Status {
	c := g.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	status := Status{Address: g.Address(), ClusterID: c.id, Connections: g.counts.connections.Load()}
	for _, d := range c.brokerGroupsLocked() {
		if d.retired {
			continue
		}
		b := BrokerGroupStatus{Name: d.name}
		if d.port != 0 {
			b.Address = g.ports.address(d.port)
		}
		if d.confirmed {
			b.Leader, b.Term = d.leader.address, d.leader.term
		}
		if err := cmp.Or(d.portErr, c.problemLocked(d)); err != nil {
			b.Problem = err.Error()
		}
		status.BrokerGroups = append(status.BrokerGroups, b)
	}
	return status
}

// Ready returns nil if clients can reach the leaders of all broker groups through the gateway.
func (g *Gateway) Ready() error {
	if g.draining.Load() {
		return errStopping
	}
	for _, b := range g.Status().BrokerGroups {
		if b.Problem != "" {
			return errors.New(b.Problem)
		}
	}
	return nil
}

// Metrics reports the figures by their names as metrics.
func (g *Gateway) Metrics(gauge, counter func(name, help string, value float64)) {
	unreachable := 0
	for _, b := range g.Status().BrokerGroups {
		if b.Problem != "" {
			unreachable++
		}
	}
	n := &g.counts
	gauge("gateway_unreachable_broker_groups", "broker groups whose leader clients cannot reach through the gateway",
		float64(unreachable))
	gauge("gateway_connections", "open connections of clients", float64(n.connections.Load()))
	gauge("gateway_held_bytes", "memory of open requests, large responses and heartbeats", float64(g.heldBytes()))
	counter("gateway_requests_total", "remoting frames that clients have sent", float64(n.requests.Load()))
	counter("gateway_repeated_requests_total", "requests that were sent again on a new connection to a leader",
		float64(n.repeated.Load()))
	counter("gateway_failed_requests_total", "requests that the gateway has given up", float64(n.failed.Load()))
	counter("gateway_dropped_connections_total", "connections of clients that the gateway has closed or refused",
		float64(n.dropped.Load()))
	counter("gateway_leader_changes_total", "changes of a leader that the gateway has followed",
		float64(n.leaderChanges.Load()))
}
