package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// HistoryService collects the figures of the console's graphs from the nodes.
type HistoryService struct{ client *Client }

// History returns the client's HistoryService.
func (a *Client) History() HistoryService { return HistoryService{a} }

// otherNodesTime is how long History waits for the nodes that only fill gaps, and otherGroupsTime for all nodes of a
// cluster with several broker groups.
const otherNodesTime, otherGroupsTime = 400 * time.Millisecond, 2 * time.Second

// Get returns the graphs of the first name server. The other nodes of its broker group add their disks, and what
// that node has missed. Those of several broker groups are added up. It needs no leader.
func (svc HistoryService) Get(ctx context.Context, req api.HistoryRequest) (*api.History, error) {
	first := svc.client.cluster.NameServers()[0]
	h, err := svc.historyAt(ctx, first, req)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, otherGroupsTime)
	defer cancel()
	route, err := svc.client.cluster.Route(ctx, record.SelfTestTopic)
	if err != nil || len(route.BrokerDatas) == 0 {
		return h, nil
	}
	groups := route.BrokerDatas
	if len(groups) == 1 {
		ctx, cancel := context.WithTimeout(ctx, otherNodesTime)
		defer cancel()
		maps.DeleteFunc(groups[0].BrokerAddrs, func(_ int64, addr string) bool { return addr == first })
		return svc.historyOf(ctx, groups[0], h, req), nil
	}
	parts := make([]*api.History, len(groups))
	_ = each(groups, func(i int, g remoting.BrokerData) error {
		parts[i] = svc.historyOf(ctx, g, nil, req)
		return nil
	})
	sum := emptyLike(h)
	for i, part := range parts {
		if part == nil || part.Step != sum.Step {
			sum.Missing = append(sum.Missing, groups[i].BrokerName)
		} else {
			addHistory(sum, part)
		}
	}
	return sum, nil
}

// historyOf merges the histories of a broker group's nodes into h, which may be nil. A node that is down adds nothing.
func (svc HistoryService) historyOf(
	ctx context.Context, g remoting.BrokerData, h *api.History, req api.HistoryRequest,
) *api.History {
	addrs := slices.Compact(slices.Sorted(maps.Values(g.BrokerAddrs)))
	found := make([]*api.History, len(addrs))
	_ = each(addrs, func(i int, addr string) error {
		found[i], _ = svc.historyAt(ctx, addr, req)
		return nil
	})
	for _, other := range found {
		if h == nil {
			h = other
		} else if other != nil && other.Step == h.Step {
			mergeHistory(h, other)
		}
	}
	return h
}

// emptyLike returns a history of the same times and series, of which nothing is known.
func emptyLike(h *api.History) *api.History {
	empty := &api.History{Start: h.Start, Step: h.Step, LeaderChanges: []api.LeaderChange{}}
	empty.Series, empty.Disks = map[string]api.Points{}, map[string]api.Points{}
	for name, points := range h.Series {
		empty.Series[name] = slices.Repeat(api.Points{api.Unknown}, len(points))
	}
	return empty
}

// addHistory adds a broker group's figures to the cluster's. Of the times of sends it keeps the longer ones. A group
// counts from its first point on; a later gap in it is a gap in the sum.
func addHistory(sum, part *api.History) {
	shift := int((sum.Start - part.Start) / sum.Step)
	at := func(points api.Points, i int) float32 {
		i += shift
		if i < 0 || i >= len(points) {
			return api.Unknown
		}
		return points[i]
	}
	length := 0
	for name, points := range sum.Series {
		sumBegun, partBegun, times := false, false, strings.HasPrefix(name, "send")
		for i, have := range points {
			point := at(part.Series[name], i)
			sumBegun = sumBegun || api.Known(have)
			partBegun = partBegun || api.Known(point)
			switch {
			case times && api.Known(have) && !(point > have), !times && !partBegun:
			case times || !sumBegun:
				points[i] = point
			default:
				points[i] += point
			}
		}
		length = len(points)
	}
	for node, points := range part.Disks {
		for i := range length {
			sum.Disks[node] = append(sum.Disks[node], at(points, i))
		}
	}
	sum.LeftOut = sum.LeftOut || part.LeftOut
	sum.LeaderChanges = append(sum.LeaderChanges, part.LeaderChanges...)
	slices.SortStableFunc(sum.LeaderChanges, func(x, y api.LeaderChange) int { return cmp.Compare(x.At, y.At) })
}

func (svc HistoryService) historyAt(ctx context.Context, addr string, req api.HistoryRequest) (*api.History, error) {
	c, err := svc.client.cluster.Client(ctx, addr)
	if err != nil {
		return nil, err
	}
	h := new(api.History)
	if err := client.Call(ctx, c.Invoke, api.GetHistory, req, h); err != nil {
		return nil, fmt.Errorf("history of %s: %w", addr, err)
	}
	if h.Step <= 0 {
		return nil, fmt.Errorf("history of %s: it has no step", addr)
	}
	return h, nil
}

// mergeHistory fills the gaps of h from another node's history, which may begin a step earlier or later.
func mergeHistory(h, other *api.History) {
	shift := int((h.Start - other.Start) / h.Step)
	fill := func(into, from api.Points) {
		for i := range into {
			if j := i + shift; !api.Known(into[i]) && j >= 0 && j < len(from) {
				into[i] = from[j]
			}
		}
	}
	for name, points := range h.Series {
		fill(points, other.Series[name])
	}
	for node, points := range other.Disks {
		if h.Disks != nil && h.Disks[node] == nil {
			h.Disks[node] = slices.Repeat(api.Points{api.Unknown}, len(points))
			fill(h.Disks[node], points)
		}
	}
	h.LeftOut = h.LeftOut && other.LeftOut
	h.LeaderChanges = append(h.LeaderChanges, other.LeaderChanges...)
	slices.SortFunc(h.LeaderChanges, func(x, y api.LeaderChange) int {
		return cmp.Or(cmp.Compare(x.Term, y.Term), cmp.Compare(x.At, y.At))
	})
	h.LeaderChanges = slices.CompactFunc(h.LeaderChanges,
		func(x, y api.LeaderChange) bool { return x.Term == y.Term })
}
