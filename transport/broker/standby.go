package broker

import (
	"strings"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/transport"
	"raftmq/transport/answer"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// The standby port accepts writes and forwards them to the current leader. Routes name it as a second, write-only
// broker (membership/route), on which stock producers retry at once when a send has failed. A write there waits for the
// next leader and is sent again when the last one did not answer: the same at-least-once as a client's own retry.
//
// Applications and tools take the name for a broker like any other, so the port answers what the client port answers
// (Whole-Broker). The exceptions are requests that tools send to each broker in order to add up or append the answers.

// standbyHold is how long a write waits for a leader on the standby port. Clients give a send 3 s.
const standbyHold = 2700 * time.Millisecond

// standbyConfig is how the standby port handles writes.
func (b *Broker) standbyConfig() leader.WritesConfig {
	cfg := b.writesConfig()
	cfg.Send = b.cfg.StandbyRelay
	cfg.Passes = func() bool { return true }
	cfg.Repeat = true
	cfg.Hold = standbyHold
	return cfg
}

// RegisterStandby registers what the standby port answers, before s serves.
func (b *Broker) RegisterStandby(s *transport.Server) {
	b.register(s, b.standby.Handle)
	empty := func(code int32, encode func() []byte) {
		s.Handle(code, func(r transport.Responder, _ *remoting.Command) { answer.Body(r, encode()) })
	}
	empty(remoting.RequestGetConsumeStats, (&remoting.ConsumeStats{}).Encode)
	empty(remoting.RequestQueryConsumeTimeSpan, (&remoting.TimeSpans{}).Encode)
	s.Handle(remoting.RequestViewBrokerStatsData, func(r transport.Responder, _ *remoting.Command) {
		answer.JSON(r, remoting.BrokerStatsData{})
	})
	s.Handle(remoting.RequestQueryMessage, func(r transport.Responder, _ *remoting.Command) {
		r.ReplyError(remoting.ResponseQueryNotFound, remarkNoMessage)
	})
	s.Handle(remoting.RequestGetBrokerRuntimeInfo, b.standbyRuntimeInfo)
	s.Handle(remoting.RequestInvokeBrokerToResetOffset, b.standbyReset)
	// A client that is connected here is connected to the client port too, and registered there: it
	// must not count as another member of its groups.
	s.Handle(remoting.RequestHeartBeat, b.standbyHeartbeat)
	s.OnClose(b.standbyClosed)
	b.reach.server.Store(s)
}

// standbyRuntimeInfo is runtimeInfo without traffic, which the leader's client port reports.
func (b *Broker) standbyRuntimeInfo(r transport.Responder, _ *remoting.Command) {
	table := b.runtimeTable()
	table["brokerActive"] = "true"
	for key := range table {
		switch {
		case strings.HasSuffix(key, "Tps") && table[key] != "0":
			table[key] = "0.0 0.0 0.0"
		case key == "putMessageTimesTotal":
			table[key] = "1" // as RocketMQ, which divides by it
		case strings.Contains(key, "Total"):
			table[key] = "0"
		}
	}
	answer.Body(r, (&remoting.KVTable{Table: table}).Encode())
}

// standbyReset resets a group's offset in one queue. Tools send the reset of a whole topic to the group's own name too,
// and consumers that were told twice would go back twice.
func (b *Broker) standbyReset(r transport.Responder, cmd *remoting.Command) {
	var h remoting.ResetOffsetHeader
	if h.Decode(cmd) == nil && h.QueueID < 0 {
		answer.Body(r, (&remoting.OffsetTable{}).Encode())
		return
	}
	b.leader.Only(b.refuseUnavailable, b.resetOffset)(r, cmd)
}

// standbyChange is the change of a topic's choice that UPDATE_AND_CREATE_TOPIC asks for with remoting.StandbyField.
func (b *Broker) standbyChange(topic, choice string) (c kvChange, f *answer.Refusal) {
	c.namespace, c.key = metadata.StandbyNamespace, topic
	c.was, _ = b.svc.Tables.KV(c.namespace, topic)
	switch {
	case choice == "":
		c.becomes = c.was
	case b.svc.Tables.Level() < command.LevelStandbyChoice:
		f = answer.Refuse(remoting.ResponseSystemError, "a choice of standby names by topic needs feature level %d: "+
			"run raftmq cluster upgrade when all nodes have this version", command.LevelStandbyChoice)
	case choice == "true" || choice == "false":
		c.becomes = choice
	case choice != "auto":
		f = answer.Refuse(remoting.ResponseSystemError, "%s is %q; allowed: true, false, auto", remoting.StandbyField,
			choice)
	}
	return c, f
}

func (b *Broker) standbyHeartbeat(r transport.Responder, cmd *remoting.Command) {
	var in remoting.HeartbeatData
	if in.Decode(cmd.Body) == nil {
		b.moved.standby.Store(r.Conn.ID(), in.ClientID)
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
	b.moved.standby.Delete(c.ID())
	b.closed(c)
}
