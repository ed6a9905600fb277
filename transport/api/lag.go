package api

import "raftmq/transport/auth/action"

// GetLag returns the lag of a consumer group in one broker group's share of a topic, with the retries that are due.
var GetLag = declare(Operation[LagRequest, ShareLag]{
	Code:       9240,
	Name:       "GET_LAG",
	ServedBy:   Leader,
	For:        Users,
	Idempotent: true,
	Needs: func(p Permissions, r LagRequest) {
		p.Group([]byte(r.Group), action.DescribeGroup)
		p.Topic([]byte(r.Topic), action.Describe)
	},
})

// LagRequest is the body of GetLag. The consumer group need not exist.
type LagRequest struct {
	Group string `json:"group"`
	Topic string `json:"topic"`
}

// ShareLag is the response to GetLag.
type ShareLag struct {
	HasTopic bool  `json:"hasTopic"`
	Lag      int64 `json:"lag"`
}
