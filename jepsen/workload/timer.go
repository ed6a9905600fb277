package workload

import (
	"context"
	"strconv"
	"time"

	"raftmq/commitlog/record"
	"raftmq/jepsen/history"
	"raftmq/transport/remoting"
)

// longestTimer is the longest delay in the timer workload.
const longestTimer = 6 * time.Second

// dueTime is the message's delay as a point in time. So the copies from all attempts to send it have the same time, and
// a leader whose clock is an hour ahead does not put it off by an hour.
func (m *Message) dueTime() time.Time {
	if m.due.IsZero() {
		m.due = time.Now().Add(m.Delay + time.Millisecond)
	}
	return m.due
}

func (m *Message) timerProperty() (name, value string) {
	return record.PropertyTimerDeliverMillis, strconv.FormatInt(m.dueTime().UnixMilli(), 10)
}

// recaller is a Sender that can recall.
type recaller interface {
	// recall tries to recall a message whose send was acknowledged, and returns what may become of it.
	recall(ctx context.Context, m *Message, handle string) (wish string)
}

func (s *rawSender) recall(ctx context.Context, m *Message, handle string) (wish string) {
	cmd := &remoting.Command{Code: remoting.RequestRecallMessage}
	cmd.Set("topic", s.topic)
	cmd.Set("recallHandle", handle)
	for handle != "" && time.Now().Before(m.due) {
		s.asked++ // any node takes a recall
		try, cancel := context.WithTimeout(ctx, s.timeout)
		c, err := s.cl.Client(try, s.addrs[s.asked%len(s.addrs)])
		var resp *remoting.Command
		if err == nil {
			resp, err = c.Invoke(try, cmd)
		}
		cancel()
		if err == nil && resp.Code == remoting.ResponseSuccess {
			return history.WishRecalled
		}
		if !sleep(ctx, 20*time.Millisecond) {
			break
		}
	}
	return history.WishEither
}
