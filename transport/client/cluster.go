package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/commitlog/record"
	"raftmq/transport/remoting"
)

const (
	// askTimeout bounds one try at one name server, so that an address that drops packets
	// doesn't use up the caller's time.
	askTimeout = time.Second
	// doubtAfter is how long InvokeRepeated waits for an answer before it asks who leads.
	doubtAfter = 2 * time.Second
	// repeatTimeout bounds one try at a leader that routes keep naming, or at the only name server.
	repeatTimeout = 8 * time.Second
	firstPause    = 10 * time.Millisecond
	longestPause  = 200 * time.Millisecond
)

// ErrNoLeader is returned when no broker of a topic's route has an address under id 0.
var ErrNoLeader = errors.New("client: no leader is known")

// ResponseError is an answer with a code other than 0 where the caller wanted the content.
type ResponseError struct {
	Request int32 // code of the request
	Code    int32
	Remark  string
	Cause   string // see CauseOf
}

// Error is for people: it is the first line of the remark. Only without a remark does it put the code into words.
func (e *ResponseError) Error() string {
	line, _, _ := strings.Cut(strings.TrimSpace(e.Remark), "\n")
	if line != "" {
		return strings.TrimSpace(line)
	}
	return "the broker responds: " + strings.ToLower(strings.ReplaceAll(remoting.ResponseCodeName(e.Code), "_", " "))
}

// Cluster finds topics and leaders through name servers and caches one connection per
// address. Safe for concurrent use.
type Cluster struct {
	// OnPartialRoute, unless it is nil, is called for each route that lacks a topic's queues on some brokers of
	// RocketMQ. Set it before the first request.
	OnPartialRoute func(topic, brokers string)

	nameServers []string
	several     atomic.Bool
	viaGateway  atomic.Bool
	isGuest     atomic.Bool
	id          atomic.Pointer[string] // of the cluster, once a route has named it

	mu      sync.Mutex // guards what follows
	asked   int        // the name server to ask first
	leaders map[group]string
	conns   map[string]*dialled
	closed  bool
}

// group is the broker group that a request goes to; brokerName "" is any group of the topic.
type group struct{ topic, brokerName string }

// dialled is a connection that is being made (until ready is closed), or was.
type dialled struct {
	ready  chan struct{}
	client *Client
	err    error
}

// NewCluster returns a cluster without contacting it. An element of nameServers may be
// several addresses joined by ';'. In RaftMQ any node's client address is one.
func NewCluster(nameServers []string) *Cluster {
	c := &Cluster{leaders: make(map[group]string), conns: make(map[string]*dialled)}
	for _, joined := range nameServers {
		for addr := range strings.SplitSeq(joined, ";") {
			if addr = strings.TrimSpace(addr); addr != "" && !slices.Contains(c.nameServers, addr) {
				c.nameServers = append(c.nameServers, addr)
			}
		}
	}
	return c
}

// NameServers lists the addresses that are asked for routes.
func (c *Cluster) NameServers() []string { return slices.Clone(c.nameServers) }

// Close closes all connections; requests in flight fail.
func (c *Cluster) Close() error {
	c.mu.Lock()
	c.closed = true
	conns := c.conns
	c.conns = nil
	c.mu.Unlock()
	for _, d := range conns {
		<-d.ready // bounded by the dial timeout
		if d.client != nil {
			_ = d.client.Close()
		}
	}
	return nil
}

// Client returns the cached connection to addr, or makes one. It belongs to the cluster: do not
// close it unless it is to be replaced.
func (c *Cluster) Client(ctx context.Context, addr string) (*Client, error) {
	awaitName(ctx, addr)
	for {
		c.mu.Lock()
		if c.closed {
			c.mu.Unlock()
			return nil, ErrConnClosed
		}
		d := c.conns[addr]
		if d == nil {
			d = &dialled{ready: make(chan struct{})}
			c.conns[addr] = d
			c.mu.Unlock()
			return c.dial(ctx, addr, d)
		}
		c.mu.Unlock()
		select {
		case <-d.ready:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
		if d.err == nil && d.client.Err() == nil {
			return d.client, nil
		}
		c.drop(addr, d)
	}
}

func (c *Cluster) dial(ctx context.Context, addr string, d *dialled) (*Client, error) {
	d.client, d.err = c.dialMember(ctx, addr)
	if d.err != nil {
		c.drop(addr, d)
	}
	close(d.ready)
	return d.client, d.err
}

// drop forgets a connection that failed, unless another has taken its place.
func (c *Cluster) drop(addr string, d *dialled) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conns[addr] == d {
		delete(c.conns, addr)
	}
}

// Route asks one name server after the other for a topic's route. An answer such as 17 (topic does
// not exist) is returned as a ResponseError when no other name server has the topic.
func (c *Cluster) Route(ctx context.Context, topic string) (*remoting.TopicRouteData, error) {
	return c.route(ctx, topic, remoting.Field{Key: remoting.OwnToolField, Value: []byte("true")})
}

// StockRoute is Route as applications get it: with standby names, and maybe without broker groups that are down.
func (c *Cluster) StockRoute(ctx context.Context, topic string) (*remoting.TopicRouteData, error) {
	return c.route(ctx, topic, remoting.Field{Key: remoting.PreviewField, Value: []byte("true")})
}

// ServingShares returns those shares of a topic's route that applications are told of. If that is not known, it returns
// all shares.
func (c *Cluster) ServingShares(ctx context.Context, topic string, all []remoting.QueueData) []remoting.QueueData {
	if len(all) < 2 {
		return all
	}
	stock, err := c.StockRoute(ctx, topic)
	if err != nil {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), func(q remoting.QueueData) bool {
		_, serves := stock.Leader(q.BrokerName)
		return !serves
	})
}

// StandbyName returns the standby name that producers get for a topic, nil if they get none.
func (c *Cluster) StandbyName(ctx context.Context, topic string) (*remoting.BrokerData, error) {
	own, err := c.Route(ctx, topic)
	if err != nil {
		return nil, err
	}
	stock, err := c.StockRoute(ctx, topic)
	if err != nil {
		return nil, err
	}
	for _, b := range stock.BrokerDatas {
		if !slices.ContainsFunc(own.BrokerDatas,
			func(o remoting.BrokerData) bool { return o.BrokerName == b.BrokerName }) {
			return &b, nil
		}
	}
	return nil, nil
}

func (c *Cluster) route(ctx context.Context, topic string, fields ...remoting.Field) (*remoting.TopicRouteData, error) {
	cmd := &remoting.Command{Code: remoting.RequestGetRouteInfoByTopic, Ext: fields}
	cmd.Set("topic", topic)
	cmd.Set("acceptStandardJsonOnly", "true")
	resp, err := c.InvokeAny(ctx, cmd)
	if err != nil {
		return nil, err
	}
	if id := resp.GetString(remoting.ClusterIDField); id != "" {
		c.id.Store(&id)
	}
	if resp.Get(remoting.GatewayField) != nil {
		c.viaGateway.Store(true)
	}
	if brokers := resp.GetString(remoting.AlsoOnField); brokers != "" && c.OnPartialRoute != nil {
		c.OnPartialRoute(topic, brokers)
	}
	var data remoting.TopicRouteData
	if err := data.Decode(resp.Body); err != nil {
		return nil, fmt.Errorf("client: route of topic %q: %w", topic, err)
	}
	if topic == record.SelfTestTopic {
		c.several.Store(len(data.BrokerDatas) > 1)
		c.isGuest.Store(resp.Get(remoting.GuestField) != nil)
	}
	return &data, nil
}

// ReportPartialRoute calls OnPartialRoute for a caller that uses BrokerNames instead of a topic's route. It makes a
// request only if the cluster registers with RocketMQ's name servers.
func (c *Cluster) ReportPartialRoute(ctx context.Context, topic string) {
	if c.OnPartialRoute != nil && c.isGuest.Load() {
		_, _ = c.Route(ctx, topic) // The caller's own requests show a missing topic or an outage.
	}
}

// Several reports whether the cluster had more than one broker group at the last call of BrokerNames or InvokeBroker.
func (c *Cluster) Several() bool { return c.several.Load() }

// InvokeAny sends cmd to one name server after the other until one answers with code 0. For
// requests that any node answers and that may be repeated.
func (c *Cluster) InvokeAny(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	c.mu.Lock()
	first := c.asked
	c.mu.Unlock()
	err := fmt.Errorf("client: no name servers")
	for i := range c.nameServers {
		n := (first + i) % len(c.nameServers)
		var resp *remoting.Command
		resp, askErr := c.ask(ctx, c.nameServers[n], cmd)
		if askErr == nil {
			c.mu.Lock()
			c.asked = n
			c.mu.Unlock()
			return resp, nil
		}
		// An answer is more useful than the error of a name server that is down.
		if response := (*ResponseError)(nil); !errors.As(err, &response) {
			err = askErr
		}
		if ctx.Err() != nil {
			break
		}
	}
	return nil, err
}

func (c *Cluster) ask(ctx context.Context, addr string, cmd *remoting.Command) (*remoting.Command, error) {
	timeout := askTimeout
	if len(c.nameServers) == 1 { // There is no other one to ask.
		timeout = repeatTimeout
	}
	ctx, cancel := WithPatience(ctx, timeout)
	defer cancel()
	client, err := c.Client(ctx, addr)
	if err != nil {
		return nil, err
	}
	resp, err := client.Invoke(ctx, cmd)
	if err == nil && resp.Code != remoting.ResponseSuccess {
		err = ErrorOf(cmd.Code, resp)
	}
	return resp, err
}

// InvokeLeader sends cmd to the leader of its topic and broker group, read from the ext fields (the
// route of TBW102 is used where the request has no topic or the topic does not exist). As long as
// ctx lasts it resolves the leader anew and repeats when nothing was done: no leader known, no
// connection, answer 14. When ctx ends, the last answer 14 is returned if there was one. A request
// whose outcome is unknown, because the connection was lost or ctx ended meanwhile, is not
// repeated: the error wraps ErrConnClosed or ctx's, and the next call resolves anew.
func (c *Cluster) InvokeLeader(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	return c.invokeLeader(ctx, ctx, groupOf(cmd), cmd, false)
}

// InvokeRepeated is InvokeLeader for requests that may be done twice: it also
// repeats when a connection was lost, or when an answer is late and routes no longer name that leader.
func (c *Cluster) InvokeRepeated(ctx context.Context, cmd *remoting.Command) (*remoting.Command, error) {
	return c.invokeLeader(ctx, ctx, groupOf(cmd), cmd, true)
}

// InvokeRepeatedFor is InvokeRepeated that stops trying after some time. It still waits for a request that it has sent.
func (c *Cluster) InvokeRepeatedFor(
	ctx context.Context, d time.Duration, cmd *remoting.Command,
) (*remoting.Command, error) {
	trying, cancel := WithPatience(ctx, d)
	defer cancel()
	return c.invokeLeader(trying, ctx, groupOf(cmd), cmd, true)
}

// BrokerNames are the names of the cluster's broker groups. It asks until a name server knows them, or ctx ends.
func (c *Cluster) BrokerNames(ctx context.Context) (names []string, err error) {
	for {
		route, err := c.Route(ctx, record.SelfTestTopic)
		if err == nil && len(route.BrokerDatas) > 0 {
			for _, b := range route.BrokerDatas {
				names = append(names, b.BrokerName)
			}
			return names, nil
		}
		var refused *ResponseError
		if errors.As(err, &refused) && refused.Code == remoting.ResponseNoPermission {
			return nil, err
		}
		c.rotate()
		select {
		case <-ctx.Done():
			return nil, cmp.Or(err, ErrNoLeader)
		case <-time.After(longestPause):
		}
	}
}

// InvokeBroker is InvokeRepeated for the leader of a broker group, whatever topic cmd names.
func (c *Cluster) InvokeBroker(ctx context.Context, name string, cmd *remoting.Command) (*remoting.Command, error) {
	return c.invokeLeader(ctx, ctx, group{record.SelfTestTopic, name}, cmd, true)
}

// invokeLeader tries as long as ctx lasts, and waits for an answer as long as waiting does.
func (c *Cluster) invokeLeader(
	ctx, waiting context.Context, to group, cmd *remoting.Command, repeat bool,
) (*remoting.Command, error) {
	var refused *remoting.Command
	var cause error // of the last try that ctx did not end
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		resp, sent, err := c.tryLeader(ctx, waiting, to, cmd, repeat)
		switch {
		case err == nil && resp.Code != remoting.ResponseServiceNotAvailable:
			return resp, nil
		case err == nil && !repeat && remoting.UnavailableOf(resp.Remark) == remoting.OutcomeUnknown:
			return resp, nil
		case err == nil:
			refused = resp
		case sent && !repeat, errors.Is(err, ErrOtherCluster):
			return nil, err
		}
		if cause == nil || err != nil && ctx.Err() == nil {
			cause = err
		}
		select {
		case <-ctx.Done():
			if refused != nil {
				return refused, nil
			}
			return nil, fmt.Errorf("client: request %d: %w, after: %w", cmd.Code, ctx.Err(), cause)
		case <-time.After(pause):
		}
	}
}

// tryLeader tries once. sent reports whether the leader may have seen the request.
func (c *Cluster) tryLeader(
	ctx, waiting context.Context, to group, cmd *remoting.Command, repeat bool,
) (resp *remoting.Command, sent bool, err error) {
	addr, err := c.leader(ctx, to)
	if err != nil {
		return nil, false, err
	}
	client, release, err := c.borrow(ctx, addr)
	if err != nil {
		c.forget(to, addr)
		return nil, false, err
	}
	defer release()
	if repeat {
		var cancel context.CancelFunc
		waiting, cancel = WithPatience(waiting, repeatTimeout+remoting.TransferTime(len(cmd.Body)))
		defer cancel()
		defer time.AfterFunc(doubtAfter, func() { c.awaitOtherLeader(waiting, to, addr); cancel() }).Stop()
	}
	if c.viaGateway.Load() {
		cmd = new(*cmd)
		cmd.Flag |= remoting.FlagWantsProgress
	}
	resp, err = client.Invoke(waiting, cmd)
	if repeat && errors.Is(err, context.Canceled) && !errors.Is(ctx.Err(), context.Canceled) {
		err = fmt.Errorf("client: request %d to %s: %w: %w", cmd.Code, addr, ErrNoAnswer, context.DeadlineExceeded)
	}
	if err != nil || resp.Code == remoting.ResponseServiceNotAvailable {
		c.forget(to, addr)
	}
	return resp, true, err
}

// leader returns the cached leader of a group, or asks for it.
func (c *Cluster) leader(ctx context.Context, to group) (string, error) {
	c.mu.Lock()
	addr := c.leaders[to]
	c.mu.Unlock()
	if addr != "" {
		return addr, nil
	}
	addr, err := c.askLeader(ctx, to)
	if err != nil {
		return "", err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaders[to] = addr
	return addr, nil
}

// awaitOtherLeader returns when a route no longer names a leader, or ctx ends. A leader that is only slow would do a
// repeated request twice.
func (c *Cluster) awaitOtherLeader(ctx context.Context, to group, addr string) {
	for {
		c.rotate() // A leader that is cut off may name itself.
		if now, err := c.askLeader(ctx, to); err == nil && now != addr || errors.Is(err, ErrNoLeader) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(longestPause):
		}
	}
}

func (c *Cluster) askLeader(ctx context.Context, to group) (string, error) {
	route, err := c.Route(ctx, to.topic)
	if response := (*ResponseError)(nil); errors.As(err, &response) && response.Code == remoting.ResponseTopicNotExist {
		route, err = c.Route(ctx, record.AutoCreateTopic)
	}
	if err != nil {
		return "", err
	}
	addr, ok := route.Leader(to.brokerName)
	if !ok {
		c.rotate()
		return "", fmt.Errorf("%w: topic %q, broker %q", ErrNoLeader, to.topic, to.brokerName)
	}
	return addr, nil
}

// forget makes the next call ask for the leader again, and another name server than last time.
func (c *Cluster) forget(to group, addr string) {
	c.mu.Lock()
	if c.leaders[to] == addr {
		delete(c.leaders, to)
	}
	c.mu.Unlock()
	c.rotate()
}

// rotate selects another name server for the next request: this one may not have the topic yet.
func (c *Cluster) rotate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.nameServers) > 0 {
		c.asked = (c.asked + 1) % len(c.nameServers)
	}
}

// groupOf reads a request's topic and broker name. The v2 send headers use one-letter keys.
func groupOf(cmd *remoting.Command) group {
	topic, brokerName := "topic", "brokerName"
	switch cmd.Code {
	case remoting.RequestSendMessageV2, remoting.RequestSendBatchMessage, remoting.RequestSendReplyMessageV2:
		topic, brokerName = "b", "n"
	}
	to := group{cmd.GetString(topic), cmd.GetString(brokerName)}
	if to.topic == "" {
		to.topic = record.AutoCreateTopic
	}
	if to.brokerName == "" {
		to.brokerName = cmd.GetString("bname")
	}
	return to
}
