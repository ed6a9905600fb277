package remoting

import "encoding/json"

// These bodies say how far a RocketMQ broker and its consumers have come.

// RequestGetTimerMetrics asks a broker of RocketMQ 5 for its TimerMetrics. RaftMQ does not serve it.
const RequestGetTimerMetrics int32 = 61

// ConsumerOffsets is the response to GET_ALL_CONSUMER_OFFSET (43).
type ConsumerOffsets struct {
	// OffsetTable has the offsets by "topic@group" and queue id.
	OffsetTable map[string]map[int32]int64 `json:"offsetTable"`
}

// Decode reads b from body.
func (b *ConsumerOffsets) Decode(body []byte) error {
	*b = ConsumerOffsets{}
	return decodeBody(body, b, "consumer offsets")
}

// DelayOffsets is the response to GET_ALL_DELAY_OFFSET (45).
type DelayOffsets struct {
	// OffsetTable has the offset of the next message of each delay level. Level 1 is in queue 0.
	OffsetTable map[int32]int64 `json:"offsetTable"`
}

// Decode reads b from body.
func (b *DelayOffsets) Decode(body []byte) error {
	*b = DelayOffsets{}
	return decodeBody(body, b, "delay offsets")
}

// TimerMetrics is the response to RequestGetTimerMetrics.
type TimerMetrics struct {
	// TimingCount counts the waiting timer messages by their topics.
	TimingCount map[string]struct {
		Count int64 `json:"count"`
	} `json:"timingCount"`
}

// Decode reads b from body.
func (b *TimerMetrics) Decode(body []byte) error {
	*b = TimerMetrics{}
	return decodeBody(body, b, "timer metrics")
}

// ConsumerProgress has, from a consumer's response to GET_CONSUMER_RUNNING_INFO (307), the offset of the first
// unfinished message in each of its queues. The offset is negative before the consumer's first pull has ended.
type ConsumerProgress map[MessageQueue]int64

// Decode reads b from body.
func (b *ConsumerProgress) Decode(body []byte) error {
	*b = ConsumerProgress{}
	return decodeMQMember(body, "mqTable", "running info", ignoreMember, func(q MessageQueue, value []byte) error {
		var queue struct{ CommitOffset int64 }
		err := json.Unmarshal(value, &queue)
		(*b)[q] = queue.CommitOffset
		return err
	})
}
