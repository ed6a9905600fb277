package replica

import (
	"raftmq/fsm/clusterid"
	"raftmq/transport/remoting"
)

// gatewayView is what this node tells the gateways on one side. A copy of another cluster that may not publish its
// addresses tells them nothing (Copy-Harms-Nothing).
func (r *Replica) gatewayView(external bool) remoting.GatewayView {
	settings, formed := r.tables.Settings()
	if !formed || !r.admitted() || r.addresses.Withheld(clientSetting) != nil {
		return remoting.GatewayView{}
	}
	routes, state := r.routes, r.raft.State()
	if external {
		routes = routes.External()
	}
	view := remoting.GatewayView{
		ClusterID:   r.clusterID(),
		Home:        r.cfg.Home(),
		BrokerGroup: r.cfg.BrokerName,
		Generation:  clusterid.Generation(settings.BrokerGroupID),
		Term:        state.Term,
		Leads:       state.Ready,
		Pipelining:  true,
	}
	view.Nodes, view.Leader = routes.Nodes(state.LeaderID)
	return view
}
