package failover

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
// consumer learns a new leader only after StableTime, or cannot reach a leader while it has the complete route.
func (m *Measures) retriesWait(name string, brokerGroups []string) bool {
	waiting := m.retriesWaitHere(name)
	for _, brokerGroup := range brokerGroups {
		if brokerGroup != m.svc.BrokerName && m.retriesWaitIn(retryShare{name, brokerGroup}) {
			waiting = true
		}
	}
	return waiting
}

func (m *Measures) retriesWaitHere(name string) bool {
	topic := record.RetryPrefix + name
	config, _ := m.cfg.Tables.Topic(topic)
	for id := range config.ReadQueueNums {
		committed, _ := m.cfg.Tables.ConsumerOffset(name, topic, id)
		stored := m.svc.StoreTime(topic, id, m.svc.Span(topic, id).Next(committed))
		if stored >= 0 && m.svc.Now().Sub(time.UnixMilli(stored)) > RebalanceTime {
			return true
		}
	}
	return false
}

// retriesWaitIn returns the result of the previous check of another broker group, and starts the next check if that is
// due. A route query must not wait for another broker group, which may be silent.
func (m *Measures) retriesWaitIn(share retryShare) bool {
	if m.cfg.LeaderOf == nil || !m.cfg.Tables.Directory().Several() {
		return false
	}
	now := m.svc.Now()
	previous, known := m.otherRetries.Get(share)
	waiting := known && previous.waiting.Load()
	if known && now.Sub(previous.began) < retryCheckTime {
		return waiting
	}
	check := &retryCheck{began: now}
	check.waiting.Store(waiting)
	m.otherRetries.Add(share, check)
	m.cfg.Leader.Go(func() { check.waiting.Store(m.askForWaitingRetries(share)) })
	return waiting
}

// askForWaitingRetries asks the leader of another broker group, with a request that all releases serve. It reports
// false after a failure, because a new leader there makes consumers take their queues anyway.
func (m *Measures) askForWaitingRetries(share retryShare) bool {
	ctx, cancel := context.WithTimeout(m.ctx, retryCheckTime)
	defer cancel()
	request := remoting.NewRequest(remoting.RequestQueryConsumeTimeSpan, nil,
		"group", share.consumerGroup, "topic", record.RetryPrefix+share.consumerGroup)
	neverLeads := func(context.Context) bool { return false }
	resp, err := m.cfg.LeaderOf(share.brokerGroup).Do(ctx, leader.Patience, request, neverLeads)
	var spans remoting.TimeSpans
	if err != nil || resp.Code != remoting.ResponseSuccess || json.Unmarshal(resp.Body, &spans) != nil {
		return false
	}
	return hasWaitingRetry(spans, m.svc.Now())
}

// hasWaitingRetry reports whether the next message of any queue is older than RebalanceTime.
func hasWaitingRetry(spans remoting.TimeSpans, now time.Time) bool {
	for _, q := range spans.Queues {
		if q.AgeMillis(now.UnixMilli()) > RebalanceTime.Milliseconds() {
			return true
		}
	}
	return false
}
