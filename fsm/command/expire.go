package command

// LevelTopicRetention is the level from which on a topic can have a retention of its own, and can be purged.
const LevelTopicRetention Level = 6

// LevelAges is the level from which on a retry says when its message was stored first.
const LevelAges Level = 6

// Cut says which messages of a topic have expired or were purged. They stay in the log, but reads skip them.
type Cut struct {
	// Version counts the cuts of the topic.
	Version int64 `json:"version"`
	// Firsts has, by queue id, the first offset that can be read.
	Firsts []int64 `json:"firsts,omitempty"`
	// Millis is the store time below which messages have expired. It decides about their retries.
	Millis int64 `json:"millis,omitempty"`
	// PurgedTo is where the log ended at the last purge, and PurgedMillis when that was.
	PurgedTo     int64 `json:"purgedTo,omitempty"`
	PurgedMillis int64 `json:"purgedMillis,omitempty"`
}

// First returns the first offset of a queue that the cut leaves.
func (c *Cut) First(queueID int32) int64 {
	if queueID < 0 || int(queueID) >= len(c.Firsts) {
		return 0
	}
	return c.Firsts[queueID]
}

// TopicsCut replaces the cuts of topics, and records who has not consumed what they hide. The leader counts that, as
// for a LogTrim. It is refused unless each cut has the next version, so that no message is counted twice.
type TopicsCut struct {
	Cuts   map[string]Cut `json:"cuts"`
	Losses []Loss         `json:"losses,omitempty"`
	Millis int64          `json:"millis"`
	// LiteFloors has, by parent topic, the position below which the cut hides lite messages. It needs LevelLite.
	LiteFloors map[string]int64 `json:"liteFloors,omitempty"`
}
