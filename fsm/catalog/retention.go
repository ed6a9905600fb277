package catalog

import (
	"time"

	"raftmq/commitlog/record"
)

// AppliedRetention returns for how long the messages of a topic are kept. A topic that does not exist gets the
// cluster's default. The result is 0 if there is no limit.
func (c Catalog) AppliedRetention(topic string) time.Duration {
	own := c.Tables.Retention(topic)
	switch {
	case c.LogRetention == nil:
		return own
	case c.Tables.TieredStorage() && record.OfGroup(topic):
		return c.Tables.Keepers().Keeping(topic).Effective(c.LogRetention())
	case own == 0:
		return c.LogRetention()
	case c.Tables.TieredStorage() && !c.Tables.IsLite(topic): // Lite topics are read only from the local log.
		return own
	}
	return min(own, c.LogRetention()) // The log's retention may have been lowered after the topic's was set.
}
