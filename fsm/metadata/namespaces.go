package metadata

import (
	"time"

	"raftmq/fsm/command"
)

// Nodes of all releases have the KV table, so it holds what topics, groups and the cluster have gained since the first
// one. Only this package knows the namespaces and the texts of their values.
const (
	// OrderNamespace has the queue list of each ordered topic (RocketMQ's NamesrvUtil). Tools write it themselves.
	OrderNamespace = "ORDER_TOPIC_CONFIG"
	// AttributesNamespace has the attributes of each topic, as in "message.type=FIFO,queue.type=SimpleCQ".
	AttributesNamespace = "RAFTMQ_TOPIC_ATTRIBUTES"
	// StandbyNamespace has "true" or "false" for each topic with a choice of its own about a standby name.
	StandbyNamespace = "RAFTMQ_STANDBY_NAMES"
	// SharesNamespace has the Closing of each share that is not open. It needs command.LevelBrokerGroups.
	SharesNamespace = "RAFTMQ_CLOSED_SHARES"
	// ClosesNamespace has command.Share.Closes for each topic. It needs command.LevelOutages.
	ClosesNamespace = "RAFTMQ_SHARES_TO_CLOSE"
	// BroadcastersNamespace has the Broadcasters of each topic, with commas. It needs command.LevelBroadcasters.
	BroadcastersNamespace = "RAFTMQ_BROADCASTERS"
	// HalfDuplicatesNamespace has the HalfDuplicates by queue offset. It needs command.LevelHalfDuplicates.
	HalfDuplicatesNamespace = "RAFTMQ_HALF_DUPLICATES"
	// MovedNamespace has "true" for each topic with Topic.Moved. It needs command.LevelMoves.
	MovedNamespace = "RAFTMQ_MOVED_TOPICS"
	// GroupSettingsNamespace has the command.GroupExtensions of each group, as JSON.
	GroupSettingsNamespace = "RAFTMQ_GROUP_SETTINGS"
	// SkipsNamespace has the Skips of each group, as JSON, and the PendingReset of each queue.
	SkipsNamespace = "RAFTMQ_SKIPPED_OFFSETS"
	// InterventionsNamespace has the last Interventions in each group, as JSON. It needs command.LevelHolders.
	InterventionsNamespace = "RAFTMQ_INTERVENTIONS"
	// PublishedNamespace has the external and standby addresses of each node. It needs command.LevelPublished.
	PublishedNamespace = "RAFTMQ_PUBLISHED_ADDRESSES"
	// FormerReadersNamespace has the FormerReaders of each deleted topic. It needs command.LevelFormerReaders.
	FormerReadersNamespace = "RAFTMQ_FORMER_READERS"
	// SettingsNamespace has the settings that were changed while the cluster runs.
	SettingsNamespace = "RAFTMQ_BROKER_CONFIG"
	// RemovedNamespace has the time at which a node was removed while it was alive, by id and incarnation. It also
	// has what a restore or a recovery records, because that must work at every feature level (rollback.go).
	RemovedNamespace = "RAFTMQ_REMOVED_NODES"
	// BackupNamespace has the BackupClaim and the SweepPermit, as JSON. It needs command.LevelBackupClaims.
	BackupNamespace = "RAFTMQ_BACKUP"
)

// owners lists the namespaces of the BrokerGroup, which clients may not write, with what each holds and what changes
// it. All others belong to the Cluster.
var owners = map[string]string{
	AttributesNamespace:    "holds the topics' attributes: change them with updateTopic",
	StandbyNamespace:       "says which topics have a standby name: change that with raftmq topic set",
	SharesNamespace:        "says which shares of topics are closed: change that with raftmq topic set --on",
	ClosesNamespace:        "says which shares were closed during an outage: change that with raftmq topic set --on",
	BroadcastersNamespace:  "says which consumer groups broadcast: change that with raftmq group delete",
	MovedNamespace:         "says which topics are shared with RocketMQ: change that with raftmq topic move",
	GroupSettingsNamespace: "holds settings of groups: change them with updateSubGroup",
	SkipsNamespace:         "says what resets of offsets have skipped: only a reset changes it",
	InterventionsNamespace: "says which single messages operators have moved: only such a move changes it",
	SettingsNamespace:      "holds the broker's settings: change them with updateBrokerConfig",
	PublishedNamespace:     "holds addresses of the nodes: change them in the nodes' settings",
	FormerReadersNamespace: "says which consumer groups read deleted topics: only a deletion changes it",
	RemovedNamespace:       "says which nodes are kept out: change that with raftmq cluster remove and cluster add",
	BackupNamespace:        "says where the continuous backup is: change that with the server's --bucket",

	HalfDuplicatesNamespace: "counts the duplicates of half messages: only sends and their transactions change it",
}

// NamespaceOwner says what a namespace holds and how it is changed, if the broker maintains it.
func NamespaceOwner(namespace string) (text string, owned bool) {
	text, owned = owners[namespace]
	return text, owned
}

// ChangedSettings returns the settings that were changed while the cluster runs, under RocketMQ's names.
func (t *catalog) ChangedSettings() map[string]string { return t.own.all(SettingsNamespace) }

// SettingChanges returns what changes a setting on all nodes. "" gives each node its own value again.
func (t *catalog) SettingChanges(name, value string) []command.Change {
	return t.own.change(SettingsNamespace, name, value)
}

func removedKey(nodeID, incarnation string) string { return nodeID + "/" + incarnation }

// Barred reports whether an incarnation of a node was removed while it was alive, and is kept out.
func (t *catalog) Barred(nodeID, incarnation string) bool {
	_, barred := t.own.get(RemovedNamespace, removedKey(nodeID, incarnation))
	return barred
}

// Bar returns the change that keeps an incarnation of a node out.
func Bar(nodeID, incarnation string, at time.Time) command.KVPut {
	return command.KVPut{
		Namespace: RemovedNamespace,
		Key:       removedKey(nodeID, incarnation),
		Value:     at.UTC().Format(time.RFC3339),
	}
}

// Readmit returns the change that undoes Bar.
func Readmit(nodeID, incarnation string) command.KVDelete {
	return command.KVDelete{Namespace: RemovedNamespace, Key: removedKey(nodeID, incarnation)}
}
