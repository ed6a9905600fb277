package api

import "raftmq/transport/auth/action"

// PurgeTopic empties a topic.
var PurgeTopic = declare(Operation[PurgeRequest, Purge]{
	Code:     9160,
	Name:     "PURGE_TOPIC",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r PurgeRequest) { p.Topic([]byte(r.Topic), action.Delete) },
	Changes:  true,
})

// PlanPurge says what PurgeTopic would do.
var PlanPurge = declare(Operation[PurgeRequest, Purge]{
	Code:     9161,
	Name:     "PLAN_PURGE",
	ServedBy: Leader,
	For:      Users,
	Needs:    func(p Permissions, r PurgeRequest) { p.Topic([]byte(r.Topic), action.Delete) },
})

// PurgeRequest is the body of PurgeTopic and PlanPurge.
type PurgeRequest struct {
	Topic string `json:"topic"`
}

// Purge is the answer to both.
type Purge struct {
	Topic string `json:"topic"`
	// Messages were in the topic's queues, and Retries waited for a group.
	Messages int64 `json:"messages"`
	Retries  int64 `json:"retries"`
	// Unread says which of the groups that the user may see lose how many of both, the largest loss first.
	Unread []Loss `json:"unread"`
}
