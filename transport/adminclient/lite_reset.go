package adminclient

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"raftmq/transport/api"
)

// LiteReset is a change of a consumer group's offsets in one lite topic, or in all lite topics of its parent.
type LiteReset struct {
	api.LiteScope
	api.LiteMoved
	// Applied is false for a plan.
	Applied bool `json:"applied"`
	// Notes say what may surprise about the redelivered messages.
	Notes []string `json:"notes,omitempty"`

	requests map[string]api.LiteResetRequest // by broker group
}

// PlanReset returns what a reset would change in one broker group, or with "" in all.
func (svc LiteService) PlanReset(ctx context.Context, s api.LiteScope, broker string, to Target) (*LiteReset, error) {
	brokers, err := svc.client.holders(ctx, s.Topic)
	if err != nil {
		return nil, err
	}
	if broker != "" {
		if !slices.Contains(brokers, broker) {
			return nil, fmt.Errorf("topic %s %w in broker group %.127q", s.Topic, ErrNoQueue, broker)
		}
		brokers = []string{broker}
	}
	r := &LiteReset{LiteScope: s, requests: map[string]api.LiteResetRequest{}}
	for _, broker := range brokers {
		r.requests[broker], err = svc.resetRequest(ctx, s, broker, to)
		if err != nil {
			return nil, liteRefusal(s.Topic, err)
		}
	}
	if err := svc.sendReset(ctx, r, true); err != nil {
		return nil, err
	}
	if s.Name != "" && r.Names == 0 {
		return nil, noLiteTopic(s)
	}
	if r.requests[brokers[0]].To == api.LiteToOffset && r.Names > 1 {
		return nil, refusalf("lite topic %s has offsets in several broker groups: %v", s.Name, ErrAmbiguous)
	}
	return r, nil
}

// resetRequest turns a shift into an offset, so that the request can be repeated.
func (svc LiteService) resetRequest(
	ctx context.Context, s api.LiteScope, broker string, to Target,
) (api.LiteResetRequest, error) {
	req := api.LiteResetRequest{LiteScope: s, To: api.LiteToOffset}
	switch {
	case to.First:
		req.To = api.LiteToFirst
	case to.Last:
		req.To = api.LiteToLast
	case !to.Time.IsZero():
		req.To = api.LiteToTime
		req.Value = max(to.Time.UnixMilli(), 0)
	case s.Name == "":
		return req, refusalf("each lite topic has its own offsets: name one lite topic, or reset to first, last " +
			"or a time")
	case to.Offset != nil:
		req.Value = *to.Offset
	default:
		var page api.LitePage
		err := Operate(ctx, svc.client, broker, api.ListLiteTopics, api.LiteListRequest{LiteScope: s}, &page)
		for _, t := range page.Topics {
			req.Value = max(t.ConsumerOffset+min(to.Shift, t.Lag), 0)
		}
		return req, err
	}
	return req, nil
}

// ApplyReset carries out a plan, and replaces its figures by what has happened. After an error, some lite topics may
// have moved, and a repetition moves the rest.
func (svc LiteService) ApplyReset(ctx context.Context, r *LiteReset) error {
	if err := svc.client.reach(ctx, slices.Collect(maps.Keys(r.requests))); err != nil {
		return err
	}
	err := svc.sendReset(ctx, r, false)
	r.Applied = err == nil
	return err
}

func (svc LiteService) sendReset(ctx context.Context, r *LiteReset, dryRun bool) error {
	r.LiteMoved = api.LiteMoved{}
	r.Notes = nil
	sharesWithNames := 0
	for broker, req := range r.requests {
		req.DryRun = dryRun
		var moved api.LiteMoved
		if err := Operate(ctx, svc.client, broker, api.ResetLiteTopics, req, &moved); err != nil {
			return liteRefusal(r.Topic, err)
		}
		r.Names += moved.Names
		r.Skipped += moved.Skipped
		r.Repeated += moved.Repeated
		if moved.Names > 0 {
			sharesWithNames++
		}
	}
	if sharesWithNames > 1 && r.Repeated > 0 {
		r.Notes = []string{movedNamesNote(r.Topic)}
	}
	return nil
}
