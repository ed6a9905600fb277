package messaging

import "raftmq/fsm/command"

// RecordBroadcaster proposes a command.BroadcasterAdd for the topics that lack the record, if this node leads. It does
// not wait. After a failure, the consumer's next heartbeat tries again.
func (s *Service) RecordBroadcaster(group string, topics []string) {
	if !s.raft.State().Ready || !s.hasGroup(group) {
		return
	}
	add := command.BroadcasterAdd{Group: group}
	for _, topic := range topics {
		if s.tables.LacksBroadcaster(topic, group) {
			add.Topics = append(add.Topics, topic)
		}
	}
	if len(add.Topics) == 0 {
		return
	}
	warn := func(err error) {
		if err != nil {
			s.Logger.Warn("could not record a broadcasting consumer group, retrying at the next heartbeat",
				"group", group, "error", err)
		}
	}
	warn(s.proposeChange(add.Kind(), add, warn))
}
