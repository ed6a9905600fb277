package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"raftmq/membership/clients"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

func itoa(n int32) string { return strconv.Itoa(int(n)) }

// tellOne sends a one-way request to one of the members, that with the id or, if that is "", any.
// It reports whether the request was sent on a connection.
func tellOne(members []clients.Client, id string, cmd *remoting.Command) bool {
	for i, first := 0, rand.IntN(max(1, len(members))); i < len(members); i++ {
		m := members[(first+i)%len(members)]
		if id != "" && m.ID != id {
			continue
		}
		if c, ok := m.Conn.(oneWaySender); ok && c.SendOneWay(cmd) == nil {
			return true
		}
	}
	return false
}

const (
	// locationTime is how long it is remembered which nodes have producers of a group: before that
	// is known, all nodes are asked.
	locationTime = 10 * time.Second
	// nowhereTime is the same for groups of which no node has any.
	nowhereTime = 2 * time.Second
)

// producersAt returns nodes with producers of a group, and whether that was known from before: a
// pass over half messages asks for each message. Only those count that may publish to the topic, unless that is "".
func (b *Broker) producersAt(ctx context.Context, name, topic string) (addrs []string, remembered bool) {
	return b.located.get(locationKey(name, topic), b.svc.Now(), func() (addrs []string, keep time.Duration) {
		for _, a := range b.askPeers(ctx, forwardedRequest(remoting.RequestGetProducerConnectionList,
			"producerGroup", name, "topic", topic), succeeded) {
			if succeeded(a.resp) {
				addrs = append(addrs, a.addr)
			}
		}
		if len(addrs) == 0 {
			return nil, nowhereTime
		}
		return addrs, locationTime
	})
}

func locationKey(name, topic string) string { return name + "\x00" + topic }

// tellProducerElsewhere passes a one-way request about a message of a topic on to one producer of a group that is
// connected to another node.
func (b *Broker) tellProducerElsewhere(name, topic string, cmd *remoting.Command) bool {
	if !b.cfg.Access.Enforces() {
		topic = "" // one answer for all topics of the group
	}
	ctx, cancel := context.WithTimeout(b.ctx, askWhere)
	defer cancel()
	for {
		addrs, remembered := b.producersAt(ctx, name, topic)
		if slices.ContainsFunc(addrs, func(addr string) bool { return b.relayToClient(ctx, addr, name, "", cmd) }) {
			return true
		}
		if len(addrs) == 0 {
			return false
		}
		b.located.forget(locationKey(name, topic))
		if !remembered {
			return false
		}
	}
}

// consumerAt is a consumer that is connected to another node.
type consumerAt struct {
	connectionJSON
	addr string
}

// consumersElsewhere are a group's consumers that only other nodes know, each once, by id, and the
// group as the first of those nodes describes it.
func (b *Broker) consumersElsewhere(
	ctx context.Context, name string,
) (found []consumerAt, as *consumerConnectionsJSON) {
	ctx, cancel := context.WithTimeout(ctx, askWhere)
	defer cancel()
	known := map[string]bool{}
	for _, id := range b.cfg.Groups.Consumers(name) {
		known[id] = true
	}
	for _, a := range b.askPeers(ctx,
		forwardedRequest(remoting.RequestGetConsumerConnectionList, "consumerGroup", name), nil) {
		var theirs consumerConnectionsJSON
		if !succeeded(a.resp) || json.Unmarshal(a.resp.Body, &theirs) != nil {
			continue
		}
		as = &theirs
		for _, c := range theirs.ConnectionSet {
			if !known[c.ClientID] {
				known[c.ClientID] = true
				found = append(found, consumerAt{c, a.addr})
			}
		}
	}
	slices.SortFunc(found, func(x, y consumerAt) int { return cmp.Compare(x.ClientID, y.ClientID) })
	return found, as
}

// idsElsewhere returns the client ids of a group's consumers that other nodes know. When a member
// joins, hundreds of members may ask for the list at once.
func (b *Broker) idsElsewhere(name string) []string {
	return b.others.get(name, func() (ids []string) {
		ctx, cancel := context.WithTimeout(b.ctx, askWhere)
		defer cancel()
		request := forwardedRequest(remoting.RequestGetConsumerListByGroup, "consumerGroup", name)
		for _, a := range b.askPeers(ctx, request, nil) {
			var list remoting.ConsumerList
			if succeeded(a.resp) && list.Decode(a.resp.Body) == nil {
				ids = append(ids, list.ConsumerIDList...)
			}
		}
		return ids
	})
}

// passOn forwards a request to another node, which answers it by itself.
func (b *Broker) passOn(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
	request := &remoting.Command{
		Code:     cmd.Code,
		Language: cmd.Language,
		Version:  cmd.Version,
		Ext:      append([]remoting.Field{}, cmd.Ext...),
		Body:     cmd.Body,
	}
	request.Set(leader.ForwardedField, "true")
	return b.cfg.Ask(ctx, addr, request)
}

// connectionJSON is RocketMQ's Connection.
type connectionJSON struct {
	ClientAddr string `json:"clientAddr"`
	ClientID   string `json:"clientId"`
	Language   string `json:"language"`
	Version    int32  `json:"version"`
}

type consumerConnectionsJSON struct {
	ConnectionSet     []connectionJSON                     `json:"connectionSet"`
	ConsumeFromWhere  string                               `json:"consumeFromWhere"`
	ConsumeType       string                               `json:"consumeType"`
	MessageModel      string                               `json:"messageModel"`
	SubscriptionTable map[string]remoting.SubscriptionData `json:"subscriptionTable"`
}
