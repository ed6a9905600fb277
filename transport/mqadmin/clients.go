package mqadmin

import (
	"cmp"
	"encoding/json"
	"slices"

	"raftmq/commitlog/record"
	"raftmq/fsm/phrase"
	"raftmq/membership/clients"
	"raftmq/transport/answer"
	"raftmq/transport/auth"
	"raftmq/transport/clientcall"
	"raftmq/transport/consumergroups"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// findGroup returns a group with its members on this node. It adds those of other nodes if they may know more, unless
// one of them has forwarded the request. If id is not "", that member is looked for.
func (p *Processor) findGroup(cmd *remoting.Command, name, id string) *clientcall.Group {
	g := p.cfg.Calls.Group(name)
	_, known := g.Member(id)
	if !leader.Forwarded(cmd) && p.cfg.Calls.OthersMayKnow(known || id == "" && len(g.Members) > 0) {
		g.AddOtherNodes()
	}
	return g
}

// consumerConnections serves GET_CONSUMER_CONNECTION_LIST.
func (p *Processor) consumerConnections(cmd *remoting.Command) *remoting.Command {
	g := p.findGroup(cmd, cmd.GetString("consumerGroup"), "")
	if len(g.Members) == 0 {
		return refusal(remoting.ResponseConsumerNotOnline, "the consumer group[%s] not online", g.Name)
	}
	return asJSON(g.ConsumerConnections)
}

// subscriptionOf serves QUERY_SUBSCRIPTION_BY_CONSUMER. A group that does not subscribe to the topic now has none.
func (p *Processor) subscriptionOf(cmd *remoting.Command) *remoting.Command {
	name, topic := cmd.GetString("group"), cmd.GetString("topic")
	body := map[string]any{"group": name, "topic": topic}
	data, ok := p.cfg.Calls.Group(name).SubscriptionTable[topic]
	if !ok {
		data, ok = p.findGroup(cmd, name, "").SubscriptionTable[topic]
	}
	if ok {
		body["subscriptionData"] = &data
	}
	return asJSON(body)
}

// consumerStatus serves INVOKE_BROKER_TO_GET_CONSUMER_STATUS. It asks every consumer of the group for its offsets, or
// only the one whose id is in clientAddr.
func (p *Processor) consumerStatus(cmd *remoting.Command) *remoting.Command {
	only := cmd.GetString("clientAddr")
	g := p.findGroup(cmd, cmd.GetString("group"), only)
	if len(g.Members) == 0 {
		return refusal(remoting.ResponseSystemError, "No Any Consumer online in the consumer group: [%s]", g.Name)
	}
	if err := consumergroups.CheckVersions(g); err != nil {
		return result(err)
	}
	body := &remoting.ConsumerStatus{}
	for _, m := range g.Members {
		if only != "" && (m.ClientID != only || len(body.Clients) > 0) {
			continue
		}
		if offsets, ok := m.Offsets(cmd.GetString("topic")); ok {
			body.Clients = append(body.Clients, remoting.ClientStatus{ClientID: m.ClientID, Offsets: offsets})
		}
	}
	slices.SortFunc(body.Clients, func(x, y remoting.ClientStatus) int { return cmp.Compare(x.ClientID, y.ClientID) })
	return encoded(body)
}

// callConsumer serves GET_CONSUMER_RUNNING_INFO and CONSUME_MESSAGE_DIRECTLY with the answer of the consumer that the
// request names.
func (p *Processor) callConsumer(cmd *remoting.Command) *remoting.Command {
	g, id := p.cfg.Calls.Group(cmd.GetString("consumerGroup")), cmd.GetString("clientId")
	if _, here := g.Member(id); !here && !leader.Forwarded(cmd) {
		g.AddOtherNodes()
	}
	switch m, ok := g.Member(id); {
	case !ok:
		return refusal(remoting.ResponseSystemError, "The Consumer <%s> <%s> not online", g.Name, id)
	case m.Version < remoting.VersionMinRunningInfo:
		return refusal(remoting.ResponseSystemError, "The Consumer <%s> Version <%s> too low to finish, please "+
			"upgrade it to V3_1_8_SNAPSHOT", id, remoting.VersionName(m.Version))
	case m.Node == "" && cmd.Code == remoting.RequestConsumeMessageDirectly:
		if err := p.attachMessage(cmd, m.Client); err != nil {
			return result(err)
		}
		fallthrough
	default:
		return m.Forward(cmd)
	}
}

// attachMessage puts the message that CONSUME_MESSAGE_DIRECTLY names into its body. Both the request's user and the
// consumer's must have the right to it.
func (p *Processor) attachMessage(cmd *remoting.Command, consumer clients.Client) error {
	_, offset, err := record.ParseMessageID(cmd.GetString("msgId"))
	if err != nil {
		return err
	}
	cmd.Set("brokerName", p.svc.RegisteredName())
	p.svc.Queues.AwaitRecord(p.cfg.Leader.Context(), offset)
	return p.svc.ReadMessage(offset, func(v record.View, _ *record.Message) error {
		if err := p.cfg.Access.May(cmd, auth.Sub, auth.PlaceOf(v)); err != nil {
			return accessRefusal(err)
		}
		if !p.cfg.Calls.Reaches(consumer, auth.Sub, auth.PlaceOf(v)) {
			return answer.Refuse(remoting.ResponseNoPermission,
				phrase.AccessDenied+"the user of consumer %s has no permission for the topic of this message",
				consumer.ID)
		}
		cmd.Body = slices.Clone(v)
		return nil
	})
}

// producerConnections serves GET_PRODUCER_CONNECTION_LIST. Producers send heartbeats to one node only, so a node that
// knows none asks the others. A node that looks for a producer to ask about a transaction also names the topic.
func (p *Processor) producerConnections(cmd *remoting.Command) *remoting.Command {
	name := cmd.GetString("producerGroup")
	producers := p.cfg.Clients.Producers(name)
	if topic := cmd.Get("topic"); leader.Forwarded(cmd) && len(topic) > 0 {
		producers = p.cfg.Calls.Producers(name, topic)
	}
	var body remoting.ProducerConnections
	for _, producer := range producers {
		body.ConnectionSet = append(body.ConnectionSet, clientcall.ConnectionOf(producer))
	}
	if len(producers) == 0 && !leader.Forwarded(cmd) {
		for _, node := range p.cfg.Calls.AskNodes(leader.Patience, cmd.Code, "producerGroup", name) {
			var theirs remoting.ProducerConnections
			if json.Unmarshal(node.Body, &theirs) == nil {
				body.ConnectionSet = append(body.ConnectionSet, theirs.ConnectionSet...)
			}
		}
	}
	if len(body.ConnectionSet) == 0 {
		return refusal(remoting.ResponseSystemError, "the producer group[%s] not exist", name)
	}
	return asJSON(body)
}

// allProducers serves GET_ALL_PRODUCER_INFO with the producers of all nodes, and the newest entry of each client.
func (p *Processor) allProducers(cmd *remoting.Command) *remoting.Command {
	all := remoting.AllProducers{Data: map[string][]remoting.ProducerInfo{}}
	for name, producers := range p.cfg.Clients.AllProducers() {
		for _, producer := range producers {
			all.Data[name] = append(all.Data[name], remoting.ProducerInfo{
				ClientID:   producer.ID,
				Language:   remoting.LanguageName(producer.Language),
				LastUpdate: producer.LastSeen.UnixMilli(),
				RemoteIP:   "/" + producer.Conn.RemoteAddr().String(),
				Version:    producer.Version,
			})
		}
	}
	if leader.Forwarded(cmd) {
		return asJSON(all)
	}
	for _, node := range p.cfg.Calls.AskNodes(leader.Patience, cmd.Code) {
		var theirs remoting.AllProducers
		if json.Unmarshal(node.Body, &theirs) != nil {
			continue
		}
		for name, found := range theirs.Data {
			found = append(found, all.Data[name]...)
			slices.SortFunc(found, func(x, y remoting.ProducerInfo) int {
				return cmp.Or(cmp.Compare(x.ClientID, y.ClientID), cmp.Compare(y.LastUpdate, x.LastUpdate))
			})
			sameClient := func(x, y remoting.ProducerInfo) bool { return x.ClientID == y.ClientID }
			all.Data[name] = slices.CompactFunc(found, sameClient)
		}
	}
	return asJSON(all)
}
