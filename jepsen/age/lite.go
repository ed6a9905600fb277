package age

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/jepsen/liteapp"
	"raftmq/transport/client"
)

const (
	// residentParent is the name of the parent topic and of the bound consumer group that last for the whole run.
	residentParent = residentName + "-lite"
	// ownParentEvery is the number of visitors of which one has its own parent.
	ownParentEvery = 2
)

func (r *run) newLiteApp(parent, group string) *liteapp.App {
	return &liteapp.App{
		Parent:    parent,
		Group:     group,
		Nodes:     r.cluster.ClientAddrs(),
		Endpoints: r.cluster.NameServersOf(0),
	}
}

// liteApps are the applications that use lite topics.
type liteApps struct {
	resident, visitor *liteapp.App
	visitors          int
	// leaving is the former visitor. The SDK takes half a minute to stop, and left then gets a value.
	leaving *liteapp.App
	left    chan struct{}
}

func (r *run) startLite(ctx context.Context) error {
	r.lite.resident = r.newLiteApp(residentParent, residentParent)
	return r.startLiteVisitor(ctx)
}

func (r *run) startLiteVisitor(ctx context.Context) error {
	r.lite.visitors++
	parent, group := residentParent, residentName+"-"+visitorOf(r.lite.visitors)
	if r.lite.visitors%ownParentEvery == 0 {
		parent = group
	}
	r.lite.visitor = r.newLiteApp(parent, group)
	return r.inBothLiteApps(ctx, (*liteapp.App).Start)
}

// replaceLiteVisitor does nothing until the former visitor has left. So each sample meets equally many clients.
func (r *run) replaceLiteVisitor(ctx context.Context) error {
	if r.lite.leaving != nil {
		if len(r.lite.left) == 0 {
			return nil
		}
		if err := r.deleteLiteVisitor(ctx, r.lite.leaving); err != nil {
			return err
		}
	}
	left := make(chan struct{}, 1)
	r.lite.leaving, r.lite.left = r.lite.visitor, left
	wait := r.lite.leaving.Close()
	go func() {
		wait()
		left <- struct{}{}
	}()
	return r.startLiteVisitor(ctx)
}

type liteStep func(*liteapp.App, context.Context) error

func (r *run) inBothLiteApps(ctx context.Context, step liteStep) error {
	ctx = client.With(ctx, r.resident.user)
	results := make(chan error)
	for _, a := range []*liteapp.App{r.lite.resident, r.lite.visitor} {
		go func() { results <- persist(ctx, func() error { return step(a, ctx) }) }()
	}
	return errors.Join(<-results, <-results)
}

// judgeLite ends the sends, and checks that the listeners have got all messages of the round, in order.
func (r *run) judgeLite(ctx context.Context) error {
	if err := r.inBothLiteApps(ctx, (*liteapp.App).CatchUp); err != nil {
		return err
	}
	for _, a := range []*liteapp.App{r.lite.resident, r.lite.visitor} {
		totals := a.Totals()
		if totals.Disorder != nil || totals.Skipped > 0 {
			return fmt.Errorf("the listeners of %s have not got all lite messages in order: %+v", a.Group, totals)
		}
		r.report.count("lite messages at the listeners", totals.Consumed)
		r.report.count("lite topics, each with a subscription", liteapp.Names)
	}
	return nil
}

func (r *run) deleteLiteVisitor(ctx context.Context, a *liteapp.App) error {
	if r.cfg.PlantLeak {
		return nil
	}
	r.deleted[a.Group] = time.Now()
	r.report.count("deleted consumer groups of lite topics", 1)
	err := r.command(ctx, "group", "delete", a.Group, "--force")
	if err != nil || a.Parent == residentParent {
		return err
	}
	r.report.count("deleted parents of lite topics", 1)
	return r.command(ctx, "topic", "delete", a.Parent)
}
