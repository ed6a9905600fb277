package command

import (
	"fmt"
	"strings"

	"raftmq/commitlog/record"
)

// LevelQuotas is the level from which on topics may have quotas.
const LevelQuotas Level = 6

// Quota limits a topic, or all topics of a prefix together. A limit of 0 is none.
type Quota struct {
	// Name is a topic's name, or a prefix followed by *.
	Name        string `json:"name"`
	MaxStored   int64  `json:"maxStored,omitempty"`   // bytes of the commit log
	MaxSendRate int64  `json:"maxSendRate,omitempty"` // bytes of the commit log per second
	MaxQueues   int64  `json:"maxQueues,omitempty"`
	// MaxLiteTopics needs LevelLite.
	MaxLiteTopics int64 `json:"maxLiteTopics,omitempty"`
}

// Check returns why a quota cannot be stored, or nil.
func (q Quota) Check() error {
	switch {
	case q.Name != "*" && !record.ValidTopic(strings.TrimSuffix(q.Name, "*")):
		return fmt.Errorf("%.130q cannot name a quota; allowed are a topic's name, and a prefix followed by *", q.Name)
	case min(q.MaxStored, q.MaxSendRate, q.MaxQueues, q.MaxLiteTopics) < 0:
		return fmt.Errorf("quota %s has a negative limit", q.Name)
	case q == Quota{Name: q.Name}:
		return fmt.Errorf("quota %s has no limit", q.Name)
	}
	return nil
}

// QuotasChange is the payload of KindQuotasChange. It deletes quotas by name, and then stores others whole.
type QuotasChange struct {
	Set    []Quota  `json:"set,omitempty"`
	Delete []string `json:"delete,omitempty"`
}
