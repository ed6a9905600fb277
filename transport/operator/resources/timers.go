package resources

import (
	"context"
	"fmt"

	"raftmq/commitlog/record"
	"raftmq/transport/api"
	"raftmq/transport/auth"
)

func (a *Actions) timerHandlers() []api.Handler {
	return []api.Handler{
		api.ListTimers.Handler(a.ListTimers),
	}
}

// maxTimersPassed is how many timer messages of other topics one list passes over.
const maxTimersPassed = 1_000_000

// ListTimers serves api.ListTimers.
func (a *Actions) ListTimers(ctx context.Context, req api.TimersRequest) (api.TimerPage, error) {
	cmd := auth.RequestIn(ctx)
	page := api.TimerPage{Pending: a.svc.Timers.Stats().Pending, Messages: []api.TimerSummary{}}
	if req.Limit < 0 || req.Limit > api.MaxTimers {
		return api.TimerPage{}, fmt.Errorf("the limit is %d; allowed are 0 to %d", req.Limit, api.MaxTimers)
	}
	if req.Topic != "" {
		if err := a.cfg.Access.May(cmd, auth.Read, auth.Message{Topic: []byte(req.Topic)}); err != nil {
			return api.TimerPage{}, err
		}
		if _, ok := a.tables.Topic(req.Topic); !ok {
			return api.TimerPage{}, fmt.Errorf("topic %.127q does not exist", req.Topic)
		}
	}
	if !a.cfg.Access.SeesCluster(cmd) {
		var err error
		if page.Pending, err = a.readableTimers(ctx, cmd); err != nil {
			return api.TimerPage{}, err
		}
	}
	if req.Limit == 0 {
		page.More = page.Pending > 0
		return page, nil
	}
	passed := 0
	err := a.svc.Timers.EachAfter(ctx, req.After.DueMillis, req.After.Offset, func(due int64, v record.View) bool {
		topic, queueID, _ := record.RealQueue(v.Properties())
		if req.Topic != "" && req.Topic != string(topic) || !a.cfg.Access.Reads(cmd, topic) {
			passed++
			page.More = passed == maxTimersPassed
		} else if len(page.Messages) == req.Limit {
			page.More = true
			return false
		} else {
			page.Messages = append(page.Messages, a.timerSummary(v, topic, queueID, due))
		}
		page.Next = api.TimerPlace{DueMillis: due, Offset: v.QueueOffset()}
		return !page.More
	})
	page.Pending = max(page.Pending, int64(len(page.Messages))) // the count may be a moment older
	return page, err
}

// readableTimers counts the timer messages that a user may read, among the first maxTimersPassed.
func (a *Actions) readableTimers(ctx context.Context, cmd auth.Request) (n int64, err error) {
	seen := 0
	err = a.svc.Timers.Each(ctx, func(_ int64, v record.View) bool {
		if topic, _, _ := record.RealQueue(v.Properties()); a.cfg.Access.Reads(cmd, topic) {
			n++
		}
		seen++
		return seen < maxTimersPassed
	})
	return n, err
}

func (a *Actions) timerSummary(v record.View, topic []byte, queueID int32, due int64) api.TimerSummary {
	s := api.TimerSummary{
		Topic:     string(topic),
		QueueID:   queueID,
		DueMillis: due,
		ID:        messageID(v),
		UniqueKey: shortProperty(v, record.PropertyUniqKey),
		Keys:      shortProperty(v, record.PropertyKeys),
		Tag:       shortProperty(v, record.PropertyTags),
		Size:      len(v.Body()),
		BodyCRC:   v.BodyCRC(),
	}
	if s.UniqueKey != "" {
		s.RecallHandle = a.svc.RecallHandle(topic, []byte(s.UniqueKey), due)
	}
	return s
}
