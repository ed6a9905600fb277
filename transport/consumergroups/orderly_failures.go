package consumergroups

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"raftmq/transport/clientcall"
	"raftmq/transport/remoting"
)

const (
	// askFailuresEvery is how often the leader asks the consumers of orderly groups that have stalled.
	askFailuresEvery = 10 * time.Second
	// stalledAfter is how long the next message of a group must have waited for that.
	stalledAfter = 5 * time.Second
	// maxAsked bounds the consumers that are asked at a time.
	maxAsked = 256
	// maxReportedTPS bounds the rate that is believed of one consumer.
	maxReportedTPS = 1e6
)

// CountOrderlyFailures runs on the leader until ctx ends. An orderly consumer repeats a failed message by itself and
// sends nothing back. So when its group has stalled, the leader asks it for its own rate of failures and counts them.
func (gs *Groups) CountOrderlyFailures(ctx context.Context) {
	tick := time.NewTicker(askFailuresEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		done := make(chan struct{}) // a consumer that does not answer must not hold up the end of the leadership
		if !gs.cfg.Leader.Go(func() { defer close(done); gs.askStalled() }) {
			continue
		}
		select {
		case <-ctx.Done():
		case <-done:
		}
	}
}

func (gs *Groups) askStalled() {
	locks, _ := gs.tables.QueueLocks()
	var names []string
	for _, l := range locks {
		names = append(names, l.Group)
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	groups := gs.SummariesOf(slices.Compact(names))
	rand.Shuffle(len(groups), func(i, j int) { groups[i], groups[j] = groups[j], groups[i] })
	var wg sync.WaitGroup
	asked := 0
	for _, g := range groups {
		if g.LagMillis < stalledAfter.Milliseconds() {
			continue
		}
		for _, m := range gs.cfg.Calls.Group(g.Group).Members {
			if asked < maxAsked && !otherProtocol(m) && m.Version >= remoting.VersionMinRunningInfo {
				asked++
				wg.Go(func() { gs.svc.Counts.Failed(g.Group, reportedFailures(g.Group, m)) })
			}
		}
	}
	wg.Wait()
}

// reportedFailures is how many messages a consumer fails between two questions, at the rate that it reports.
func reportedFailures(group string, m clientcall.Member) int64 {
	ask := &remoting.Command{Code: remoting.RequestGetConsumerRunningInfo}
	ask.Set("consumerGroup", group)
	ask.Set("clientId", m.ClientID)
	ask.Set("jstackEnable", "false")
	var info remoting.ConsumerRunningInfo
	if resp := m.Forward(ask); resp.Code != remoting.ResponseSuccess || info.Decode(resp.Body) != nil {
		return 0
	}
	return int64(math.Ceil(min(max(info.FailTPS, 0), maxReportedTPS) * askFailuresEvery.Seconds()))
}
