package remoting

// With StateQueueField and StateOffsetField, GET_CONSUME_STATS for one topic also asks how far the group is with the
// message at that place. The answer has it in StateField, unless it comes from an earlier release.
const (
	StateQueueField  = "raftmqQueueId"
	StateOffsetField = "raftmqOffset"
	StateField       = "raftmqState"
)

// Values of StateField.
const (
	StateWaiting  = "waiting"   // the group has not come so far
	StateInFlight = "in flight" // a consumer has it
	StateRetrying = "retrying"  // it has failed, and waits to be delivered again
	StateSkipped  = "skipped"   // a reset has moved the group past it
	StateConsumed = "consumed"
)
