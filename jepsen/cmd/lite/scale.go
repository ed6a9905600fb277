package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// faultRate is the number of messages per second during the faults whose time is not measured.
const faultRate = 200

func (b *bench) scale(ctx context.Context) error {
	a, err := b.openOwn(ctx, "LITE")
	if err != nil {
		return err
	}
	defer a.close()
	empty, err := b.costs(ctx)
	if err != nil {
		return err
	}
	idle := func(ctx context.Context) error { return b.reportGrowth(ctx, empty) }
	underLoad := func(fault func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error { return a.produce(ctx, faultRate, func() error { return fault(ctx) }) }
	}
	for _, step := range []func(context.Context) error{
		a.visitAll, idle, a.subscribe, a.killLeader,
		underLoad(a.changeLeaders), underLoad(a.wipeAndLead), underLoad(a.killAll), a.visitAll,
	} {
		if err := step(ctx); err != nil {
			return err
		}
		say("  further anonymous memory of the nodes: %s", b.memorySince(empty))
	}
	if n := a.misplaced.Load(); n > 0 {
		return fmt.Errorf("%d messages of idle names were redelivered, or have a wrong offset", n)
	}
	totals := a.ledger.Totals()
	say("none of %d messages is lost or out of order, and %d were redelivered", totals.Sent, totals.Repeated)
	return nil
}

// visitAll sends a message to each name, and consumes these messages as a wildcard group.
func (a *application) visitAll(ctx context.Context) error {
	a.stopConsumers()
	if err := a.putGroup(ctx, `,"+lite.sub.wildcard":"true"`); err != nil {
		return err
	}
	if err := a.startConsumers(ctx, 0); err != nil {
		return err
	}
	defer a.stopConsumers()
	if err := a.fill(ctx); err != nil {
		return err
	}
	say("the consumer group has consumed a new message in each of %d lite topics", a.names)
	return nil
}

func (a *application) subscribe(ctx context.Context) error {
	if err := a.putGroup(ctx, `,"-lite.sub.wildcard":""`); err != nil {
		return err
	}
	a.active = a.subscriptions
	say("%d consumers subscribe to %d names", a.consumers, a.active)
	return a.startConsumers(ctx, a.active)
}

// awaitTraffic waits until a further message is acknowledged, and a further message has reached a listener.
func (a *application) awaitTraffic(ctx context.Context) error {
	before := a.ledger.Totals()
	return persist(ctx, func() error {
		if now := a.ledger.Totals(); now.Sent == before.Sent || now.Consumed == before.Consumed {
			return fmt.Errorf("the traffic stands still: %+v; the last error: %v", now, *a.lastError.Load())
		}
		return nil
	})
}

// killLeader kills the node that leads and has all clients.
func (a *application) killLeader(ctx context.Context) error {
	leader, err := a.cluster.Leader(ctx)
	if err != nil {
		return err
	}
	a.takeTimings()
	err = a.produce(ctx, steadyRate, func() error {
		sleep(ctx, 2*time.Second)
		if err := leader.Kill(); err != nil {
			return err
		}
		sleep(ctx, 3*time.Second)
		return a.awaitTraffic(ctx)
	})
	if err != nil {
		return err
	}
	t := a.takeTimings()
	say("the leader was killed: the longest pause of a consumer was %v, and the slowest message took %v",
		t.pause.Round(time.Millisecond), slices.Max(t.latencies).Round(time.Millisecond))
	return leader.Start()
}

// lead transfers the leadership to a node, and waits until messages pass through that node.
func (a *application) lead(ctx context.Context, n *cluster.Node) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := persist(ctx, func() error {
		leader, err := a.cluster.Leader(ctx)
		if err != nil || leader == n {
			return err
		}
		err = leader.Admin(ctx, api.TransferLeadership.Code, api.TransferRequest{To: n.ID}, nil)
		return errors.Join(fmt.Errorf("%s does not lead yet", n.ID), err)
	})
	if err != nil {
		return err
	}
	return a.awaitTraffic(ctx)
}

// successor returns the node after the leader.
func (a *application) successor(ctx context.Context) (*cluster.Node, error) {
	leader, err := a.cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	return a.cluster.Nodes()[leader.Index%len(a.cluster.Nodes())], nil
}

func (a *application) changeLeaders(ctx context.Context) error {
	for change := 1; change <= a.changes; change++ {
		n, err := a.successor(ctx)
		if err != nil {
			return err
		}
		if err := a.lead(ctx, n); err != nil {
			return err
		}
		if change%100 == 0 || change == a.changes {
			say("%d leader changes", change)
		}
	}
	return nil
}

func (a *application) wipeAndLead(ctx context.Context) error {
	n, err := a.successor(ctx)
	if err != nil {
		return err
	}
	for _, step := range []func() error{n.Kill, n.Wipe, n.Start} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := a.lead(ctx, n); err != nil {
		return err
	}
	say("%s was wiped, and leads", n.ID)
	sleep(ctx, 2*time.Second)
	return nil
}

// killAll also starts the consumers again, so that it need not wait until they repeat their sets.
func (a *application) killAll(ctx context.Context) error {
	nodes := a.cluster.Nodes()
	if err := inParallel(len(nodes), func(i int) error { return nodes[i].Kill() }); err != nil {
		return err
	}
	if err := a.cluster.StartAll(); err != nil {
		return err
	}
	if err := a.startConsumers(ctx, a.active); err != nil {
		return err
	}
	if err := a.awaitTraffic(ctx); err != nil {
		return err
	}
	say("all nodes were killed, and serve again")
	return nil
}
