package messaging

import (
	"cmp"
	"net/netip"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/timer"
)

// A timer message is hidden in the timer queue until fsm/timer delivers it.

var timerTopic = []byte(record.TimerTopic)

// timerRoom is how many bytes of properties a timer message gains beside its real topic and queue.
const timerRoom = timer.Room + len(record.PropertyTimerOut+"=1800000000000;")

// Every user may send to the topic of traces, which cannot be deleted, so its timers could never be removed.
var errTraceTimer = failure(ErrIllegalMessage, "topic %s takes no timer messages", record.TraceTopic)

func (s *Service) newTimers() *timer.Service {
	return timer.New(timer.Config{
		Store:        s.store,
		Tables:       s.tables,
		Proposer:     s,
		MayStore:     s.MayStore,
		Room:         s.Room,
		CommandBytes: s.CommandBytes,
		Now:          s.Now,
		Logger:       s.Logger,
	})
}

// LongestDelay returns how far ahead a timer message may be due: the operator's setting, or else a protocol's default.
func (s *Service) LongestDelay(ofProtocol time.Duration) time.Duration {
	return cmp.Or(s.TimerMaxDelay, ofProtocol)
}

// timerDue returns when a message with the given properties is due, or 0 if it is not a timer message. As in RocketMQ,
// a delay level takes precedence, and a time that has passed makes an ordinary message. So does a retry topic, because
// a retry keeps the properties of its original.
func (m *Send) timerDue(text []byte, props *sendProperties) (due int64, err error) {
	if !props.timer || props.level > 0 && !props.half || isRetryTopic(m.Message.Topic) {
		return 0, nil
	}
	r, ok := timer.RequestOf(text)
	if !ok {
		return 0, nil
	}
	now, longest := m.s.Now().UnixMilli(), cmp.Or(m.Options.LongestDelay, m.s.LongestDelay(timer.DefaultLongest))
	switch due, ok = r.Due(now); {
	case !ok:
		return 0, failure(ErrTimerTime, "property %s is %.40q; it must be a whole number", r.Property, r.Value)
	case due <= now && r.Recall:
		return 0, failure(ErrTimerTime, "the message recalls a timer message whose time has passed")
	case due <= now && !m.asIfOnTime:
		m.overdue = true
		return 0, nil
	case due-now > longest.Milliseconds():
		return 0, failure(ErrTimerTime, "property %s is %s, but a message may be due at most %d s ahead (the "+
			"setting timer-max-delay)", r.Property, r.Value, longest/time.Second)
	case m.s.tables.Level() < command.LevelTimers:
		return 0, &Error{Reason: ErrTimerLevel}
	case m.topic == record.TraceTopic:
		return 0, errTraceTimer
	case m.Options.Batch:
		return 0, failure(ErrIllegalMessage, "a batch cannot hold a timer message (property %s); send it alone",
			r.Property)
	}
	m.timed, m.recalls = true, r.Recall
	return due, checkProperties(m.Message.Topic, len(text)+timerRoom+len(timer.RecalledKey(text, m.Message.Topic)))
}

// prepareTimer hides the message in the timer queue.
func (m *Send) prepareTimer(due int64) error {
	s, msg, topic := m.s, &m.Message, m.Message.Topic
	m.merged = record.AppendRequestProperties(m.merged[:0], msg.Properties, s.ClusterName)
	m.props = timer.AppendWaiting(m.props[:0], m.merged, topic, msg.QueueID, due)
	msg.Topic, msg.QueueID, msg.Properties = timerTopic, record.TimerQueueID, m.props
	if len(msg.Body) > s.MaxMessageSize || !s.Fits(msg, len(topic)+timerRoom) {
		return s.tooLarge()
	}
	m.sizes = append(m.sizes, int32(msg.Size()))
	if len(m.UniqueKey) > 0 {
		m.RecallHandle = s.RecallHandle(topic, m.UniqueKey, due)
	}
	return nil
}

// RecallHandle returns the handle of a timer message.
func (s *Service) RecallHandle(topic, uniqueKey []byte, dueMillis int64) string {
	return timer.Handle{
		Topic:      string(topic),
		BrokerName: s.RegisteredName(),
		DueMillis:  dueMillis,
		UniqueKey:  string(uniqueKey),
	}.String()
}

// startTimer moves a message whose transaction is committed to the timer queue, if it asks for a later time. The send
// has checked that time, so a commit is never refused for it.
func (s *Service) startTimer(m *record.Message) {
	r, ok := timer.RequestOf(m.Properties)
	if !ok || isRetryTopic(m.Topic) || s.tables.Level() < command.LevelTimers {
		return
	}
	now := s.Now().UnixMilli()
	if due, ok := r.Due(now); ok && (due > now || r.Recall) {
		m.Properties = timer.AppendWaiting(nil, m.Properties, m.Topic, m.QueueID, min(due, record.MaxTimerMillis))
		m.Topic, m.QueueID = timerTopic, record.TimerQueueID
	}
}

// Recall keeps the timer message of a handle from being delivered. Success means that it will not be delivered; it does
// not mean that there is such a message. Recall calls done once, perhaps before it returns.
func (s *Service) Recall(
	topic, handle, producerGroup string, bornHost netip.AddrPort, done func(uniqueKey string, err error),
) {
	h, err := s.checkRecall(topic, handle)
	if err != nil {
		done("", err)
		return
	}
	s.StoreMessage(&record.Message{
		Topic:         timerTopic,
		QueueID:       record.TimerQueueID,
		Body:          []byte("0"),
		Properties:    h.RecallProperties(producerGroup),
		BornTimestamp: s.Now().UnixMilli(),
		BornHost:      bornHost,
		StoreHost:     s.StoreHost,
	}, func(_ command.Result, err error) {
		s.duplicates.unclaimed.Add(1)
		// Only a recall that is applied before the message's time is sure to be seen by its delivery.
		if err = cmp.Or(err, s.checkNotDue(h)); err != nil {
			h.UniqueKey = ""
		}
		done(h.UniqueKey, err)
	})
}

func (s *Service) checkRecall(topic, handle string) (timer.Handle, error) {
	if err := CheckTopicName(topic); err != nil {
		return timer.Handle{}, err
	}
	h, err := timer.ParseHandle(handle)
	_, exists := s.tables.Topic(topic)
	switch {
	case !exists:
		return h, &Error{Reason: ErrNoTopic, Name: topic}
	case err != nil || h.DueMillis > s.Now().Add(timer.Longest).UnixMilli():
		return h, &Error{Reason: ErrRecallHandle}
	case topic == record.TraceTopic:
		return h, errTraceTimer
	case h.Topic != topic:
		return h, failure(ErrRecallHandle, "the recall handle belongs to another topic than %s", topic)
	case !command.NamesBroker(h.BrokerName, s.BrokerName):
		return h, failure(ErrRecallHandle, "the recall handle belongs to another broker than %s", s.BrokerName)
	case s.tables.Level() < command.LevelTimers:
		return h, &Error{Reason: ErrTimerLevel}
	}
	return h, cmp.Or(s.checkNotDue(h), s.typed(s.Quotas.MayRecall()))
}

func (s *Service) checkNotDue(h timer.Handle) error {
	if h.DueMillis <= s.Now().UnixMilli() {
		return &Error{Reason: ErrRecallLate}
	}
	return nil
}
