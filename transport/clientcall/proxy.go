package clientcall

import "slices"

// proxyClientID is the client id with which RocketMQ's proxy joins producer groups. The proxy accepts transaction
// checks only on the connection of those heartbeats. It sends half messages and outcomes on other connections, which
// have no heartbeats and ignore checks.
const proxyClientID = "rmq-proxy-producer-client"

// isProxyOf reports whether p is a proxy, and other may be one of the connections on which that proxy sends.
func (p Producer) isProxyOf(other Producer) bool {
	return p.ID == proxyClientID && other.unnamed() && parseAddr(p.Addr).Addr() == parseAddr(other.Addr).Addr()
}

// throughProxies replaces the connections on which proxies send by the connections on which they accept checks. all
// has the whole producer group.
func throughProxies(some, all []located) []located {
	proxies := slices.DeleteFunc(slices.Clone(all), func(p located) bool { return p.ID != proxyClientID })
	if len(proxies) == 0 {
		return some
	}
	var reachable []located
	for _, p := range some {
		ways := slices.DeleteFunc(slices.Clone(proxies), func(way located) bool { return !way.isProxyOf(p.Producer) })
		if len(ways) == 0 {
			ways = []located{p}
		}
		for _, way := range ways {
			if !slices.Contains(reachable, way) {
				reachable = append(reachable, way)
			}
		}
	}
	return reachable
}
