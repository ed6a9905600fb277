package fakerocketmq

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

// NameServer is a name server with orderMessageEnable.
type NameServer struct {
	server
	brokers map[string]remoting.BrokerData
	shares  map[string]map[string]remoting.TopicConfig // by broker and topic
	live    map[string]liveAddress
	orders  map[string]string

	refusesLists bool
}

type liveAddress struct {
	conn        net.Conn
	dataVersion string
	term        int64
}

// NewNameServer starts a name server of a version, such as remoting.Version4_9_4.
func NewNameServer(l net.Listener, version int32) *NameServer {
	n := &NameServer{orders: map[string]string{}}
	n.server = server{version: version, listener: l, handle: n.respond, closed: n.forget}
	n.Restart()
	n.running.Go(n.accept)
	return n
}

// Restart closes all connections, and forgets all brokers.
func (n *NameServer) Restart() {
	n.SetDown(true)
	defer n.SetDown(false)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.brokers = map[string]remoting.BrokerData{}
	n.shares = map[string]map[string]remoting.TopicConfig{}
	n.live = map[string]liveAddress{}
}

// Take serves a request that has come on a connection that never closes.
func (n *NameServer) Take(cmd *remoting.Command) {
	n.locked(func() {
		if !n.down {
			n.respond(nil, cmd)
		}
	})
}

// DisableTopicList has the effect of enableTopicList=false.
func (n *NameServer) DisableTopicList() { n.locked(func() { n.refusesLists = true }) }

// SetZone has the effect of starting a registered broker with rocketmq.zone.
func (n *NameServer) SetZone(broker, zone string) {
	n.locked(func() {
		b := n.brokers[broker]
		b.ZoneName = zone
		n.brokers[broker] = b
	})
}

// Drop forgets the address of a broker that has stopped.
func (n *NameServer) Drop(b *Broker) {
	n.locked(func() { n.forgetAddresses(func(address string) bool { return address == b.Address() }) })
}

// Route describes a topic's shares with their permissions, and its list if it is ordered: "a=6 b=4 a:4".
func (n *NameServer) Route(topic string) (text string) {
	n.locked(func() { text = describe(n.route(topic)) })
	return text
}

// Addresses returns the addresses of a broker by their ids.
func (n *NameServer) Addresses(broker string) (addresses map[int64]string) {
	n.locked(func() { addresses = maps.Clone(n.brokers[broker].BrokerAddrs) })
	return addresses
}

func describe(route *remoting.TopicRouteData) string {
	var parts []string
	for _, q := range route.QueueDatas {
		parts = append(parts, fmt.Sprint(q.BrokerName, "=", q.Perm))
	}
	slices.Sort(parts)
	return strings.TrimSpace(strings.Join(append(parts, route.OrderTopicConf), " "))
}

func (n *NameServer) route(topic string) *remoting.TopicRouteData {
	var route remoting.TopicRouteData
	for name, topics := range n.shares {
		if t, has := topics[topic]; has {
			route.OrderTopicConf = n.orders[topic]
			route.BrokerDatas = append(route.BrokerDatas, n.brokers[name])
			route.QueueDatas = append(route.QueueDatas, remoting.QueueData{
				BrokerName:     name,
				Perm:           t.Perm,
				ReadQueueNums:  t.ReadQueueNums,
				WriteQueueNums: t.WriteQueueNums,
				TopicSysFlag:   t.TopicSysFlag,
			})
		}
	}
	return &route
}

func (n *NameServer) respond(conn net.Conn, cmd *remoting.Command) *remoting.Command {
	topic := cmd.GetString("topic")
	switch cmd.Code {
	case remoting.RequestRegisterBroker:
		return withCode(n.register(conn, cmd))
	case remoting.RequestGetBrokerClusterInfo:
		return withJSON(remoting.ClusterInfo{BrokerAddrTable: n.brokers})
	case remoting.RequestGetRouteInfoByTopic:
		if route := n.route(topic); len(route.QueueDatas) > 0 {
			return withJSON(route)
		}
		return withCode(remoting.ResponseTopicNotExist)
	case remoting.RequestGetTopicsByCluster:
		if n.refusesLists {
			return withCode(remoting.ResponseSystemError)
		}
		var list remoting.TopicList
		for name, b := range n.brokers {
			if b.Cluster == cmd.GetString("cluster") {
				list.TopicList = slices.AppendSeq(list.TopicList, maps.Keys(n.shares[name]))
			}
		}
		return withJSON(list)
	case remoting.RequestDeleteTopicInNameServer:
		cluster := cmd.GetString("clusterName")
		for name, b := range n.brokers {
			if cluster == "" || cluster == b.Cluster || n.version < remoting.Version4_9_4 {
				delete(n.shares[name], topic)
			}
		}
	case remoting.RequestPutKVConfig:
		n.orders[cmd.GetString("key")] = cmd.GetString("value")
	default:
		return withCode(remoting.ResponseRequestCodeNotSupported)
	}
	return withCode(remoting.ResponseSuccess)
}

func (n *NameServer) register(conn net.Conn, cmd *remoting.Command) (code int32) {
	var body remoting.RegisterBrokerBody
	if json.Unmarshal(cmd.Body, &body) != nil || number(cmd, "bodyCrc32") != int64(record.BodyCRC(cmd.Body)) {
		return remoting.ResponseSystemError
	}
	name, address, id := cmd.GetString("brokerName"), cmd.GetString("brokerAddr"), number(cmd, "brokerId")
	if n.shares[name] == nil {
		n.shares[name] = map[string]remoting.TopicConfig{}
		cluster := cmd.GetString("clusterName")
		n.brokers[name] = remoting.BrokerData{BrokerName: name, Cluster: cluster, BrokerAddrs: map[int64]string{}}
	}
	addresses, v := n.brokers[name].BrokerAddrs, body.Topics.DataVersion
	maps.DeleteFunc(addresses, func(other int64, a string) bool { return a == address && other != id })
	now, former := liveAddress{conn, fmt.Sprint(v.Counter, v.Timestamp), *v.StateVersion}, addresses[id]
	switch {
	case n.isVersion5() && former != "" && former != address && n.live[former].term > now.term:
		return remoting.ResponseSuccess
	case n.isVersion5() && former == "" && len(body.Topics.TopicConfigTable) == 1:
		return remoting.ResponseSystemError
	case id == 0 && (former == "" || n.live[address].dataVersion != now.dataVersion):
		maps.Copy(n.shares[name], body.Topics.TopicConfigTable)
	}
	addresses[id] = address
	n.live[address] = now
	return remoting.ResponseSuccess
}

func (n *NameServer) forget(conn net.Conn) {
	n.forgetAddresses(func(address string) bool { return n.live[address].conn == conn })
}

func (n *NameServer) forgetAddresses(isGone func(address string) bool) {
	for name, b := range n.brokers {
		maps.DeleteFunc(b.BrokerAddrs, func(_ int64, address string) bool { return isGone(address) })
		if len(b.BrokerAddrs) == 0 {
			delete(n.brokers, name)
			delete(n.shares, name)
		}
	}
}
