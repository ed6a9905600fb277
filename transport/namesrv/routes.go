package namesrv

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
	"raftmq/membership/route"
	"raftmq/transport"
	"raftmq/transport/remoting"
)

// Bits of a topic's system flag (RocketMQ TopicSysFlag).
const (
	flagUnit    = 1
	flagUnitSub = 2
)

// faqHint is what a 4.9.4 name server appends (FAQUrl.APPLY_TOPIC_URL); operators know and search for it.
const faqHint = "\nSee http://rocketmq.apache.org/docs/faq/ for further details."

// routes returns the router of the side on which a request was made.
func (p *Processor) routes(cmd *remoting.Command) Routes {
	if cmd.IsExternal() && p.cfg.ExternalRoutes != nil {
		return p.cfg.ExternalRoutes
	}
	return p.cfg.Routes
}

// findRoute returns the route that the sender of a request gets.
func (p *Processor) findRoute(cmd *remoting.Command, topic string) (route.Route, error) {
	routes := p.routes(cmd)
	switch {
	case cmd.Get(remoting.OwnToolField) == nil:
		return routes.Topic(topic)
	case topic == record.SelfTestTopic && routes.Several():
		// RaftMQ's tools of all releases find the broker groups in this route.
		return routes.EveryGroup()
	}
	return routes.WholeTopic(topic)
}

// topicRoute builds the answer to 105. The error is why there is none.
func (p *Processor) topicRoute(r transport.Responder, cmd *remoting.Command) (*remoting.Command, error) {
	topic := cmd.GetString("topic")
	rt, err := p.findRoute(cmd, topic)
	switch {
	case errors.Is(err, route.ErrNoTopic):
		if cmd.Get("topic") == nil {
			topic = "null" // as Java prints an absent one
		}
		return refuse(remoting.ResponseTopicNotExist,
			"No topic route info in name server for the topic: "+topic+faqHint), err
	case err != nil:
		return unknown(err), err
	}
	if len(rt.Left) > 0 && p.cfg.Broadcasts != nil && p.cfg.Broadcasts(topic, r.Conn) {
		// A broadcasting consumer forgets its offset in a queue that vanishes, and would later continue at the end. So
		// it keeps those queues, but gets no address at which it could wait in vain.
		rt.Queues = append(rt.Queues, rt.Left...)
		slices.SortFunc(rt.Queues, func(a, b route.Queue) int { return cmp.Compare(a.BrokerName, b.BrokerName) })
	}
	body := remoting.TopicRouteData{
		BrokerDatas:    make([]remoting.BrokerData, len(rt.Brokers)),
		QueueDatas:     make([]remoting.QueueData, len(rt.Queues)),
		OrderTopicConf: rt.OrderTopicConf,
	}
	names := make([]string, len(rt.Brokers))
	for i, b := range rt.Brokers {
		body.BrokerDatas[i], names[i] = brokerData(b, cmd), b.Name
	}
	for i, q := range rt.Queues {
		body.QueueDatas[i] = remoting.QueueData{
			BrokerName:     q.BrokerName,
			Perm:           q.Perm,
			ReadQueueNums:  q.Read,
			TopicSysFlag:   q.SysFlag,
			WriteQueueNums: q.Write,
		}
	}
	if group, ok := strings.CutPrefix(topic, record.RetryPrefix); ok && p.cfg.WithoutBrokers != nil &&
		p.cfg.WithoutBrokers(group, names, r.Conn, cmd.Language) {
		body.BrokerDatas, body.OrderTopicConf = nil, cmp.Or(rt.OrderTopicConf, writeQueues(rt.Queues))
	}
	// A standby name, a proxy and a further broker group answer without this leader already.
	if len(body.BrokerDatas) == 1 && len(rt.Standby) == 0 && rt.Brokers[0].LeaderAddress == "" &&
		p.cfg.WithReplicas != nil && p.cfg.WithReplicas(topic, r.Conn, cmd.Language) {
		body.BrokerDatas = appendReplicas(body.BrokerDatas, rt.Brokers[0], cmd)
	}
	if getsStandby(cmd) {
		for _, s := range rt.Standby {
			body.BrokerDatas = append(body.BrokerDatas, brokerData(s.Broker, cmd))
			body.QueueDatas = append(body.QueueDatas, remoting.QueueData{
				BrokerName:     s.Name,
				Perm:           metadata.PermWrite,
				TopicSysFlag:   body.QueueDatas[0].TopicSysFlag,
				WriteQueueNums: s.Queues,
			})
		}
	}
	resp := &remoting.Command{Body: body.Encode()}
	if cmd.Get(remoting.OwnToolField) != nil && p.cfg.ClusterID != nil {
		resp.Set(remoting.ClusterIDField, p.cfg.ClusterID())
	}
	if cmd.Get(remoting.OwnToolField) != nil && p.cfg.Guest != nil {
		resp.Set(remoting.GuestField, "true")
		resp.Set(remoting.AlsoOnField, strings.Join(p.cfg.Guest.AlsoOn(topic), ", "))
	}
	return resp, nil
}

// appendReplicas adds a group's followers as a broker without a leader, if it has any.
func appendReplicas(list []remoting.BrokerData, b route.Broker, cmd *remoting.Command) []remoting.BrokerData {
	b.Name, b.Addrs = b.Name+"-replicas", maps.Clone(b.Addrs)
	if delete(b.Addrs, 0); len(b.Addrs) == 0 {
		return list
	}
	return append(list, brokerData(b, cmd))
}

// getsStandby reports whether a client is told of standby names. RaftMQ's own tools follow the leader at once. Old Java
// clients send to a broker's port - 2 only, which may not be open. A gateway needs none.
func getsStandby(cmd *remoting.Command) bool {
	return cmd.Get(remoting.OwnToolField) == nil && cmd.Get(relayedField) == nil &&
		cmd.Version > remoting.VersionMaxVIPChannel
}

// writeQueues lists the queues that can be written in the form of orderTopicConf. A producer builds its list from that
// text even if the route names no broker, and knows the address from other topics. Consumers need this for their retry
// topic: an orderly one gives a message up by an ordinary send to it.
func writeQueues(queues []route.Queue) string {
	var items []string
	for _, q := range queues {
		if q.Perm&metadata.PermWrite != 0 && q.Write > 0 {
			items = append(items, fmt.Sprintf("%s:%d", q.BrokerName, q.Write))
		}
	}
	return strings.Join(items, ";")
}

// ahead is the route that the retry topic of a group will have, nil when nothing is known to make it.
func (p *Processor) ahead(cmd *remoting.Command) *remoting.Command {
	group, ok := strings.CutPrefix(cmd.GetString("topic"), record.RetryPrefix)
	if !ok || p.cfg.RetryQueues == nil {
		return nil
	}
	queues, ok := p.cfg.RetryQueues(group)
	if !ok {
		return nil
	}
	brokers, err := p.routes(cmd).Clusters()
	if err != nil {
		return nil
	}
	// Only the broker groups that have a topic of the consumers will get the retry topic. A consumer that finds no
	// queue to send to asks again, so it never sends to one of the others.
	body, perm := remoting.TopicRouteData{}, int32(metadata.PermRead|metadata.PermWrite)
	if p.cfg.Routes.Several() {
		perm = metadata.PermRead
	}
	for _, b := range brokers {
		if b.Down {
			continue
		}
		body.BrokerDatas = append(body.BrokerDatas, brokerData(b, cmd))
		body.QueueDatas = append(body.QueueDatas, remoting.QueueData{
			BrokerName:     b.Name,
			Perm:           perm,
			ReadQueueNums:  queues,
			WriteQueueNums: queues,
		})
	}
	return &remoting.Command{Body: body.Encode()}
}

// brokerData is a group as clients see it. If the operator has configured an address for the
// leader, that is broker 0, and clients do not need the leader's own.
// A client of 5.x gets the field of 5.x: the Rust client cannot read a route without it.
func brokerData(b route.Broker, cmd *remoting.Command) remoting.BrokerData {
	if b.LeaderAddress != "" {
		b.Addrs = maps.Clone(b.Addrs)
		b.Addrs[0] = b.LeaderAddress
	}
	d := remoting.BrokerData{BrokerAddrs: b.Addrs, BrokerName: b.Name, Cluster: b.Cluster}
	if cmd.Version >= remoting.Version5_0_0 {
		d.EnableActingMaster = new(bool)
	}
	return d
}

// clusterInfo answers 106.
func (p *Processor) clusterInfo(cmd *remoting.Command) *remoting.Command {
	brokers, err := p.routes(cmd).Clusters()
	if err != nil {
		return unknown(err)
	}
	body := remoting.ClusterInfo{
		BrokerAddrTable:  map[string]remoting.BrokerData{},
		ClusterAddrTable: map[string][]string{},
	}
	add := func(d remoting.BrokerData) {
		body.BrokerAddrTable[d.BrokerName] = d
		body.ClusterAddrTable[d.Cluster] = append(body.ClusterAddrTable[d.Cluster], d.BrokerName)
	}
	for _, b := range brokers {
		add(brokerData(b, cmd))
	}
	if getsStandby(cmd) {
		for _, b := range p.routes(cmd).StandbyBrokers() {
			add(brokerData(b, cmd))
		}
	}
	return &remoting.Command{Body: body.Encode()}
}

func topicList(names []string, err error) *remoting.Command {
	if err != nil {
		return unknown(err)
	}
	body := remoting.TopicList{TopicList: names}
	return &remoting.Command{Body: body.Encode()}
}

// allTopics answers 206.
func (p *Processor) allTopics(cmd *remoting.Command) *remoting.Command {
	return p.visibleTopics(cmd, "")
}

// visibleTopics lists the topics of a cluster, "" for all, that the user of the request may use.
func (p *Processor) visibleTopics(cmd *remoting.Command, cluster string) *remoting.Command {
	names, err := p.cfg.Routes.Topics(cluster, nil)
	if p.cfg.Sees != nil {
		names = slices.DeleteFunc(slices.Clone(names), func(topic string) bool { return !p.cfg.Sees(cmd, topic) })
	}
	return topicList(names, err)
}

// topicsByCluster answers 224. An unknown or empty cluster name has no topics.
func (p *Processor) topicsByCluster(cmd *remoting.Command) *remoting.Command {
	cluster := cmd.GetString("cluster")
	if cluster == "" {
		return topicList([]string{}, nil)
	}
	return p.visibleTopics(cmd, cluster)
}

// topicsByFlag answers 311, 312 and 313.
func (p *Processor) topicsByFlag(keep func(sysFlag int32) bool) answer {
	return func(*remoting.Command) *remoting.Command { return topicList(p.cfg.Routes.Topics("", keep)) }
}

// systemTopics answers 304: the cluster names and then the broker names, which are topics too,
// and the address of one broker, which knows the rest (305).
func (p *Processor) systemTopics(cmd *remoting.Command) *remoting.Command {
	brokers, err := p.routes(cmd).Clusters()
	if err != nil {
		return unknown(err)
	}
	var body remoting.TopicList
	seen := map[string]bool{}
	for _, b := range brokers {
		if !seen[b.Cluster] {
			seen[b.Cluster] = true
			body.TopicList = append(body.TopicList, b.Cluster)
		}
	}
	for _, b := range brokers {
		body.TopicList = append(body.TopicList, b.Name)
		if body.BrokerAddr == "" {
			body.BrokerAddr = brokerData(b, cmd).BrokerAddrs[0]
		}
	}
	return &remoting.Command{Body: body.Encode()}
}

// deleteTopic answers 216. Tools send it to every name server after 215 to the brokers; here that
// command has deleted the topic on all nodes.
func (p *Processor) deleteTopic(*remoting.Command) *remoting.Command { return &remoting.Command{} }

// writePerm answers 205 and 327. RocketMQ's name server changes the permission of all topics of a
// broker in its own memory, to drain it. Here leadership of a brokerName is transferred instead.
func (p *Processor) writePerm(countField string) answer {
	return func(cmd *remoting.Command) *remoting.Command {
		name := cmd.GetString("brokerName")
		brokers, err := p.routes(cmd).Clusters()
		if err != nil {
			return unknown(err)
		}
		for _, b := range brokers {
			if b.Name == name {
				return refuse(remoting.ResponseSystemError,
					"write permission of a whole broker cannot be changed in raftmq: to take a node out of service "+
						"stop it, its leadership moves to another one; to close a topic change that topic's permission")
			}
		}
		resp := &remoting.Command{}
		resp.Set(countField, "0")
		return resp
	}
}
