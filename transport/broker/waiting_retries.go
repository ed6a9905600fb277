package broker

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// retryCheckTime is the least time between two checks of a retryShare, and the timeout of each check.
const retryCheckTime = 5 * time.Second

// retryShare names the retry queues of a consumer group in one broker group.
type retryShare struct{ consumerGroup, brokerGroup string }

// retryCheck is the newest check of a retryShare. Until its response has come, it has the result of the previous check.
type retryCheck struct {
	began   time.Time
	waiting atomic.Bool
}

// retriesWait reports whether a consumer group has left a due retry unconsumed for longer than a rebalance takes. Then
// perhaps no member holds that queue, and no member can take a queue of a route without brokers. That happens when a
// consumer learns a new leader only after stableTime, or cannot reach a leader while it has the complete route.
func (b *Broker) retriesWait(name string, brokerGroups []string) bool {
	waiting := b.retriesWaitHere(name)
	for _, brokerGroup := range brokerGroups {
		if brokerGroup != b.svc.BrokerName && b.retriesWaitIn(retryShare{name, brokerGroup}) {
			waiting = true
		}
	}
	return waiting
}

func (b *Broker) retriesWaitHere(name string) bool {
	topic := record.RetryPrefix + name
	config, _ := b.cfg.Tables.Topic(topic)
	for id := range config.ReadQueueNums {
		committed, _ := b.cfg.Tables.ConsumerOffset(name, topic, id)
		stored := b.svc.StoreTime(topic, id, b.svc.Span(topic, id).Next(committed))
		if stored >= 0 && b.svc.Now().Sub(time.UnixMilli(stored)) > rebalanceTime {
			return true
		}
	}
	return false
}

// retriesWaitIn returns the result of the previous check of another broker group, and starts the next check if that is
// due. A route query must not wait for another broker group, which may be silent.
func (b *Broker) retriesWaitIn(share retryShare) bool {
	if b.cfg.LeaderOf == nil || !b.cfg.Tables.Directory().Several() {
		return false
	}
	now := b.svc.Now()
	previous, known := b.leaderChange.otherRetries.Get(share)
	waiting := known && previous.waiting.Load()
	if known && now.Sub(previous.began) < retryCheckTime {
		return waiting
	}
	check := &retryCheck{began: now}
	check.waiting.Store(waiting)
	b.leaderChange.otherRetries.Add(share, check)
	b.leader.Go(func() { check.waiting.Store(b.askForWaitingRetries(share)) })
	return waiting
}

// askForWaitingRetries asks the leader of another broker group, with a request that all releases serve. It reports
// false after a failure, because a new leader there makes consumers take their queues anyway.
func (b *Broker) askForWaitingRetries(share retryShare) bool {
	ctx, cancel := context.WithTimeout(b.ctx, retryCheckTime)
	defer cancel()
	request := remoting.NewRequest(remoting.RequestQueryConsumeTimeSpan, nil,
		"group", share.consumerGroup, "topic", record.RetryPrefix+share.consumerGroup)
	neverLeads := func(context.Context) bool { return false }
	resp, err := b.cfg.LeaderOf(share.brokerGroup).Do(ctx, leader.Patience, request, neverLeads)
	var spans remoting.TimeSpans
	if err != nil || resp.Code != remoting.ResponseSuccess || json.Unmarshal(resp.Body, &spans) != nil {
		return false
	}
	return hasWaitingRetry(spans, b.svc.Now())
}

// hasWaitingRetry reports whether the next message of any queue is older than rebalanceTime.
func hasWaitingRetry(spans remoting.TimeSpans, now time.Time) bool {
	for _, q := range spans.Queues {
		if q.AgeMillis(now.UnixMilli()) > rebalanceTime.Milliseconds() {
			return true
		}
	}
	return false
}
