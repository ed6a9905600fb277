package guest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"raftmq/fsm/command"
	"raftmq/membership/route"

	"golang.org/x/sync/errgroup"
)

const (
	// routeLifetime is how long a route counts after its name server has become silent.
	routeLifetime = 5 * time.Minute
	// routesPerCheck bounds the load on a name server, and routesAtOnce the requests in flight.
	routesPerCheck = 256
	routesAtOnce   = 8
)

// hostRoute is what a name server has said about a topic.
type hostRoute struct {
	asked time.Time
	// shares are those of the host's brokers.
	shares []command.Share
	// brokers names the owners of shares, and the brokers that had a share when they left the name server.
	brokers []string
	// hasGuest says that clients can use this cluster's share.
	hasGuest bool
	// leadsToRival says that this cluster's share is still listed under the broker name that a rival has taken.
	leadsToRival bool
	orderedList  string
}

// brokersWith names the host's brokers whose shares have a permission.
func (r hostRoute) brokersWith(perm int32) (names []string) {
	for _, s := range r.shares {
		if s.Perm&perm != 0 {
			names = append(names, s.BrokerGroup)
		}
	}
	slices.Sort(names)
	return names
}

// hostRoutes has the routes of one name server. Only its link changes them.
type hostRoutes struct {
	// The routes were read on the connection of this time, while these of the host's brokers had a master.
	connected time.Time
	masters   []string

	mu      sync.RWMutex
	byTopic map[string]hostRoute
}

func (h *hostRoutes) get(topic string) hostRoute {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.byTopic[topic]
}

func (h *hostRoutes) put(topic string, r hostRoute) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.byTopic[topic] = r
}

// noteRegistered adds to the routes what a registration has changed since they were read.
func (h *hostRoutes) noteRegistered(topics map[string]command.TopicConfig) {
	for topic, t := range topics {
		r := h.get(topic)
		r.hasGuest = t.Perm != 0
		h.put(topic, r)
	}
}

// keepOnly forgets the routes of all other topics.
func (h *hostRoutes) keepOnly(topics []string) {
	kept := make(map[string]hostRoute, len(topics))
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, topic := range topics {
		kept[topic] = h.byTopic[topic]
	}
	h.byTopic = kept
}

// oldest returns the topics whose routes are due to be read again.
func (h *hostRoutes) oldest() (topics []string) {
	h.mu.RLock()
	defer h.mu.RUnlock()
	for topic, r := range h.byTopic {
		if time.Since(r.asked) >= refreshEvery {
			topics = append(topics, topic)
		}
	}
	slices.SortFunc(topics, func(a, b string) int { return h.byTopic[a].asked.Compare(h.byTopic[b].asked) })
	return topics[:min(len(topics), routesPerCheck)]
}

func (l *link) isOwn(broker string) bool {
	if broker == l.g.cfg.BrokerName {
		return !l.usesSubstitute()
	}
	return command.NamesBroker(route.GroupOf(broker), l.g.cfg.BrokerName)
}

// readNewRoutes reads the routes without which nothing may be registered: those of new topics, or all routes if the
// host's brokers have changed. It fails if the host has a topic with one of this cluster's names.
func (l *link) readNewRoutes(ctx context.Context, brokers brokerTable, shares map[string]ownShare) error {
	topics := slices.AppendSeq(l.g.ownNames(), maps.Keys(shares))
	watched := slices.Clone(topics)
	for _, c := range l.g.direct.recent() {
		watched = append(watched, c.Topic)
	}
	l.routes.keepOnly(watched)
	masters := slices.DeleteFunc(slices.Sorted(maps.Keys(brokers)), func(name string) bool {
		return l.isOwn(name) || brokers[name].BrokerAddrs[0] == ""
	})
	if l.routes.connected.Equal(l.own.connected) && slices.Equal(l.routes.masters, masters) {
		topics = slices.DeleteFunc(topics, func(topic string) bool { return !l.routes.get(topic).asked.IsZero() })
	}
	if err := l.readRoutes(ctx, brokers, topics); err != nil {
		return err
	}
	l.routes.connected = l.own.connected
	l.routes.masters = masters
	if l.usesSubstitute() {
		return nil
	}
	for _, name := range l.g.ownNames() {
		if err := checkOwnTopic(name, l.routes.get(name)); err != nil {
			return err
		}
	}
	return nil
}

func (l *link) readOldRoutes(ctx context.Context, brokers brokerTable) error {
	return l.readRoutes(ctx, brokers, l.routes.oldest())
}

func (l *link) readRoutes(ctx context.Context, brokers brokerTable, topics []string) error {
	reading, ctx := errgroup.WithContext(ctx)
	reading.SetLimit(routesAtOnce)
	for _, topic := range topics {
		reading.Go(func() error { return l.readRoute(ctx, brokers, topic) })
	}
	return reading.Wait()
}

func (l *link) readRoute(ctx context.Context, brokers brokerTable, topic string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	data, err := l.own.route(ctx, topic)
	if err != nil {
		return err
	}
	before := l.routes.get(topic)
	r := hostRoute{asked: time.Now(), orderedList: data.OrderTopicConf}
	for _, q := range data.QueueDatas {
		if l.isOwn(q.BrokerName) {
			r.hasGuest = r.hasGuest || q.Perm != 0
			continue
		}
		if q.BrokerName == l.g.cfg.BrokerName { // A rival has the name, and may have replaced this cluster's share.
			r.hasGuest = r.hasGuest || before.hasGuest
			r.leadsToRival = q.TopicSysFlag&guestFlag != 0
			if r.leadsToRival {
				continue
			}
		}
		r.brokers = append(r.brokers, q.BrokerName)
		r.shares = append(r.shares, command.Share{
			BrokerGroup: q.BrokerName,
			Topic:       topic,
			Read:        q.ReadQueueNums,
			Write:       q.WriteQueueNums,
			Perm:        q.Perm,
		})
	}
	for _, name := range before.brokers {
		if brokers[name].BrokerAddrs[0] == "" && !l.isOwn(name) && !slices.Contains(r.brokers, name) {
			r.brokers = append(r.brokers, name)
		}
	}
	l.routes.put(topic, r)
	return nil
}
