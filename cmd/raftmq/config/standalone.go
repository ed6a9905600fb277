package config

import (
	"cmp"

	"raftmq/cmd/raftmq/setting"
)

const (
	standaloneHost     = "127.0.0.1"
	standaloneExternal = ":9886"
	standaloneSegment  = 64 * setting.MiB
)

// CompleteStandalone gives a standalone node its defaults. It turns Standalone off for a node that was told about a
// cluster, or whose data belongs to one. typed reports whether a setting was given.
func (c *Node) CompleteStandalone(typed func(name string) bool) {
	id, err := c.Dir().ReadIdentity()
	isNew := !c.Dir().BelongsToNode()
	c.Standalone = c.Standalone && len(c.Join) == 0 && !typed("bootstrap-expect") &&
		(isNew || err == nil && id.Standalone)
	if !c.Standalone {
		return
	}
	c.BootstrapExpect = 1
	c.AdvertiseHost = cmp.Or(c.AdvertiseHost, standaloneHost)
	if !typed("external-address") {
		c.ExternalAddress = standaloneExternal
	}
	if !typed("node-id") {
		c.NodeID = cmp.Or(id.NodeID, c.NodeID) // Each new container has another host name.
	}
	if !typed("mapped-file-size-commit-log") {
		c.MappedFileSizeCommitLog = cmp.Or(id.SegmentSize, standaloneSegment)
	}
}
