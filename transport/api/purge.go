package api

// PurgeRequest is the body of RequestPurgeTopic and RequestPlanPurge.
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
