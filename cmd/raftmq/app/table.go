package app

import (
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/setting"
)

type (
	settings = []*setting.Setting[config.Node]
	conflict = setting.Conflict
)

// table describes every setting once: flags, file, environment, mqadmin's settings, help texts and
// docs/reference/settings.md come from it. Its sections are in the files *_settings.go. A value has one range
// there; where a part of the server has a limit, the range is that part's constant.
var table = setting.Table[config.Node]{
	{Title: "Identity and data", Settings: identitySettings},
	{Title: "Addresses", Settings: addressSettings},
	{Title: "External clients", Settings: externalSettings},
	{Title: "Cluster", Settings: clusterSettings},
	{Title: "Moving in from RocketMQ", Settings: registerSettings},
	{Title: "Security", Settings: securitySettings},
	{Title: "Web console", Settings: consoleSettings},
	{Title: "Commit log", Settings: commitLogSettings},
	{Title: "Reads and queries", Settings: readSettings},
	{Title: "Deletion of old messages", Settings: retentionSettings},
	{Title: "Backups", Settings: backupSettings},
	{Title: "Raft", Settings: raftSettings},
	{Title: "Damage and disks", Settings: repairSettings},
	{Title: "Topics, messages and clients", Settings: brokerSettings},
	{Title: "Logs and metrics", Settings: logSettings},
}

// unneeded are settings in most files of RocketMQ's brokers that have no counterpart here.
var unneeded = map[string]string{
	"brokerId":                       "Raft elects the leader, which is broker 0",
	"brokerRole":                     "Raft elects the leader",
	"haMasterAddress":                "Raft elects the leader",
	"enableDLegerCommitLog":          "the commit log is always replicated",
	"enableControllerMode":           "the nodes elect a leader by themselves",
	"namesrvAddr":                    "each node is a name server",
	"sendMessageThreadPoolNums":      noThreadPools,
	"pullMessageThreadPoolNums":      noThreadPools,
	"useReentrantLockWhenPutMessage": "one goroutine appends to the commit log",
	"enablePropertyFilter":           "SQL92 filters are always on",
	"storePathConsumeQueue":          oneFolder,
	"storePathIndex":                 oneFolder,
	"storeCheckpoint":                oneFolder,
	"abortFile":                      oneFolder,
}

const (
	noThreadPools = "there are no thread pools to size"
	oneFolder     = "all files of a node are in data-dir"
)

// essential are lines of broker.conf without which a node would be open to more clients than the broker was, or would
// write to another disk. They cannot be translated: users and stores are imported.
var essential = map[string][]string{
	"aclEnable":             {"security-dir", "access-control"},
	"authenticationEnabled": {"security-dir", "access-control"},
	"authorizationEnabled":  {"security-dir", "access-control"},
	"bindAddress":           {"client-address"},
	"storePathRootDir":      {"data-dir"},
	"storePathCommitLog":    {"data-dir"},
}

// Kinds of several settings.
var (
	topicName = setting.Text("name", "1 to 64 letters, digits, '_' and '-', not the name of a system topic",
		clusterName)
	hostPort      = setting.Text("host:port", "host:port, with an IPv6 host in brackets", setting.ListenAddress)
	advertised    = setting.Text("host:port", reachable, setting.AdvertisedAddress)
	pages         = setting.Number(0, 1<<20)
	transferBytes = setting.Size(1, 8*setting.MiB) // with one more message below the frame that clients take (16 MiB)
	transferCount = setting.Number(1, 1024)        // the broker's own bound
)

const (
	reachable        = "an address of one interface that others can reach"
	advertiseDefault = "advertise-host, with the listening port"
)
