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

var resetRoutes = []route{
	get("/v1/groups/{group}/reset", "planReset", overview, (*Console).planReset,
		"Show what a reset of offsets would change"),
	post("/v1/groups/{group}/reset", "resetOffsets", operate, (*Console).reset, "Set the offsets of a consumer group"),
}

// A reset takes two requests. The second names offsets, so it does what the first has shown, also if messages have
// arrived meanwhile or if it is repeated.

type resetQuery struct {
	Topic   string  `query:"topic" required:"true" doc:"The topic whose offsets are reset."`
	Queue   *int32  `query:"queue" doc:"Resets only this queue."`
	To      *string `query:"to" doc:"first, last or a time. Exactly one of to, offset and shiftBy is required."`
	Offset  *int64  `query:"offset" doc:"The new offset."`
	ShiftBy *int64  `query:"shiftBy" min:"-9223372036854775807" doc:"Moves by so many messages; back if negative."`
}

func (c *Console) planReset(ctx context.Context, r *request, q resetQuery) (*adminclient.Reset, error) {
	r.topic(q.Topic)
	to := r.target(q)
	queue := int32(-1)
	if q.Queue != nil {
		queue = *q.Queue
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	return c.admin.Offsets().PlanReset(ctx, r.group(), q.Topic, queue, to)
}

// target reads the parameter that says where a group is to continue.
func (r *request) target(q resetQuery) (to adminclient.Target) {
	given := slices.DeleteFunc([]bool{q.To != nil, q.Offset != nil, q.ShiftBy != nil},
		func(is bool) bool { return !is })
	switch {
	case len(given) != 1:
		r.wrong("exactly one of to, offset and shiftBy is required")
	case q.Offset != nil:
		to.Offset = q.Offset
	case q.ShiftBy != nil:
		to.Shift = *q.ShiftBy
	default:
		text := *q.To
		var err error
		if to, err = adminclient.ParseTarget(text, time.Now()); err != nil {
			r.wrong("to %q: %v", text, err)
		}
	}
	return to
}

type resetBody struct {
	Topic  string `json:"topic"`
	Queues []struct {
		Broker string      `json:"broker"`
		Queue  json.Number `json:"queue"`
		To     json.Number `json:"to" doc:"The new offset."`
	} `json:"queues"`
	Forward bool `json:"forward,omitempty" doc:"Must be as in the plan, or finished messages are redelivered."`
}

// wantedOffsets reads the body of a reset. Numbers may be in quotation marks, for callers without 64-bit integers.
func (r *request) wantedOffsets(body resetBody) (topic string, queues []adminclient.ResetQueue, forward bool) {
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

func (c *Console) reset(ctx context.Context, r *request, body resetBody) (*adminclient.Reset, error) {
	group := r.group()
	topic, wanted, forward := r.wantedOffsets(body)
	if err := r.check(); err != nil {
		return nil, err
	}
	plan, err := c.admin.Offsets().PlanOffsets(ctx, group, topic, wanted, forward)
	if err != nil || !plan.Needed() {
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
