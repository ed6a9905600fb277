package survey

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"raftmq/transport/api"
	"raftmq/transport/client"
)

// sumGroups returns the consumer groups that any leader has named, with their figures in all broker groups. Its Error
// names a broker group whose figures are missing (All-Or-Aloud).
func sumGroups(ctx context.Context, brokerGroups []BrokerGroup, timeout time.Duration) *Groups {
	all := &Groups{Worst: []TroubledGroup{}}
	var leaders []*Node
	var named []api.GroupSummary
	unnamed := 0
	for _, g := range brokerGroups {
		leader := leaderNode(g.Nodes)
		switch {
		case leader == nil || leader.Groups == nil:
			all.Error = g.Says("it has no leader")
		case leader.Groups.Error != "":
			all.Error = g.Says(leader.Groups.Error)
		default:
			leaders = append(leaders, leader)
			unnamed = max(unnamed, leader.Groups.InTrouble-len(leader.Groups.Worst))
			for _, troubled := range leader.Groups.Worst {
				named = append(named, api.GroupSummary{Group: troubled.Group})
			}
		}
	}
	slices.SortFunc(named, func(a, b api.GroupSummary) int { return cmp.Compare(a.Group, b.Group) })
	named = slices.CompactFunc(named, func(a, b api.GroupSummary) bool { return a.Group == b.Group })

	ctx, cancel := client.WithPatience(ctx, timeout)
	defer cancel()
	missing := make([]string, len(named))
	var asking sync.WaitGroup
	for i := range named {
		asking.Go(func() { missing[i] = addParts(ctx, leaders, &named[i]) })
	}
	asking.Wait()
	all.Error = cmp.Or(all.Error, cmp.Or(missing...))

	named, _ = api.Largest(named, api.GroupOrders[api.OrderTrouble], len(named))
	for _, g := range named {
		if troubles := g.Troubles(); len(troubles) > 0 {
			all.Worst = append(all.Worst, TroubledGroup{g, troubles})
		}
	}
	all.InTrouble = len(all.Worst) + unnamed
	return all
}

// addParts adds a consumer group's figures at each leader to sum. It returns why a part is missing, or "".
func addParts(ctx context.Context, leaders []*Node, sum *api.GroupSummary) string {
	var sets api.GroupSets
	for _, leader := range leaders {
		var page api.GroupPage
		req := api.ListRequest{Group: sum.Group, All: true}
		if err := client.Operate(ctx, []string{leader.Address}, api.ListGroups, req, &page); err != nil {
			why, _ := Silence(err)
			return BrokerGroup{Name: leader.BrokerGroup}.Says(why)
		}
		for _, s := range page.Sets {
			sets.Members = append(sets.Members, s.Members...)
			sets.Topics = append(sets.Topics, s.Topics...)
		}
		for _, part := range page.Groups {
			sum.Add(part, sets)
		}
	}
	return ""
}
