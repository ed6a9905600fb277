package broker

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/fsm/messaging"
	"raftmq/fsm/raftnode"
	"raftmq/membership/clients"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/failover"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// A gateway repeats the sends that had no response when its connection ended. That is safe because the first tries
// have their final outcome by then (First-Try-Is-Final): a connection stores sends only in the term in which it began,
// and the next connection of the same session begins only when the sends of the former connection have ended.

const (
	// gatewaysReturn is how long after an election gateways may take to register their clients with the new leader.
	gatewaysReturn = 500 * time.Millisecond
	// readyPoll is the longest time between two looks at whether an elected leader takes writes.
	readyPoll = 10 * time.Millisecond
)

// gatewayConn is the state of a gateway's connection.
type gatewayConn struct {
	conn    *transport.Conn
	session string
	// term is the term in which the connection may store sends. It is 0 before the welcome, and again after a send
	// that the gateway is going to repeat, because later sends would overtake that send.
	term atomic.Uint64
	// work counts the first request and the sends that have no outcome yet.
	work sync.WaitGroup
	// ended is closed when this connection and all former connections of its session can store nothing more.
	ended chan struct{}
	// former is the channel ended of the session's previous connection, or nil.
	former     <-chan struct{}
	unanswered messaging.Unanswered
}

// gatewayOf returns nil unless a connection is a gateway's.
func gatewayOf(c *transport.Conn) *gatewayConn {
	if relayed := c.Relayed(); relayed != nil {
		return relayed.State.(*gatewayConn)
	}
	return nil
}

// gatewayHello serves RequestGatewayHello on the connection's reader.
func (b *Broker) gatewayHello(r transport.Responder, cmd *remoting.Command) {
	var hello remoting.GatewayHello
	if err := hello.Decode(cmd.Body); err != nil {
		answer.BadRequest(r, err)
		return
	}
	if r.Conn.Relayed() != nil {
		r.ReplyError(remoting.ResponseSystemError, "this connection belongs to a gateway already")
		return
	}
	if hello.ClusterID != b.cfg.ClusterID() || hello.BrokerGroup != b.svc.BrokerName {
		r.ReplyError(remoting.ResponseSystemError, "this node belongs to another cluster or broker group")
		return
	}
	g := &gatewayConn{conn: r.Conn, session: hello.Session, ended: make(chan struct{})}
	port := cmp.Or(hello.ClientPort, r.Conn.RemoteAddr().Port())
	relayed := &transport.Relayed{Gateway: hello.Address, ClientPort: port, State: g}
	welcome := func(term uint64) {
		g.unanswered = b.svc.UnansweredFrom(hello.UnansweredFrom)
		g.term.Store(term)
		answer.JSON(r, remoting.GatewayWelcome{Term: term, ClientPort: port, LogEnd: new(g.unanswered.End())})
	}
	if cmd.Flag&remoting.FlagPipelined != 0 {
		if !b.beginSession(g, hello.Term) {
			b.leader.Refuse(r)
			return
		}
		r.Conn.SetRelayed(relayed)
		welcome(hello.Term)
		return
	}
	r.Conn.SetRelayed(relayed)
	b.continuedSessions.Add(keyOf(g.session), struct{}{})
	if found, ok := b.gatewaySessions.Swap(g.session, g); ok {
		former := found.(*gatewayConn)
		former.conn.Abort()
		g.former = former.ended
	}
	g.work.Add(1)
	started := b.leader.Spawn(func() {
		defer g.work.Done()
		term, ok := b.awaitTurn(g)
		if !ok {
			b.leader.Refuse(r)
			return
		}
		welcome(term)
	})
	if !started {
		g.work.Done()
		b.leader.Refuse(r)
	}
}

// beginSession accepts the first connection of a session, which has no earlier sends to wait for. It returns false if
// the connection comes so late that the gateway may have repeated its sends, here or at another leader.
func (b *Broker) beginSession(g *gatewayConn, term uint64) bool {
	s := b.leader.State()
	if !s.Ready || s.Term != term || b.continuedSessions.Contains(keyOf(g.session)) {
		return false
	}
	_, known := b.gatewaySessions.LoadOrStore(g.session, g)
	return !known
}

// awaitTurn waits until a connection may store sends, and returns its term. It returns false if this node does not
// lead, or if the wait is too long.
func (b *Broker) awaitTurn(g *gatewayConn) (term uint64, ok bool) {
	ctx, cancel := context.WithTimeout(b.ctx, leader.Patience)
	defer cancel()
	if g.former != nil {
		select {
		case <-g.former:
		case <-ctx.Done():
			return 0, false
		}
	}
	for ctx.Err() == nil && g.conn.Context().Err() == nil {
		s := b.leader.State()
		if s.Role != raftnode.Leader {
			break
		}
		if s.Ready {
			return s.Term, b.leader.Certain() || b.leader.Confirm(ctx) == nil
		}
		b.leader.Pause(ctx, readyPoll)
	}
	return 0, false
}

// gatewayClosed forgets a gateway's connection when its sends have ended. The connection's reader has ended.
func (b *Broker) gatewayClosed(c *transport.Conn) {
	g := gatewayOf(c)
	if g == nil {
		return
	}
	// Raft ends every proposal, at the latest when it closes. That is after the server, which must not wait here.
	go func() {
		g.work.Wait()
		if g.former != nil {
			<-g.former
		}
		close(g.ended)
		b.gatewaySessions.CompareAndDelete(g.session, g)
	}()
}

// serves reports whether this node still leads in the term of a gateway's connection.
func (b *Broker) serves(g *gatewayConn) bool {
	s := b.leader.State()
	return s.Ready && s.Term == g.term.Load()
}

// gatewayWrites returns a handler that stores or refuses a gateway's send at once, and passes other sends to direct. A
// gateway's send is never held or forwarded, because the gateway repeats it.
func (b *Broker) gatewayWrites(direct transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		g := gatewayOf(r.Conn)
		if g == nil {
			direct(r, cmd)
			return
		}
		if !b.serves(g) || !b.send(r, cmd) {
			g.term.Store(0)
			refuseSend(r, b.leader.Unavailable(r))
		}
	}
}

// untilGatewaysReturn returns for how much longer this node, as a new leader, may lack the clients of gateways.
func (b *Broker) untilGatewaysReturn() time.Duration {
	since := b.leadsSince.Load()
	if since == nil || !b.cfg.HasGateways() {
		return 0
	}
	return max(gatewaysReturn-time.Since(*since), 0)
}

// isRelayed reports whether a client is connected through a gateway.
func (b *Broker) isRelayed(c clients.Client) bool {
	return b.Failover.WayIn(c.Conn) == failover.Gateway
}
