package messaging

import (
	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
)

// checkLiteTopic notes whether a message, or a message of a batch, joins a lite topic. That happens only in a topic of
// type LITE. As in RocketMQ, such a topic also takes remoting messages without a name, for the parent's consumers.
func (m *Send) checkLiteTopic(props *sendProperties) error {
	if props.liteTopic == nil || !m.s.tables.IsLite(m.topic) || m.s.tables.Level() < command.LevelLite {
		return nil
	}
	if err := lite.CheckName(props.liteTopic); err != nil {
		return m.s.LiteError(err)
	}
	if props.half || props.level > 0 || props.timer {
		return failure(ErrIllegalMessage, "a message of a lite topic can have neither a delay nor a transaction")
	}
	m.liteTopics = append(m.liteTopics, props.liteTopic)
	return nil
}

// withLiteLink gives the stored properties of a message that joins a lite topic the room for its link.
func (m *Send) withLiteLink(props []byte) []byte {
	if len(m.liteTopics) == 0 {
		return props
	}
	if _, named := record.Property(props, record.PropertyLiteTopic); !named {
		return props
	}
	return record.AppendEmptyLiteLink(props)
}

func (m *Send) admitLiteTopics() error {
	for _, name := range m.liteTopics {
		if err := m.s.Lite.Admit(m.topic, name); err != nil {
			return m.s.LiteError(err)
		}
	}
	return nil
}
