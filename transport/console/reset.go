package console

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// A reset takes two requests. The second names offsets, so it does what the first has shown, also if messages have
// arrived meanwhile or if it is repeated.

func (c *Console) planReset(ctx context.Context, r *request) (any, error) {
	group, topic := r.group(), r.topic(r.text("topic"))
	queue, to := int32(r.number("queue", -1, 0, math.MaxInt32)), r.target()
	if err := r.check(); err != nil {
		return nil, err
	}
	return c.admin.Offsets().PlanReset(ctx, group, topic, queue, to)
}

// target takes the parameter that says where a group is to continue.
func (r *request) target() (to adminclient.Target) {
	given := slices.DeleteFunc([]string{"to", "offset", "shiftBy"}, func(name string) bool { return !r.has(name) })
	switch {
	case len(given) != 1:
		r.wrong("exactly one of to, offset and shiftBy is required")
	case r.has("offset"):
		to.Offset = new(r.number("offset", 0, 0, math.MaxInt64))
	case r.has("shiftBy"):
		to.Shift = r.number("shiftBy", 0, -math.MaxInt64, math.MaxInt64)
	default:
		text := r.text("to")
		var err error
		if to, err = adminclient.ParseTarget(text, time.Now()); err != nil {
			r.wrong("to %q: %v", text, err)
		}
	}
	return to
}

// wantedOffsets reads the body of a reset. Numbers may be in quotation marks, for callers without 64-bit integers.
func (r *request) wantedOffsets() (topic string, queues []adminclient.ResetQueue, forward bool) {
	var body struct {
		Topic  string `json:"topic"`
		Queues []struct {
			Broker string      `json:"broker"`
			Queue  json.Number `json:"queue"`
			To     json.Number `json:"to"`
		} `json:"queues"`
		Forward bool `json:"forward"`
	}
	r.decode(&body)
	topic = r.topic(body.Topic)
	if len(body.Queues) == 0 {
		r.wrong("queues is required")
	}
	named := map[adminclient.ResetQueue]bool{}
	for _, q := range body.Queues {
		queue := adminclient.ResetQueue{
			Broker: r.name("broker", q.Broker, remoting.MaxTopicLen),
			Queue:  int32(r.within("queue", q.Queue.String(), 0, math.MaxInt32)),
		}
		if named[queue] {
			r.wrong("queue %s/%d is named twice", queue.Broker, queue.Queue)
		}
		named[queue] = true
		queue.To = r.within("to", q.To.String(), 0, math.MaxInt64)
		queues = append(queues, queue)
	}
	return topic, queues, body.Forward
}

func (c *Console) reset(ctx context.Context, r *request) (any, error) {
	group := r.group()
	topic, wanted, forward := r.wantedOffsets()
	if err := r.check(); err != nil {
		return nil, err
	}
	plan, err := c.admin.Offsets().PlanOffsets(ctx, group, topic, wanted, forward)
	if err != nil || !plan.Changes() {
		return plan, err
	}
	var offsets strings.Builder
	for _, q := range plan.Queues {
		fmt.Fprintf(&offsets, " %s/%d=%d->%d", q.Broker, q.Queue, q.From, q.To)
	}
	err = c.admin.Offsets().ApplyReset(ctx, plan)
	c.audit(r, err, api.ResetOffsets.Code, "group=%s topic=%s%s", group, topic, &offsets)
	return plan, err
}
