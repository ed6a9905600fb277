package guest

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

const (
	requestTimeout = 5 * time.Second
	// silenceLimit is how long a connection without responses is kept. Closing it takes the node out of the routes, so
	// one slow response is no reason for that.
	silenceLimit = 30 * time.Second
	// leftoverTime is longer than the longest period of a broker's registrations, which is a minute.
	leftoverTime = 90 * time.Second
)

// entry is what a name server is to have about one address.
type entry struct {
	remoting.BrokerRegistration
	// untouched are topics that are neither registered nor removed.
	untouched []string
	// recent has the topics that an earlier entry may have had.
	recent recentTopics
}

// keeps reports whether a topic may stay in the name server.
func (e entry) keeps(topic string) bool {
	_, registered := e.Topics[topic]
	return registered || slices.Contains(e.untouched, topic)
}

// registration is a connection to a name server, which keeps one entry for as long as the connection is open.
type registration struct {
	nameServer       string
	conn             *client.Client
	connected, heard time.Time
	version          int32 // of the name server

	sent        entry
	first, last time.Time // of the registrations on this connection
	count       int64
	// foreignSince is when the topics of a broker of the host were first seen under the registered name.
	foreignSince time.Time
}

func (r *registration) connect(ctx context.Context) error {
	if r.conn != nil && r.conn.Err() == nil && time.Since(r.heard) < silenceLimit {
		return nil
	}
	r.close()
	conn, err := client.Dial(ctx, r.nameServer)
	if err != nil {
		return err
	}
	*r = registration{nameServer: r.nameServer, conn: conn, connected: time.Now(), heard: time.Now()}
	return nil
}

func (r *registration) close() {
	if r.conn != nil {
		_ = r.conn.Close() // It cannot fail.
		r.conn.Wait()
		r.conn = nil
	}
}

// ask sends a request on the open connection. Calls of it may overlap.
func (r *registration) ask(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	ctx, cancel := client.WithPatience(ctx, requestTimeout)
	defer cancel()
	resp, err := r.conn.Invoke(ctx, cmd)
	if err == nil && resp.Code != remoting.ResponseSuccess {
		err = &client.ResponseError{Request: cmd.Code, Code: resp.Code, Remark: resp.Remark}
	}
	return resp, err
}

// brokers connects if necessary, and returns the name server's brokers.
func (r *registration) brokers(ctx context.Context) (brokerTable, error) {
	if err := r.connect(ctx); err != nil {
		return nil, err
	}
	resp, err := r.ask(ctx, remoting.NewRequest(remoting.RequestGetBrokerClusterInfo, nil))
	if err != nil {
		return nil, err
	}
	r.heard = time.Now()
	var info remoting.ClusterInfo
	err = info.Decode(resp.Body)
	return info.BrokerAddrTable, err
}

// route returns an empty route for an unknown topic.
func (r *registration) route(ctx context.Context, topic string) (data remoting.TopicRouteData, err error) {
	resp, err := r.ask(ctx, remoting.NewRequest(remoting.RequestGetRouteInfoByTopic, nil, "topic", topic))
	if resp != nil && resp.Code == remoting.ResponseTopicNotExist {
		return data, nil
	}
	if err == nil {
		err = data.Decode(resp.Body)
	}
	return data, err
}

// update registers an entry, unless the name server has got it lately and still lists it.
func (r *registration) update(ctx context.Context, e entry, brokers brokerTable) error {
	isListed := brokers[e.BrokerName].BrokerAddrs[e.BrokerID] == e.Address
	if e.BrokerID != 0 || !isListed { // Another master may have registered since the foreign topics were seen.
		r.foreignSince = time.Time{}
	}
	isSent := e.Term == r.sent.Term && maps.Equal(e.Topics, r.sent.Topics)
	if isListed && isSent && time.Since(r.last) < refreshEvery {
		return nil
	}
	if err := r.register(ctx, e.BrokerRegistration); err != nil {
		return err
	}
	r.sent = e
	if e.BrokerID != 0 {
		return nil
	}
	return r.removeFormerTopics(ctx, e, brokers)
}

// register uses a new data version each time, because a name server ignores the topics of a version that it has seen.
func (r *registration) register(ctx context.Context, b remoting.BrokerRegistration) error {
	r.count++
	resp, err := r.ask(ctx, b.Request(r.count, time.Now().UnixMilli()))
	if err != nil {
		return err
	}
	r.version = resp.Version
	r.last = time.Now()
	r.heard = r.last
	if r.first.IsZero() {
		r.first = r.last
	}
	return nil
}

// removeFormerTopics takes this broker out of the routes of the topics that it no longer has. A name server keeps a
// topic that a registration only omits.
func (r *registration) removeFormerTopics(ctx context.Context, e entry, brokers brokerTable) error {
	if checkClusterName(brokers, e.ClusterName, e.BrokerName) != nil {
		return nil // Both requests below would cover the other broker too. The status names the problem.
	}
	listed, err := r.listedTopics(ctx, e)
	if err != nil {
		return err
	}
	if r.mayBelongToRival(listed) {
		return nil
	}
	former := slices.DeleteFunc(listed, e.keeps)
	if len(former) > 0 && r.version < remoting.VersionMinDeleteInCluster {
		e.Topics = maps.Clone(e.Topics)
		for _, topic := range former {
			e.Topics[topic] = command.TopicConfig{TopicName: topic} // It has no queues and no permission.
		}
		return r.register(ctx, e.BrokerRegistration)
	}
	for _, topic := range former {
		if _, err := r.ask(ctx, removalRequest(topic, e.ClusterName)); err != nil {
			return err
		}
	}
	return nil
}

// mayBelongToRival reports whether some of the topics under the registered name may belong to a running broker of the
// host. This node may just have replaced that broker's address. A running broker registers again within leftoverTime,
// which ends this registration. After that time, the topics are left over from a broker that is gone.
func (r *registration) mayBelongToRival(topics []string) bool {
	if !slices.Contains(topics, record.SelfTestTopic) {
		r.foreignSince = time.Time{}
		return false
	}
	if r.foreignSince.IsZero() {
		r.foreignSince = time.Now()
	}
	return time.Since(r.foreignSince) < leftoverTime
}

// removalRequest takes all brokers of a cluster out of a topic's route.
func removalRequest(topic, cluster string) *remoting.Command {
	return remoting.NewRequest(remoting.RequestDeleteTopicInNameServer, nil, "topic", topic, "clusterName", cluster)
}
