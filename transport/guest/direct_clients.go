package guest

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
)

// A direct client asks this cluster for routes, and not the host: it has the nodes or a gateway as its name servers, or
// it is a gRPC client of the nodes. It cannot reach the host's shares.

const (
	// directLifetime is for how long a direct client is remembered. Clients ask for their routes every 30 s.
	directLifetime = 70 * time.Second
	// maxUnknownTopics bounds the memory that requests for topics can take which this cluster does not have.
	maxUnknownTopics = 4096
)

// directClients has the last direct client of each topic.
type directClients struct {
	mu      sync.Mutex
	byTopic map[string]directClient
}

type directClient struct {
	host netip.Addr
	seen time.Time
}

func (d *directClients) note(topic string, exists bool, host netip.Addr) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byTopic == nil {
		d.byTopic = map[string]directClient{}
	}
	if exists || len(d.byTopic) < maxUnknownTopics {
		d.byTopic[topic] = directClient{host, time.Now()}
	}
}

func (d *directClients) recent() (list []api.DirectClient) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byTopic, func(_ string, c directClient) bool { return time.Since(c.seen) > directLifetime })
	for topic, c := range d.byTopic {
		list = append(list, api.DirectClient{Topic: topic, Host: c.host.String()})
	}
	slices.SortFunc(list, func(a, b api.DirectClient) int { return cmp.Compare(a.Topic, b.Topic) })
	return list
}

// AdmitDirect notes that an application asks this node for a topic's route. It returns an error if that route would
// lack shares of the host.
func (g *Guest) AdmitDirect(topic string, host netip.Addr) error {
	if g == nil || !record.ValidTopic(topic) || record.OfGroup(topic) || g.cfg.Tables.IsSystemTopic(topic) {
		return nil
	}
	_, exists := g.cfg.Tables.Topic(topic)
	g.direct.note(topic, exists, host)
	if brokers := g.AlsoOn(topic); len(brokers) > 0 {
		return fmt.Errorf("topic %s also has queues on RocketMQ (%s), which this client would miss: use RocketMQ's "+
			"name servers or its proxy until the topic has moved completely", topic, strings.Join(brokers, ", "))
	}
	return nil
}

// DirectClients returns a direct client of each topic that has lately had any at this node.
func (g *Guest) DirectClients() []api.DirectClient {
	if g == nil {
		return nil
	}
	return g.direct.recent()
}
