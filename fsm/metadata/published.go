package metadata

import (
	"slices"
	"strings"

	"raftmq/fsm/command"
)

// originalKey has the addresses of the cluster from which this cluster was copied. It is in RemovedNamespace for the
// same reason as rollbackKey.
const originalKey = "original addresses"

// PublishedChanges returns what records the addresses that routes may name for a node besides its client address. Only
// a copy of the cluster reads them (Copy-Harms-Nothing).
func (t *catalog) PublishedChanges(nodeID string, addresses ...string) []command.Change {
	if t.Level() < command.LevelPublished {
		return nil
	}
	return t.own.change(PublishedNamespace, nodeID, strings.TrimSpace(strings.Join(addresses, " ")))
}

// OriginalAddresses returns the addresses of the cluster from whose backup this cluster was restored without replacing
// it. It returns none for any other cluster.
func (t *catalog) OriginalAddresses() []string {
	text, _ := t.own.get(RemovedNamespace, originalKey)
	return strings.Fields(text)
}

// noteOriginal adds the addresses of the present nodes to OriginalAddresses.
func (t *catalog) noteOriginal() {
	addresses := t.OriginalAddresses()
	for _, node := range t.Nodes() {
		published, _ := t.own.get(PublishedNamespace, node.ID)
		addresses = append(addresses, strings.Fields(node.ClientAddr+" "+published)...)
	}
	if len(addresses) > 0 {
		slices.Sort(addresses)
		t.own.put(RemovedNamespace, originalKey, strings.Join(slices.Compact(addresses), " "))
	}
}
