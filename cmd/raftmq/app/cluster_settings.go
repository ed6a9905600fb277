package app

import (
	"net"
	"path/filepath"
	"time"

	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
	"raftmq/membership"
)

var identitySettings = settings{
	{
		Name:     "node-id",
		Replaces: []string{"dLegerSelfId"},
		Kind: setting.Text("name", "1 to 64 letters, digits, '.', '_' and '-', the first a letter or digit",
			setting.NodeID),
		Default:     defaultNodeID(),
		DefaultText: "the host's name",
		Help: "Name of this node, unique in the cluster. It is stored in the data folder and cannot be " +
			"changed there",
	},
	{
		Name:     "cluster-name",
		RocketMQ: "brokerClusterName",
		Kind:     topicName,
		Default:  "DefaultCluster",
		Change:   setting.Never,
		Help:     "RocketMQ cluster name. Use the same name on all nodes",
	},
	{
		Name:     "broker-name",
		RocketMQ: "brokerName",
		Replaces: []string{"dLegerGroup"},
		Kind:     topicName,
		Default:  "raftmq-a",
		Change:   setting.Never,
		Help:     "RocketMQ broker name of the Raft group. Use the same name on all of its nodes",
		Check: func(c *config.Node) *conflict {
			if c.ClusterName != c.BrokerName {
				return nil
			}
			return &conflict{With: "cluster-name", Reason: "each is also the name of a topic, so they must differ"}
		},
	},
	{
		Name:   "home-group",
		Kind:   topicName,
		Change: setting.Never,
		Help: "Broker name of the cluster's first broker group, on the nodes of a further broker group. Their join " +
			"list names nodes of both broker groups",
	},
	{
		Name:     "data-dir",
		RocketMQ: "storePathRootDir",
		Replaces: []string{"storePathCommitLog"},
		Kind:     setting.Text("folder", "a folder that this process can create and write", folder),
		Default:  "raftmq-data",
		Help:     "Folder for all data of this node",
		Property: func(c *config.Node) string { return filepath.Join(c.DataDir, "store") },
	},
	{
		Name: "raft-dir",
		Kind: setting.Text("folder", "a folder outside data-dir that this process can create and write", folder),
		Help: "Folder for the Raft log, on another disk than data-dir. A node that has data must be moved first",
		Check: func(c *config.Node) *conflict {
			if c.RaftDir == "" || !isWithin(c.DataDir, c.RaftDir) && !isWithin(c.RaftDir, c.DataDir) {
				return nil
			}
			return &conflict{With: "data-dir", Reason: "neither folder may be inside the other"}
		},
	},
	{
		Name:    "memory-limit",
		Kind:    setting.Size(128*setting.MiB, 1<<50).Or0("the container's limit, or the machine's memory"),
		Default: "0",
		Help: "Memory that this node may use; 0 takes the container's limit, or else the machine's memory. " +
			"The limits of the heap and of large requests are derived from it",
	},
}

var addressSettings = settings{
	{
		Name:     "client-address",
		RocketMQ: "listenPort",
		Replaces: []string{"bindAddress"},
		Kind:     hostPort,
		Default:  "0.0.0.0:9876",
		Help:     "Address to listen on for clients. It serves the requests of brokers and of name servers",
		Property: func(c *config.Node) string {
			_, port, _ := net.SplitHostPort(c.ClientAdvertise)
			return port
		},
	},
	{
		Name:    "vip-channel-address",
		Kind:    listenOr(config.Auto, config.Off),
		Default: config.Auto,
		Help: "Address to listen on for Java clients up to 4.5.0, which connect to the client port - 2. " +
			config.Auto + " uses that port if it is free and belongs to no other node. " +
			config.Off + " disables it",
		Check: func(c *config.Node) *conflict { return c.BesideConflict(c.VipChannelAddress) },
	},
	{
		Name:    "standby-address",
		Kind:    listenOr(config.Auto, config.Off),
		Default: config.Auto,
		Help: "Address to listen on for the standby name (standby-names). " + config.Auto + " uses the " +
			"client port + 6, or any free port on loopback, and opens it only if a topic has a standby name. An " +
			"address turns standby names on. " + config.Off + " disables the port and the standby names of all " +
			"topics. The port - 2 is opened too, as its VIP channel",
		Check: func(c *config.Node) *conflict { return c.BesideConflict(c.StandbyAddress) },
	},
	{
		Name:     "raft-address",
		Replaces: []string{"haListenPort"},
		Kind:     hostPort,
		Default:  "0.0.0.0:9877",
		Help:     "Address to listen on for Raft",
		Check:    func(c *config.Node) *conflict { return c.ListenConflict(1) },
	},
	{
		Name:    "gossip-address",
		Kind:    hostPort,
		Default: "0.0.0.0:9878",
		Help:    "Address to listen on for gossip, TCP and UDP",
		Check:   func(c *config.Node) *conflict { return c.ListenConflict(2) },
	},
	{
		Name:    "http-address",
		Kind:    hostPort,
		Default: "0.0.0.0:9879",
		Help:    "Address to listen on for status, health checks, metrics and the web console",
		Check:   func(c *config.Node) *conflict { return c.ListenConflict(3) },
	},
	{
		Name:        "advertise-host",
		Replaces:    []string{"brokerIP1", "brokerIP2"},
		Kind:        setting.Text("host", reachable, setting.AdvertisedHost),
		DefaultText: "the host that each port listens on, or this machine's first address",
		Help:        "Host under which clients and other nodes reach this node's ports",
	},
	{
		Name:        "client-advertise",
		Kind:        advertised,
		DefaultText: advertiseDefault,
		Help:        "Client address that this node publishes in routes",
	},
	{
		Name:        "standby-advertise",
		Kind:        advertised,
		DefaultText: "client-advertise's host with the listening port; none if the client port is mapped",
		Help:        "Standby address that this node publishes in routes. Setting it turns standby names on",
		Check:       func(c *config.Node) *conflict { return c.StandbyConflict(c.StandbyAdvertise != "") },
	},
	{
		Name:        "message-id-address",
		Kind:        setting.Text("IP:port", "an IP address and port that others can reach", setting.IPAddress),
		DefaultText: "client-advertise, with a host name resolved at start",
		Help: "Address that is encoded in message ids. Clients connect to it to look up a message by its id. " +
			"The format cannot hold a host name",
	},
	{
		Name:        "raft-advertise",
		Kind:        advertised,
		DefaultText: advertiseDefault,
		Help:        "Raft address for the other nodes",
		Check:       func(c *config.Node) *conflict { return c.AdvertiseConflict(1) },
	},
	{
		Name:        "gossip-advertise",
		Kind:        advertised,
		DefaultText: advertiseDefault,
		Help:        "Gossip address for the other nodes. A host name is resolved at start",
		Check:       func(c *config.Node) *conflict { return c.AdvertiseConflict(2) },
	},
	{
		Name:        "http-advertise",
		Kind:        advertised,
		DefaultText: advertiseDefault,
		Help:        "HTTP address that this node publishes in its status",
		Check:       func(c *config.Node) *conflict { return c.AdvertiseConflict(3) },
	},
}

var clusterSettings = settings{
	{
		Name:     "join",
		Replaces: []string{"dLegerPeers", "controllerAddr"},
		Kind:     setting.List("addresses", "addresses host:port, separated by commas", joinAddress),
		Help:     "Gossip addresses of other nodes. It is enough if one of them responds",
	},
	{
		Name:    "bootstrap-expect",
		Kind:    setting.Number(0, 9),
		Default: "0",
		Help: "Form a new cluster when this number of nodes have met; 0 only joins an existing one. It has no effect " +
			"on a node with data",
		Check: func(c *config.Node) *conflict {
			if c.BootstrapExpect != 1 || len(c.Join) == 0 || c.HomeGroup != "" {
				return nil
			}
			return &conflict{
				With: "join",
				Reason: "a cluster of one node has no other to join; leave bootstrap-expect out to join a cluster. " +
					"A further broker group needs --home-group",
			}
		},
	},
	{
		Name:    "never-vote",
		Kind:    setting.Bool(),
		Default: "false",
		Help: "Join as a member that only keeps a copy, for example in another site: it gets no vote, no write waits " +
			"for it, and it serves no client. It has no effect on a node that has a vote",
		Check: func(c *config.Node) *conflict {
			if !c.NeverVote || c.BootstrapExpect == 0 {
				return nil
			}
			return &conflict{
				With:   "bootstrap-expect",
				Reason: "the nodes that form a cluster have a vote; leave bootstrap-expect out on this node",
			}
		},
	},
	{
		Name:    "standalone",
		Kind:    setting.Bool(),
		Default: "false",
		Help: "Form a cluster of one for clients on this machine, as the container image does. It changes the " +
			"defaults of advertise-host (127.0.0.1), external-address (:9886) and mapped-file-size-commit-log " +
			"(64MiB). It has no effect with join or bootstrap-expect, or on data that was made without it",
	},
	{
		Name:    "dead-server-timeout",
		Kind:    setting.Duration(10*time.Second, 365*setting.Day, 0).Or0("never"),
		Default: "0s",
		Help: "Remove a node that has been silent for this long, if a majority of the others responds; 0 never " +
			"removes a node",
	},
	{
		Name: "cluster-size-file",
		Kind: setting.Text("file", "a file that holds the number of nodes", func(path string) (string, error) {
			_, err := membership.SizeFile(path).Read()
			return path, err
		}),
		Help: "File with the number of nodes that the cluster should have; it may change at any time. Node ids must " +
			"end in -0, -1 and so on. The leader removes a node whose number is too high once that node is gone",
		Check: func(c *config.Node) *conflict {
			if _, _, ok := membership.Ordinal(c.NodeID); ok || c.ClusterSizeFile == "" {
				return nil
			}
			return &conflict{With: "node-id", Reason: "the node's id must end in a hyphen and its number, as mq-0 does"}
		},
	},
	{
		Name:    "drain-on-stop",
		Kind:    setting.Duration(time.Second, 365*setting.Day, 0).Or0("no drain"),
		Default: "0s",
		Help: "Longest time for which SIGTERM drains the node before it stops, as raftmq node drain does; 40s is " +
			"enough for stock clients. A longer time is used while the other voters are no majority, or one has " +
			"just been restarted. Allow 35 s more before the process is killed. A second signal ends the wait",
	},
	{
		Name:    "standby-names",
		Kind:    setting.BoolOrAuto(),
		Default: config.Auto,
		Help: "Give each topic's route a second, write-only broker, on which stock producers retry at once when the " +
			"leader fails. They then see each queue twice, and half of their sends are forwarded. " + config.Auto +
			" is false, unless standby-address or standby-advertise is an address, or the cluster had standby names " +
			"before feature level 5. Use the same value on all nodes. raftmq topic set --standby " +
			"overrides it for a topic",
		Check: func(c *config.Node) *conflict { return c.StandbyConflict(c.StandbyNames == "true") },
	},
	{
		Name: "leader-address",
		Kind: setting.Text("host:port", "host:port as clients reach it", setting.AdvertisedAddress),
		Help: "Address of a proxy that routes name instead of the leader. The proxy must forward to the node whose " +
			"/health/leader succeeds",
	},
}
