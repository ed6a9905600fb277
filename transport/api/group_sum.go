package api

import (
	"cmp"
	"slices"
)

// Add adds a consumer group's figures in a further broker group. A consumer or a topic may be in several.
func (g *GroupSummary) Add(part GroupSummary, sets GroupSets) {
	count := func(set []uint32) int { return len(slices.Compact(slices.Sorted(slices.Values(set)))) }
	g.Members = max(g.Members, part.Members, count(sets.Members))
	g.Topics = max(g.Topics, part.Topics, count(sets.Topics))
	g.ConsumeType = cmp.Or(g.ConsumeType, part.ConsumeType)
	g.MessageModel = cmp.Or(g.MessageModel, part.MessageModel)
	if g.Mode == "" || part.Mode == "pop" { // A broker group without its topics has not seen it pop.
		g.Consuming = part.Consuming
	}
	g.Lag += part.Lag
	g.Lite.add(part.Lite)
	g.AddLosses(part.GroupLosses)
	g.InFlight += part.InFlight
	g.Retries += part.Retries
	g.WaitingRetries += part.WaitingRetries
	g.DeadLetters += part.DeadLetters
	g.ConsumeTPS += part.ConsumeTPS
	g.FailTPS += part.FailTPS
	g.LagMillis = max(g.LagMillis, part.LagMillis)
}
