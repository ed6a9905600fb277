// Package rocketmq administers the running RocketMQ with which a cluster has registered. It gives each of its brokers
// the operations that a move needs of a broker group: api.GetShare, api.ChangeShare and api.GetHoldings.
//
// It only adds topics, consumer groups and offsets, and changes permissions, modes and the lists of ordered topics. It
// has no request that deletes anything (Delete-Nothing).
package rocketmq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/signature"
	"raftmq/transport/tlsconn"
)

const requestTimeout = 15 * time.Second

// Access says how RocketMQ's servers are reached.
type Access struct {
	// Credentials sign the requests to brokers. Name servers have no access control.
	Credentials client.Credentials
	TLS         *tlsconn.Dialer
	// SkipSilent goes on without the name servers that do not respond at first.
	SkipSilent bool
}

// Host is an installation of RocketMQ. Discover and Broker.Refresh must not overlap with other calls.
type Host struct {
	access      Access
	nameServers []string
	guests      []string
	conns       *client.Cluster
	brokers     map[string]*Broker
}

// New returns a Host without contacting it. guests are the broker names that are not RocketMQ's.
func New(nameServers, guests []string, access Access) *Host {
	return &Host{
		access:      access,
		nameServers: nameServers,
		guests:      guests,
		conns:       client.NewCluster(nil),
		brokers:     map[string]*Broker{},
	}
}

// Close closes all connections.
func (h *Host) Close() error { return h.conns.Close() }

// NameServers returns the addresses of the name servers that are used.
func (h *Host) NameServers() []string { return h.nameServers }

// UsesTLS reports whether the connections to RocketMQ have TLS.
func (h *Host) UsesTLS() bool { return h.access.TLS != nil }

// ask returns a response with another code than 0 both as it is and as a client.ResponseError.
func (h *Host) ask(ctx context.Context, address string, cmd *remoting.Command) (*remoting.Command, error) {
	// The caller's options have RaftMQ's user and certificates, which RocketMQ must not get.
	ctx = client.With(ctx, client.Options{TLS: h.access.TLS, Dial: client.OptionsOf(ctx).Dial})
	ctx, cancel := client.WithPatience(ctx, requestTimeout)
	defer cancel()
	conn, err := h.conns.Client(ctx, address)
	if err != nil {
		return nil, err
	}
	resp, err := conn.Invoke(ctx, cmd)
	if err == nil && resp.Code != remoting.ResponseSuccess {
		err = &client.ResponseError{Request: cmd.Code, Code: resp.Code, Remark: resp.Remark}
	}
	return resp, err
}

func (h *Host) askNameServer(ctx context.Context, address string, cmd *remoting.Command, into any) error {
	resp, err := h.ask(ctx, address, cmd)
	if err == nil {
		err = decode(resp.Body, into)
	}
	if errors.Is(err, client.ErrConnClosed) && h.access.TLS == nil {
		err = fmt.Errorf("%w; if it requires TLS, give --host-tls-ca", err)
	}
	if err != nil {
		return fmt.Errorf("RocketMQ's name server %s: %w", address, err)
	}
	return nil
}

// ask sends a request to the broker's master.
func (b *Broker) ask(ctx context.Context, code int32, body []byte, fields ...string) (*remoting.Command, error) {
	if b.master == "" {
		return nil, fmt.Errorf("RocketMQ's name servers list no master of broker %s", b.Name)
	}
	cmd := remoting.NewRequest(code, body, fields...)
	user := b.host.access.Credentials
	if user.AccessKey != "" {
		signature.SignForRocketMQ(cmd, user.AccessKey, user.SecretKey)
	}
	resp, err := b.host.ask(ctx, b.master, cmd)
	if err == nil {
		return resp, nil
	}
	// RocketMQ 4 has no code of its own for a refusal by its access control.
	if responded(err, remoting.ResponseNoPermission, remoting.ResponseSystemError) {
		err = fmt.Errorf("%w; if the broker has access control, --host-credentials must name an administrator", err)
	}
	return resp, fmt.Errorf("RocketMQ's broker %s: %s: %w", b.Name, remoting.RequestCodeName(code), err)
}

func (b *Broker) read(ctx context.Context, code int32, into any, fields ...string) error {
	resp, err := b.ask(ctx, code, nil, fields...)
	if err != nil {
		return err
	}
	return decode(resp.Body, into)
}

// decode prefers a body's own decoder, which knows RocketMQ's dialect of JSON.
func decode(body []byte, into any) error {
	switch into := into.(type) {
	case nil:
		return nil
	case interface{ Decode([]byte) error }:
		return into.Decode(body)
	}
	return json.Unmarshal(body, into)
}

// responded reports whether err is a response with one of the codes.
func responded(err error, codes ...int32) bool {
	response, ok := errors.AsType[*client.ResponseError](err)
	return ok && slices.Contains(codes, response.Code)
}

// Discover finds the brokers and their present masters. A broker that has vanished stays known, without a master.
func (h *Host) Discover(ctx context.Context) error {
	masters := map[string]string{}
	for _, address := range slices.Clone(h.nameServers) {
		var info remoting.ClusterInfo
		err := h.askNameServer(ctx, address, remoting.NewRequest(remoting.RequestGetBrokerClusterInfo, nil), &info)
		if err != nil && h.access.SkipSilent && len(h.nameServers) > 1 {
			h.nameServers = slices.DeleteFunc(h.nameServers, func(other string) bool { return other == address })
			continue
		}
		if err != nil {
			return err
		}
		for name, b := range info.BrokerAddrTable {
			if h.brokers[name] == nil && !slices.Contains(h.guests, name) {
				h.brokers[name] = newBroker(h, name, b.Cluster)
			}
			masters[name] = cmp.Or(masters[name], b.BrokerAddrs[0])
		}
	}
	for name, b := range h.brokers {
		b.setMaster(masters[name])
	}
	return nil
}

// BrokerNames returns the sorted names of RocketMQ's brokers.
func (h *Host) BrokerNames() []string { return slices.Sorted(maps.Keys(h.brokers)) }

// Broker returns one of RocketMQ's brokers, or nil.
func (h *Host) Broker(name string) *Broker { return h.brokers[name] }

// Route is what one name server says about a topic. It has no shares if the name server lacks the topic.
type Route struct {
	remoting.TopicRouteData
	NameServer string
}

// Perm returns the permissions to read and to write that the route gives a broker's share, and false if it lacks the
// share or its master.
func (r *Route) Perm(broker string) (int32, bool) {
	for _, q := range r.QueueDatas {
		if q.BrokerName == broker {
			_, hasMaster := r.Leader(broker)
			return q.Perm & readWrite, hasMaster
		}
	}
	return 0, false
}

// Routes returns a topic's route at each name server.
func (h *Host) Routes(ctx context.Context, topic string) ([]Route, error) {
	routes := make([]Route, len(h.nameServers))
	for i, address := range h.nameServers {
		routes[i].NameServer = address
		query := remoting.NewRequest(remoting.RequestGetRouteInfoByTopic, nil, "topic", topic)
		err := h.askNameServer(ctx, address, query, &routes[i].TopicRouteData)
		if err != nil && !responded(err, remoting.ResponseTopicNotExist) {
			return nil, err
		}
	}
	return routes, nil
}

// PutOrder stores the list of an ordered topic at every name server, since they do not tell each other.
func (h *Host) PutOrder(ctx context.Context, namespace, topic, list string) error {
	put := remoting.NewRequest(remoting.RequestPutKVConfig, nil, "namespace", namespace, "key", topic, "value", list)
	for _, address := range h.nameServers {
		if err := h.askNameServer(ctx, address, put, nil); err != nil {
			return err
		}
	}
	return nil
}
