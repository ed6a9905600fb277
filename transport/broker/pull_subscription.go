package broker

import (
	"slices"
	"sync"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport/answer"
	"raftmq/transport/failover"
	"raftmq/transport/remoting"
)

// A Java consumer announces a new subscription, and each new version that a rebalance gives it, by a heartbeat. A
// client of 5.x drops that heartbeat if it is sending another one, and the next comes up to 30 s later. Until then its
// pulls would be refused. So the consumer is asked for its subscriptions, and its pulls wait for the answer.

const (
	// askSubscriptions is how long a consumer may take to answer. It repeats a refused pull after 3 s.
	askSubscriptions = time.Second
	// maxAskedConsumers bounds the consumers that are asked at once.
	maxAskedConsumers = 256
)

// askedConsumers are the consumers that are being asked, with their waiting pulls.
type askedConsumers struct {
	mu    sync.Mutex
	pulls map[askedConsumer][]*pull // guarded by mu
}

type askedConsumer struct {
	conn  uint64
	group string
}

// othersSubscribe reports, for a pull without a known filter, whether its consumer group subscribes to its topic.
// RocketMQ serves such a pull with another member's filter, which would skip this consumer's messages.
func (p *pull) othersSubscribe() bool {
	sub, _, _ := p.b.cfg.Clients.Lookup(p.Group, p.Topic)
	return sub != nil
}

// awaitSubscription takes a pull that would be refused for its subscription, and checks it again when the consumer has
// been asked. It returns false if the refusal stands.
func (p *pull) awaitSubscription(cmd *remoting.Command, err error) bool {
	f, ok := err.(*answer.Refusal)
	if !ok || !p.java && !p.b.isRelayedGo(p.r.Conn, p.language) ||
		f.Code != remoting.ResponseSubscriptionNotLatest && f.Code != remoting.ResponseSubscriptionNotExist {
		return false
	}
	b, key := p.b, askedConsumer{p.r.Conn.ID(), string(p.Group)}
	m, ok := b.cfg.Clients.Member(key.group, key.conn)
	// A client that has connected again sends no heartbeat while its route is the same.
	if !ok && (b.Failover.WayIn(p.r.Conn) != failover.Direct || p.othersSubscribe()) {
		m, ok = b.clientOf(p.r, cmd, p.r.Conn.RemoteAddr().String()), true
	}
	if !ok || m.Version < remoting.VersionMinRunningInfo {
		return false
	}
	a := &b.asked
	a.mu.Lock()
	defer a.mu.Unlock()
	waiting, asked := a.pulls[key]
	if !asked && (len(a.pulls) >= maxAskedConsumers || !b.leader.Go(func() { b.learnSubscriptions(key, m) })) {
		return false
	}
	if a.pulls == nil {
		a.pulls = map[askedConsumer][]*pull{}
	}
	p.Keep()
	a.pulls[key] = append(waiting, p)
	return true
}

// subscriptionsOf asks a consumer for its subscriptions, and returns them by topic. One Go process responds for all
// its clients, so a topic has nil if their filters differ.
func (b *Broker) subscriptionsOf(group string, m clients.Client) map[string]*remoting.SubscriptionData {
	ids := []string{m.ID}
	if _, member := b.cfg.Clients.Member(group, m.Conn.ID()); !member && m.Language == remoting.LanguageGo {
		ids = b.goConsumers.candidates(group, m)
	}
	responses := make([][]remoting.SubscriptionData, len(ids))
	var calls sync.WaitGroup
	for i, id := range ids {
		candidate := m
		candidate.ID = id
		calls.Go(func() { responses[i] = b.calls.RunningInfo(group, candidate, askSubscriptions).Subscriptions })
	}
	calls.Wait()
	told := map[string]*remoting.SubscriptionData{}
	for _, s := range slices.Concat(responses...) {
		other, seen := told[s.Topic]
		switch {
		case !seen:
			told[s.Topic] = &s
		case other != nil && (other.SubString != s.SubString || other.ExpressionType != s.ExpressionType):
			told[s.Topic] = nil
		}
	}
	return told
}

// learnSubscriptions asks a consumer and continues its pulls. Only subscriptions to the topics of those pulls are
// taken: access control has checked no others.
func (b *Broker) learnSubscriptions(key askedConsumer, m clients.Client) {
	told := b.subscriptionsOf(key.group, m)
	b.asked.mu.Lock()
	pulls := b.asked.pulls[key]
	delete(b.asked.pulls, key)
	b.asked.mu.Unlock()
	_, member := b.cfg.Clients.Member(key.group, key.conn)
	compiled := map[string]*clients.Subscription{}
	for _, p := range pulls {
		if s := told[string(p.Topic)]; s != nil {
			compiled[s.Topic] = b.subscription(s)
			b.cfg.Clients.Resubscribe(key.group, key.conn, compiled[s.Topic])
			delete(told, s.Topic)
		}
		if !member {
			p.told = compiled[string(p.Topic)]
		}
		if err := p.checkAgain(); err != nil {
			p.answer(err)
			continue
		}
		p.begin()
	}
}
