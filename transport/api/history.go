package api

import (
	"encoding/json"
	"math"
	"strconv"

	"raftmq/transport/auth/action"
)

// GetHistory returns the figures that a node remembers for the console's graphs.
var GetHistory = declare(Operation[HistoryRequest, History]{
	Code:     9101,
	Name:     "HISTORY",
	ServedBy: AskedNode,
	For:      Users,
	Needs: func(p Permissions, r HistoryRequest) {
		switch {
		case r.Topic != "":
			p.Topic([]byte(r.Topic), action.Describe)
		case r.Group != "":
			p.Group([]byte(r.Group), action.DescribeGroup)
		default:
			p.Cluster(action.Get)
		}
	},
})

// HistoryRequest asks for the last hour or day of a topic, of a consumer group or, without either, of the cluster.
type HistoryRequest struct {
	Topic string `json:"topic,omitempty"`
	Group string `json:"group,omitempty"`
	Day   bool   `json:"day,omitempty"`
}

// History is figures over time. Point i of each series is about the step that begins at Start + i*Step.
type History struct {
	Start int64 `json:"start"` // Unix ms
	Step  int64 `json:"step"`  // ms
	// Series are "in", "out" and "failed" in messages per second, "lag" in messages, and "sendMean" and "send99" in ms.
	Series map[string]Points `json:"series"`
	// Disks is the part of each node's disk that is in use, 0 to 1, by node id. Only the cluster has it.
	Disks         map[string]Points `json:"disks,omitempty"`
	LeaderChanges []LeaderChange    `json:"leaderChanges"`
	// LeftOut is set if the topic or group is not among those of which a history is kept.
	LeftOut bool `json:"leftOut,omitempty"`
	// Missing names the broker groups of which no node has answered. The series lack their figures.
	Missing []string `json:"missing,omitempty"`
}

// LeaderChange is when a node has learned of a new leader.
type LeaderChange struct {
	At     int64  `json:"at"` // Unix ms
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
}

// Points are the values of a series. One that is not known is NaN, and null in JSON.
type Points []float32

// Unknown is the value of a point that was not measured.
var Unknown = float32(math.NaN())

// Known reports whether a point was measured.
func Known(point float32) bool { return !math.IsNaN(float64(point)) }

// MarshalJSON implements json.Marshaler.
func (p Points) MarshalJSON() ([]byte, error) {
	text := []byte{'['}
	for i, point := range p {
		if i > 0 {
			text = append(text, ',')
		}
		if Known(point) {
			text = strconv.AppendFloat(text, float64(point), 'f', -1, 32)
		} else {
			text = append(text, "null"...)
		}
	}
	return append(text, ']'), nil
}

// UnmarshalJSON implements json.Unmarshaler.
func (p *Points) UnmarshalJSON(text []byte) error {
	var points []*float32
	if err := json.Unmarshal(text, &points); err != nil {
		return err
	}
	*p = make(Points, len(points))
	for i, point := range points {
		(*p)[i] = Unknown
		if point != nil {
			(*p)[i] = *point
		}
	}
	return nil
}
