package namesrv

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"sync/atomic"
	"time"

	"raftmq/transport"
	"raftmq/transport/remoting"
)

// membersPoll is how often Gateways looks for changes that Changed does not report, such as a new member.
const membersPoll = 250 * time.Millisecond

// Gateways tells gateways who leads and which nodes there are, whenever that changes.
type Gateways struct {
	view    func(external bool) remoting.GatewayView
	changed chan struct{}
	count   atomic.Int64

	mu    sync.Mutex
	sides map[bool]*gatewaySide // by whether the side is external; guarded by mu
}

// gatewaySide has the gateways that get the same addresses.
type gatewaySide struct {
	conns map[*transport.Conn]bool
	told  []byte // the view that all of them have
}

// NewGateways returns a Gateways that sends the results of view. Run must follow.
func NewGateways(view func(external bool) remoting.GatewayView) *Gateways {
	g := &Gateways{view: view, changed: make(chan struct{}, 1), sides: map[bool]*gatewaySide{}}
	for _, external := range []bool{false, true} {
		g.sides[external] = &gatewaySide{conns: map[*transport.Conn]bool{}}
	}
	return g
}

// Register registers the handler at a client port's server.
func (g *Gateways) Register(s *transport.Server) {
	s.HandleInline(remoting.RequestGatewayWatch, g.watch)
	s.OnClose(g.closed)
}

// Count returns how many connections of gateways watch this node.
func (g *Gateways) Count() int64 { return g.count.Load() }

// Changed reports a change of leadership. It does not wait.
func (g *Gateways) Changed() {
	select {
	case g.changed <- struct{}{}:
	default:
	}
}

// Run sends the changes until ctx ends.
func (g *Gateways) Run(ctx context.Context) {
	for ctx.Err() == nil {
		var poll <-chan time.Time
		if g.Count() > 0 {
			poll = time.After(membersPoll)
		}
		select {
		case <-ctx.Done():
		case <-g.changed:
		case <-poll:
		}
		g.mu.Lock()
		for external, side := range g.sides {
			if len(side.conns) > 0 {
				g.tellLocked(external)
			}
		}
		g.mu.Unlock()
	}
}

func (g *Gateways) tellLocked(external bool) {
	side := g.sides[external]
	view, _ := json.Marshal(g.view(external)) // The type has nothing that could fail.
	if bytes.Equal(view, side.told) {
		return
	}
	side.told = view
	for c := range side.conns {
		// An error means that the connection has ended.
		_ = c.SendOneWay(&remoting.Command{Code: remoting.RequestGatewayWatch, Body: view})
	}
}

func (g *Gateways) watch(r transport.Responder, _ *remoting.Command) {
	g.mu.Lock()
	defer g.mu.Unlock()
	side := g.sides[r.Conn.External()]
	if side.conns[r.Conn] {
		r.Reply(&remoting.Command{})
		return
	}
	if len(side.conns) == 0 {
		g.tellLocked(r.Conn.External())
		defer g.Changed() // Run begins to poll.
	}
	side.conns[r.Conn] = true
	g.count.Add(1)
	r.Reply(&remoting.Command{Body: side.told})
}

func (g *Gateways) closed(c *transport.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if side := g.sides[c.External()]; side.conns[c] {
		delete(side.conns, c)
		g.count.Add(-1)
	}
}

// relayedField marks a query that has come through a gateway, also when it is forwarded to the leader.
const relayedField = "raftmqRelayed"

func markRelayed(next transport.Handler) transport.Handler {
	return func(r transport.Responder, cmd *remoting.Command) {
		if r.Conn.Relayed() != nil {
			cmd.Set(relayedField, "true")
		}
		next(r, cmd)
	}
}
