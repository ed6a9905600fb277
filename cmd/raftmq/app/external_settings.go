package app

import (
	"cmp"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
)

var externalSettings = settings{
	{
		Name:    "external-address",
		Kind:    listenOr(config.Off),
		Default: config.Off,
		Help: "Address to listen on for clients that reach this node through NAT, a published port or a load " +
			"balancer. They get routes with the nodes' external addresses. The port - 2 is opened too, as its VIP " +
			"channel",
		Check: func(c *config.Node) *conflict { return c.ExternalConflict("external") },
	},
	{
		Name:        "external-advertise",
		Kind:        advertised,
		DefaultText: advertiseDefault,
		Help: "Address under which those clients reach external-address. Nodes never connect to it. " +
			"raftmq node advertise changes it in a running node",
		Check: func(c *config.Node) *conflict {
			return config.NeedsPort(c.ExternalAdvertise != "", "external", c.ExternalAddress)
		},
	},
	{
		Name:    "external-standby-address",
		Kind:    listenOr(config.Off),
		Default: config.Off,
		Help: "Address to listen on for the standby name of external clients, who get no standby name without it. " +
			"An address turns standby names on. The port - 2 is opened too",
		Check: func(c *config.Node) *conflict {
			given := c.ExternalStandbyAddress != config.Off
			return cmp.Or(config.NeedsPort(given, "external", c.ExternalAddress), c.StandbyConflict(given),
				c.ExternalConflict("external-standby"))
		},
	},
	{
		Name:        "external-standby-advertise",
		Kind:        advertised,
		DefaultText: advertiseDefault,
		Help:        "Address under which external clients reach external-standby-address",
		Check: func(c *config.Node) *conflict {
			return config.NeedsPort(c.ExternalStandbyAdvertise != "", "external-standby", c.ExternalStandbyAddress)
		},
	},
	{
		Name: "proxy-protocol-from",
		Kind: setting.List("addresses", "IP addresses and ranges such as 10.0.0.0/24", func(item string) error {
			_, err := config.ParseRange(item)
			return err
		}),
		Help: "Addresses of load balancers that may name a connection's client by the PROXY protocol, version 1 or " +
			"2, on all ports for clients. Permissions then see that client, so list only balancers that always send " +
			"the header",
	},
}
