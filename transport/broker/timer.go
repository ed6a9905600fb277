package broker

import (
	"strconv"

	"raftmq/commitlog/record"
	"raftmq/transport/answer"
	"raftmq/transport/remoting"
)

// Properties by which 5.x clients ask for delivery after any time or at any moment (timer
// messages), beside the delay levels.
const (
	propertyDelaySeconds     = "TIMER_DELAY_SEC"
	propertyDelayMillis      = "TIMER_DELAY_MS"
	propertyDeliverMillis    = "TIMER_DELIVER_MS"
	propertyStartDeliverTime = "__STARTDELIVERTIME"
)

// checkTimer rejects timer messages, which this broker does not support: stored as normal messages
// they would be delivered at once. As in 5.x a delay level takes precedence, and a message that is
// already due is not a timer message. Neither is a retry, which keeps the original message's
// properties.
func (b *Broker) checkTimer(topic []byte, props *sendProperties) *answer.Refusal {
	if props.timer == nil || props.level > 0 || hasPrefix(topic, record.RetryPrefix) {
		return nil
	}
	due := int64(0)
	switch string(props.timer) {
	case propertyDeliverMillis, propertyStartDeliverTime:
		due = b.cfg.Now().UnixMilli()
	}
	if n, err := strconv.ParseInt(string(props.time), 10, 64); err == nil && n <= due {
		return nil
	}
	return answer.Refuse(remoting.ResponseMessageIllegal,
		"timer messages are not supported: property %s is %s; use one of the delay levels 1 to %d (property DELAY)",
		props.timer,
		props.time, b.maxDelayLevel())
}
