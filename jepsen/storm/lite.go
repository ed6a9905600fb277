package storm

import (
	"context"
	"fmt"

	"raftmq/jepsen/liteapp"
	"raftmq/transport/api"
)

// startLite starts the application that uses lite topics beside the rounds until the next check.
func (t *trial) startLite(ctx context.Context) error {
	name, addrs := t.load.topic()+"-lite", t.cluster.ClientAddrs()
	t.lite = &liteapp.App{Parent: name, Group: name, Nodes: addrs, Endpoints: addrs}
	if err := t.persist(ctx, "the start of "+name, t.lite.Start); err != nil {
		return err
	}
	return t.persist(ctx, "the subscriptions of "+name, t.lite.BeginTurn)
}

// finishLite judges what the listeners have got. They may have missed only as many messages as the cluster reports as
// lost: consumers of lite topics do not read the segments that have moved to the bucket.
func (t *trial) finishLite(ctx context.Context) error {
	a := t.lite
	if err := t.persist(ctx, "the consumers of "+a.Group, a.CatchUp); err != nil {
		return err
	}
	var lost int64
	err := t.persist(ctx, "the losses of "+a.Group, func(ctx context.Context) (err error) {
		lost, err = t.lostBy(ctx, a.Group)
		return err
	})
	if err != nil {
		return err
	}
	totals := a.Totals()
	t.report.Features.LiteMessages += totals.Consumed
	t.report.Features.LiteLost += totals.Skipped
	if totals.Disorder != nil {
		return &Violation{Check: LiteDisorder, Detail: fmt.Sprintf("%s: %v", a.Group, totals.Disorder)}
	}
	if int64(totals.Skipped) > lost {
		detail := fmt.Sprintf("%s has %d reported losses: %+v", a.Group, lost, totals)
		return &Violation{Check: LiteLoss, Detail: detail}
	}
	t.lite = nil
	a.Close()
	return nil
}

func (t *trial) lostBy(ctx context.Context, group string) (int64, error) {
	leader, err := t.cluster.Leader(ctx)
	if err != nil {
		return 0, err
	}
	var list api.GroupPage
	if err := leader.Admin(ctx, api.ListGroups.Code, api.ListRequest{Group: group}, &list); err != nil {
		return 0, err
	}
	for _, g := range list.Groups {
		if g.Group == group {
			return g.Lost, nil
		}
	}
	return 0, fmt.Errorf("%s does not list the consumer group", leader.ID)
}
