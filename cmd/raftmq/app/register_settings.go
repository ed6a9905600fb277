package app

import (
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/guest"
)

// RocketMQ's namesrvAddr is no other name for register-with: a node that is tried with a copy of a broker's file must
// not enter the routes of production.
var registerSettings = settings{
	{
		Name: "register-with",
		Kind: setting.List("addresses", "addresses host:port, separated by commas or semicolons", joinAddress),
		Help: "All name servers of a running RocketMQ. The cluster registers there as one more broker, so that " +
			"raftmq topic move can move topics. Use the same list on all nodes",
		Check: func(c *config.Node) *conflict {
			if len(c.RegisterWith) == 0 || c.FurtherTo() == "" {
				return nil
			}
			return &conflict{With: "home-group", Reason: guest.ErrSeveralGroups.Error()}
		},
	},
	{
		Name: "register-tls-ca",
		Kind: pemFile,
		Help: "Certificate authority (CA) of those name servers. It turns on TLS for the connections to them",
	},
	{
		Name: "register-tls-cert",
		Kind: pemFile,
		Help: "Client certificate with its private key, for name servers that require mutual TLS",
	},
}

var pemFile = setting.Text("file", "a file in PEM format", func(path string) (string, error) { return path, nil })
