package api

import "raftmq/transport/auth/action"

// ResetOffsets sets where a consumer group continues in queues of a topic.
var ResetOffsets = declare(Operation[ResetRequest, ResetAnswer]{
	Code:     9052,
	Name:     "RESET_OFFSETS",
	ServedBy: Leader,
	For:      Users,
	Needs: func(p Permissions, r ResetRequest) {
		p.Group([]byte(r.Group), action.Update)
		p.Offsets(r.Group, r.Topic, action.Update)
	},
	Changes: true,
})

// PlanReset says what ResetOffsets would do.
var PlanReset = declare(Operation[ResetRequest, ResetEffects]{
	Code:     9054,
	Name:     "PLAN_RESET",
	ServedBy: Leader,
	For:      Users,
	Needs: func(p Permissions, r ResetRequest) {
		p.Group([]byte(r.Group), action.DescribeGroup)
		p.Offsets(r.Group, r.Topic, action.Describe)
	},
})

// ResetRequest is the body of ResetOffsets.
type ResetRequest struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
	// Offsets are where the group continues, by queue id. Queues that are not named stay as they are.
	Offsets map[int32]int64 `json:"offsets"`
	// Forward drops the messages below the offsets that the group has popped and not finished, and lets no finished
	// message come again.
	Forward bool `json:"forward,omitempty"`
	// Skip is for PlanReset. In a queue with popped messages, it replaces the offset by the place behind so many
	// unfinished ones.
	Skip int64 `json:"skip,omitempty"`
	// Unchanged says that the plan has shown no effect, so the reset must move no broadcasting consumer.
	Unchanged bool `json:"unchanged,omitempty"`
}

// ResetEffects is the answer to PlanReset.
type ResetEffects struct {
	Queues map[int32]ResetEffect `json:"queues"`
	// Forward is what ResetRequest needs to have these effects.
	Forward bool `json:"forward,omitempty"`
	// Running says that consumers pull the topic now, and may be ahead of their stored offsets.
	Running bool `json:"running,omitempty"`
	// Waits says that the reset would wait for push consumers that are not connected. It is false for a consumer group
	// that pops, which keeps no position of its own. A leader of 0.5 does not wait, and never sends the field.
	Waits bool `json:"waits,omitempty"`
}

// ResetEffect is what a reset would do in a queue.
type ResetEffect struct {
	To       int64 `json:"to"`
	Skipped  int64 `json:"skipped"`
	Repeated int64 `json:"repeated"`
}

// ResetAnswer says how the offsets were set.
type ResetAnswer struct {
	// Notified is how many running consumers pull the topic. They continue at the stored offsets within 60 s.
	Notified int `json:"notified"`
}
