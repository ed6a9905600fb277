package command

// LevelBroadcasters is the level from which on a topic records its broadcasting consumer groups.
const LevelBroadcasters Level = 8

// BroadcasterAdd records that a consumer group has declared broadcasting subscriptions to some topics, from a client
// that may forget its offset in a queue that leaves the route.
type BroadcasterAdd struct {
	Group  string   `json:"group"`
	Topics []string `json:"topics"`
}
