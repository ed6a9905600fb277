package gateway

import (
	"net/netip"

	"raftmq/transport/remoting"
)

// nameGateway replaces the nodes' addresses in a name server's response by the gateway's ports on a host. It reports
// whether it has changed the response.
func (c *cluster) nameGateway(code int32, resp *remoting.Command, host netip.Addr) bool {
	if resp.Code != remoting.ResponseSuccess {
		return false
	}
	switch code {
	case remoting.RequestGetRouteInfoByTopic:
		var route remoting.TopicRouteData
		if route.Decode(resp.Body) != nil {
			return false
		}
		for i, b := range route.BrokerDatas {
			route.BrokerDatas[i] = c.atGateway(b, host)
		}
		resp.Body = route.Encode()
		resp.Set(remoting.GatewayField, "true")
	case remoting.RequestGetBrokerClusterInfo:
		var info remoting.ClusterInfo
		if info.Decode(resp.Body) != nil {
			return false
		}
		for name, b := range info.BrokerAddrTable {
			info.BrokerAddrTable[name] = c.atGateway(b, host)
		}
		resp.Body = info.Encode()
	case remoting.RequestGetSystemTopicListFromNameServer:
		var list remoting.TopicList
		if list.Decode(resp.Body) != nil {
			return false
		}
		list.BrokerAddr = c.g.ports.advertised(host, c.home.port) // That port never changes.
		resp.Body = list.Encode()
	default:
		return false
	}
	return true
}

// atGateway returns a broker group with its port at the gateway as the only address. Clients reach a broker group
// without a port directly, unless they would then bypass the gateway's TLS.
func (c *cluster) atGateway(b remoting.BrokerData, host netip.Addr) remoting.BrokerData {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := c.further[b.BrokerName]
	if b.BrokerName == c.home.name {
		d = c.home
	}
	switch {
	case d != nil && d.port != 0:
		b.BrokerAddrs = map[int64]string{0: c.g.ports.advertised(host, d.port)}
	case c.g.cfg.TLS != nil:
		// Go's client cannot read a broker without addresses, and nothing listens on port 0.
		b.BrokerAddrs = map[int64]string{0: netip.AddrPortFrom(host, 0).String()}
	}
	return b
}
