package broker

import (
	"time"

	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// The standby port accepts writes and forwards them to the current leader. Routes name it as a second, write-only
// broker (membership/route), on which stock producers retry at once when a send has failed. A write there waits for the
// next leader and is sent again when the last one did not answer. That leader stores it only if the first copy is lost.
//
// Applications and tools take the name for a broker like any other, so the port answers what the client port answers
// (Whole-Broker).

// standbyHold is how long a write waits for a leader on the standby port. Clients give a send 3 s.
const standbyHold = 2700 * time.Millisecond

// standbyConfig is how the standby port handles writes.
func (b *Broker) standbyConfig() leader.WritesConfig {
	cfg := b.writesConfig()
	cfg.Send = b.cfg.ForwardStandby
	cfg.Forwards = func() bool { return true }
	cfg.Refuse = b.refuseWrite
	cfg.Repeat = true
	cfg.Hold = standbyHold
	return cfg
}

// RegisterStandby registers the handlers at the standby port's server, before it serves.
func (b *Broker) RegisterStandby(s *transport.Server) {
	b.register(s, b.standby.Handle)
	s.Handle(remoting.RequestHeartBeat, b.standbyHeartbeat)
	s.OnClose(b.standbyClosed)
	b.reach.server.Store(s)
}

// standbyHeartbeat only notes the client's id. The client is registered at the client port too, and must not count as
// another member of its groups.
func (b *Broker) standbyHeartbeat(r transport.Responder, cmd *remoting.Command) {
	var in remoting.HeartbeatData
	if in.Decode(cmd.Body) == nil {
		b.standbyClients.Store(r.Conn.ID(), in.ClientID)
		select {
		case <-r.Conn.Done():
			b.standbyClosed(r.Conn) // OnClose may have run before
		default:
		}
	}
	answer.Success(r)
}

// standbyClosed forgets a connection, also as one that was learned from its writes (learnSender).
func (b *Broker) standbyClosed(c *transport.Conn) {
	b.standbyClients.Delete(c.ID())
	b.closed(c)
}

// standbyClient implements failover.Config.StandbyClient.
func (b *Broker) standbyClient(conn uint64) (id string, ok bool) {
	stored, _ := b.standbyClients.Load(conn)
	id, ok = stored.(string)
	return id, ok
}
