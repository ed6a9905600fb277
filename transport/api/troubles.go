package api

import (
	"cmp"
	"slices"
	"time"

	"raftmq/transport/remoting"
)

// TopicOrders are the values of ListRequest.Sort for topics, each with the figure that it compares.
var TopicOrders = map[string]func(*TopicSummary) float64{
	"messages": func(t *TopicSummary) float64 { return float64(t.Messages) },
	"bytes":    func(t *TopicSummary) float64 { return float64(t.Bytes) },
	"putTps":   func(t *TopicSummary) float64 { return t.PutTPS },
}

// GroupOrders are the same for consumer groups.
var GroupOrders = map[string]func(*GroupSummary) float64{
	"members":        func(g *GroupSummary) float64 { return float64(g.Members) },
	"lag":            func(g *GroupSummary) float64 { return float64(g.Lag) },
	"lagMillis":      func(g *GroupSummary) float64 { return float64(g.LagMillis) },
	"consumeTps":     func(g *GroupSummary) float64 { return g.ConsumeTPS },
	"failTps":        func(g *GroupSummary) float64 { return g.FailTPS },
	"retries":        func(g *GroupSummary) float64 { return float64(g.Retries) },
	"deadLetters":    func(g *GroupSummary) float64 { return float64(g.DeadLetters) },
	"inFlight":       func(g *GroupSummary) float64 { return float64(g.InFlight) },
	"waitingRetries": func(g *GroupSummary) float64 { return float64(g.WaitingRetries) },
	"lost":           func(g *GroupSummary) float64 { return float64(g.Lost) },
	OrderTrouble:     (*GroupSummary).severity,
}

// OrderTrouble sorts groups by their worst trouble, and those with the same one by its size.
const OrderTrouble = "trouble"

// Behind is how long a group's next message must have waited for the group to count as behind.
const Behind = time.Minute

// Names of the troubles of a group, as JSON and metrics have them.
const (
	TroubleLosing      = "losing"
	TroubleFailing     = "failing"
	TroubleBehind      = "behind"
	TroubleRetrying    = "retrying"
	TroubleDeadLetters = "deadLetters"
)

// A few failures are normal. They are a trouble from this share of the last minute's deliveries, and retries that wait
// only from this number.
const (
	failingShare = 0.1
	manyRetries  = 10
)

// troubles is what can be wrong with a group, the worst first. size is 0 for a group that does not have the trouble.
var troubles = []struct {
	name string
	size func(*GroupSummary) float64
}{
	{TroubleLosing, func(g *GroupSummary) float64 {
		if !g.LostRecently {
			return 0
		}
		return float64(g.Lost)
	}},
	{TroubleFailing, func(g *GroupSummary) float64 {
		if g.FailTPS < failingShare*g.ConsumeTPS {
			return 0
		}
		return g.FailTPS
	}},
	{TroubleBehind, func(g *GroupSummary) float64 {
		if g.LagMillis < Behind.Milliseconds() || g.MessageModel == remoting.Broadcasting {
			return 0
		}
		return float64(g.LagMillis) / 1000
	}},
	{TroubleRetrying, func(g *GroupSummary) float64 {
		if float64(g.WaitingRetries) < max(manyRetries, failingShare*60*g.ConsumeTPS) {
			return 0
		}
		return float64(g.WaitingRetries)
	}},
	{TroubleDeadLetters, func(g *GroupSummary) float64 { return float64(g.DeadLetters) }},
}

// AllTroubles names what can be wrong with a group, the worst first.
func AllTroubles() (names []string) {
	for _, t := range troubles {
		names = append(names, t.name)
	}
	return names
}

// Troubles names what is wrong with a group, the worst first.
func (g *GroupSummary) Troubles() (names []string) {
	for _, t := range troubles {
		if t.size(g) > 0 {
			names = append(names, t.name)
		}
	}
	return names
}

func (g *GroupSummary) severity() float64 {
	for i, t := range troubles {
		if size := t.size(g); size > 0 {
			return float64(len(troubles)-i) - 1/(1+size)
		}
	}
	return 0
}

// Largest returns at most limit entries, those with the largest figure first. Equal ones keep their order.
func Largest[T any](list []T, figure func(*T) float64, limit int) (first []T, more bool) {
	type ranked struct {
		figure float64
		at     int
	}
	ranks := make([]ranked, len(list))
	for i := range list {
		ranks[i] = ranked{figure(&list[i]), i}
	}
	slices.SortFunc(ranks, func(a, b ranked) int { return cmp.Or(cmp.Compare(b.figure, a.figure), a.at-b.at) })
	first = make([]T, min(limit, len(list)))
	for i := range first {
		first[i] = list[ranks[i].at]
	}
	return first, len(list) > limit
}
