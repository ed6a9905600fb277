package failover

import (
	"slices"

	"raftmq/transport"
	"raftmq/transport/leader"
	"raftmq/transport/remoting"
)

// MembersChanged is called when a consumer group has gained or lost a member.
func (m *Measures) MembersChanged(group string) { m.membersChanged.Add(group, m.svc.Now()) }

// MembersToRelease returns a list without the consumer that asks, if that consumer is to release its queues now.
func (m *Measures) MembersToRelease(c *transport.Conn, cmd *remoting.Command, group string) (ids []string, ok bool) {
	switch way := m.WayIn(c); {
	case way == Gateway || leader.Forwarded(cmd):
		return nil, false
	case way == Balancer:
		return []string{nobody}, missesClose(cmd.Language, cmd.Version) && m.releasesOnce(c, group)
	case m.lettingGo(cmd.Language):
		return m.otherMembers(group, c), true
	}
	return nil, false
}

// otherMembers returns the members of a consumer group without the client on a connection.
func (m *Measures) otherMembers(group string, c *transport.Conn) []string {
	ids := m.cfg.Clients.Consumers(group)
	own, ok := m.cfg.StandbyClient(c.ID())
	if !ok {
		member, ok := m.cfg.Clients.Member(group, c.ID())
		if !ok {
			return ids
		}
		own = member.ID
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return id == own })
}
