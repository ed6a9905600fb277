package fakerocketmq

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
)

// Cluster is the cluster of all fake brokers.
const Cluster = "DefaultCluster"

// Broker is a master. It delivers nothing by itself: a test changes its State as clients and time would.
type Broker struct {
	server
	name        string
	nameServers []*NameServer
	dataVersion int64
	state       State
}

// State is all that a Broker has. Only queue 0 of a topic has messages.
type State struct {
	Properties map[string]string
	Topics     map[string]remoting.TopicConfig
	Groups     map[string]remoting.SubscriptionGroupConfig
	Offsets    map[string]map[int32]int64 // by "topic@group"
	Modes      map[string]map[string]remoting.RequestMode
	Online     map[string]remoting.ConsumerConnections
	// RunningInfo is what each consumer responds, by its client id.
	RunningInfo map[string]string
	// Delivered counts the delayed messages that are due, and Timers the waiting timer messages of each topic.
	Delivered int64
	Timers    map[string]int64
	// Secret, unless it is empty, must have signed each request.
	Secret   string
	messages map[string][][]byte
}

// AddTopic adds an open topic of four queues.
func (s *State) AddTopic(name string) {
	t := command.TopicConfig{TopicName: name, ReadQueueNums: 4, WriteQueueNums: 4, Perm: 6}
	t.TopicFilterType = remoting.FilterSingleTag
	s.Topics[name] = remoting.TopicConfig{TopicConfig: t, Attributes: map[string]string{}}
}

// Commit stores a consumer group with its offset in queue 0.
func (s *State) Commit(group, topic string, offset int64) {
	if _, exists := s.Groups[group]; !exists {
		s.Groups[group] = remoting.SubscriptionGroupConfig{GroupConfig: command.DefaultGroup(group)}
	}
	s.Offsets[topic+"@"+group] = map[int32]int64{0: offset}
}

// Store adds a message. properties has names and values in turn.
func (s *State) Store(topic, body string, properties ...string) {
	if _, exists := s.Topics[topic]; !exists {
		s.AddTopic(topic)
	}
	m := record.Message{Topic: []byte(topic), Body: []byte(body), QueueOffset: int64(len(s.messages[topic]))}
	m.BornHost = netip.MustParseAddrPort("127.0.0.1:1")
	m.StoreHost = m.BornHost
	m.BodyCRC = record.BodyCRC(m.Body)
	for i := 0; i < len(properties); i += 2 {
		m.Properties = record.AppendProperty(m.Properties, properties[i], properties[i+1])
	}
	s.messages[topic] = append(s.messages[topic], record.Append(nil, &m))
}

// NewBroker starts a broker with the version of its name servers, and registers it.
func NewBroker(l net.Listener, name string, nameServers ...*NameServer) *Broker {
	b := &Broker{name: name, nameServers: nameServers}
	b.server = server{version: nameServers[0].version, listener: l, handle: b.respond, closed: func(net.Conn) {}}
	b.state = State{
		Properties: map[string]string{"brokerPermission": "6", "maxMessageSize": "4194304"},
		Topics:     map[string]remoting.TopicConfig{},
		Groups:     map[string]remoting.SubscriptionGroupConfig{},
		Offsets:    map[string]map[int32]int64{},
		Modes:      map[string]map[string]remoting.RequestMode{},
		Online:     map[string]remoting.ConsumerConnections{},
		Timers:     map[string]int64{},
		messages:   map[string][][]byte{},
	}
	b.Change(func(s *State) {
		s.Properties["messageDelayLevel"] = record.DefaultDelayLevels
		s.Properties["timerWheelEnable"] = fmt.Sprint(b.isVersion5())
		if b.isVersion5() {
			s.Properties["timerMaxDelaySec"] = "259200"
		}
		for _, topic := range []string{name, Cluster, record.AutoCreateTopic, record.SelfTestTopic} {
			s.AddTopic(topic)
		}
	})
	b.running.Go(b.accept)
	return b
}

// Change reads or changes the broker's state, and then registers all topics under a new data version.
func (b *Broker) Change(change func(*State)) {
	b.locked(func() {
		change(&b.state)
		b.dataVersion++
	})
	b.Register()
}

// Register is what a broker does every 30 s.
func (b *Broker) Register() { b.locked(func() { b.register(b.state.Topics) }) }

func (b *Broker) register(topics map[string]remoting.TopicConfig) {
	r := remoting.BrokerRegistration{ClusterName: Cluster, BrokerName: b.name, Address: b.Address()}
	r.Topics = map[string]command.TopicConfig{}
	for name, t := range topics {
		r.Topics[name] = t.TopicConfig
	}
	for _, n := range b.nameServers {
		n.Take(r.Request(b.dataVersion, 1))
	}
}

func (b *Broker) respond(_ net.Conn, cmd *remoting.Command) *remoting.Command {
	s := &b.state
	isSigned := cmd.Get(signature.RequestField) == nil && signature.NewKey(s.Secret).Verify(cmd, new(signature.Variant))
	if s.Secret != "" && !isSigned {
		return withCode(remoting.ResponseNoPermission)
	}
	topic, group := cmd.GetString("topic"), cmd.GetString("consumerGroup")
	switch cmd.Code {
	case remoting.RequestSendMessage:
		tag, _ := record.Property(cmd.Get("properties"), record.PropertyTags)
		s.Store(topic, string(cmd.Body), record.PropertyTags, string(tag))
	case remoting.RequestUpdateAndCreateTopic:
		b.putTopic(cmd)
	case remoting.RequestUpdateAndCreateSubscriptionGroup:
		var g remoting.SubscriptionGroupConfig
		_ = g.Decode(cmd.Body) // A test notices the missing consumer group.
		s.Groups[g.GroupName] = g
	case remoting.RequestSetMessageRequestMode:
		var m remoting.RequestMode
		_ = json.Unmarshal(cmd.Body, &m) // A test notices the missing mode.
		s.Modes[m.Topic] = with(s.Modes[m.Topic], m.ConsumerGroup, m)
	case remoting.RequestUpdateConsumerOffset:
		if _, exists := s.Groups[group]; !exists && b.isVersion5() {
			return withCode(remoting.ResponseSubscriptionGroupNotExist)
		}
		key := topic + "@" + group
		s.Offsets[key] = with(s.Offsets[key], int32(number(cmd, "queueId")), number(cmd, "commitOffset"))
	default:
		return s.readTables(cmd)
	}
	return withCode(remoting.ResponseSuccess)
}

func with[K comparable, V any](m map[K]V, key K, value V) map[K]V {
	if m == nil {
		m = map[K]V{}
	}
	m[key] = value
	return m
}

// putTopic registers only the changed topic.
func (b *Broker) putTopic(cmd *remoting.Command) {
	name := cmd.GetString("topic")
	t := b.state.Topics[name]
	t.TopicConfig = command.TopicConfig{
		TopicName:       name,
		ReadQueueNums:   int32(number(cmd, "readQueueNums")),
		WriteQueueNums:  int32(number(cmd, "writeQueueNums")),
		Perm:            int32(number(cmd, "perm")),
		TopicFilterType: cmd.GetString("topicFilterType"),
	}
	b.state.Topics[name] = t
	b.dataVersion++
	b.register(map[string]remoting.TopicConfig{name: t})
}

func (s *State) readTables(cmd *remoting.Command) *remoting.Command {
	switch cmd.Code {
	case remoting.RequestGetBrokerConfig:
		var body []byte
		for name, value := range s.Properties {
			body = fmt.Appendf(body, "%s=%s\n", name, value)
		}
		return &remoting.Command{Body: body}
	case remoting.RequestGetAllTopicConfig:
		return withJSON(remoting.TopicConfigSerializeWrapper{TopicConfigTable: s.Topics})
	case remoting.RequestGetAllSubscriptionGroupConfig:
		return withJSON(remoting.SubscriptionGroupTable{SubscriptionGroupTable: s.Groups})
	case remoting.RequestGetAllMessageRequestMode:
		return withJSON(remoting.RequestModes{ByTopicAndGroup: s.Modes})
	case remoting.RequestGetAllConsumerOffset:
		return withJSON(remoting.ConsumerOffsets{OffsetTable: s.Offsets})
	case remoting.RequestGetAllDelayOffset:
		return &remoting.Command{Body: fmt.Appendf(nil, `{"offsetTable":{1:%d}}`, s.Delivered)}
	case remoting.RequestGetTimerMetrics:
		counts := map[string]any{}
		for topic, n := range s.Timers {
			counts[topic] = map[string]int64{"count": n}
		}
		return withJSON(map[string]any{"timingCount": counts})
	case remoting.RequestGetConsumerConnectionList:
		if members, online := s.Online[cmd.GetString("consumerGroup")]; online {
			return withJSON(members)
		}
		return withCode(remoting.ResponseConsumerNotOnline)
	case remoting.RequestGetConsumerRunningInfo:
		return &remoting.Command{Body: []byte(s.RunningInfo[cmd.GetString("clientId")])}
	}
	return s.readQueue(cmd)
}

func (s *State) readQueue(cmd *remoting.Command) *remoting.Command {
	topic := cmd.GetString("topic")
	messages := s.messages[topic]
	if number(cmd, "queueId") != 0 {
		messages = nil
	}
	resp := withCode(remoting.ResponseSuccess)
	switch cmd.Code {
	case remoting.RequestGetTopicStatsInfo:
		stats := remoting.TopicStatsTable{OffsetTable: make([]remoting.TopicStats, s.Topics[topic].WriteQueueNums)}
		for id := range stats.OffsetTable {
			stats.OffsetTable[id].Queue.QueueID = int32(id)
		}
		stats.OffsetTable[0].MaxOffset = int64(len(messages))
		resp.Body = stats.Encode()
	case remoting.RequestGetMaxOffset:
		resp.Set("offset", fmt.Sprint(len(messages)))
	case remoting.RequestGetMinOffset, remoting.RequestSearchOffsetByTimestamp:
		resp.Set("offset", "0")
	case remoting.RequestQueryConsumeQueue:
		return withJSON(unitsOf(messages, number(cmd, "index"), number(cmd, "count")))
	case remoting.RequestViewMessageByID:
		resp.Body = messages[number(cmd, "offset")]
	case remoting.RequestPullMessage:
		at := number(cmd, "queueOffset")
		resp.Body = messages[at]
		resp.Set("nextBeginOffset", fmt.Sprint(at+1))
	default:
		resp.Code = remoting.ResponseRequestCodeNotSupported
	}
	return resp
}

// unitsOf gives each message its queue offset as its physical offset.
func unitsOf(messages [][]byte, from, count int64) (found remoting.ConsumeQueueRange) {
	for at := from; at < min(from+count, int64(len(messages))); at++ {
		var m record.Message
		_, _ = record.Decode(messages[at], &m) // Store has encoded it.
		unit := remoting.ConsumeQueueUnit{PhysicalOffset: at, TagsCode: record.TagsCode(m.Properties)}
		found.QueueData = append(found.QueueData, unit)
	}
	return found
}
