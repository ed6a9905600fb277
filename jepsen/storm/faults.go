package storm

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// fault is one way to take the leadership from a node.
type fault struct {
	name   string
	weight int // how often it is drawn, compared with the others; those that take seconds are rare
	// lacks names what the fault needs and a machine does not have, "" if it has all. nil: it needs nothing.
	lacks func(machine) string
	// atFollower: it may also be a round's second fault.
	atFollower bool
	// alone: it begins in a settled cluster and has no second fault, since together they could leave no majority
	// for longer than a stall may last.
	alone bool
	// limit ends a fault that a leader may survive. 0: it lasts until another node leads.
	limit  time.Duration
	strike func(ctx context.Context, t *trial, n *node, choice int) (heal func() error, err error)
}

// Names of the faults that the rounds treat in a way of their own.
const (
	transferFault = "transfer"
	slowDiskFault = "slow-disk"
	fullDiskFault = "full-disk"
)

func faults() []*fault {
	needs := func(what string, has func(machine) bool) func(machine) string {
		return func(m machine) string {
			if has(m) {
				return ""
			}
			return what
		}
	}
	links := needs("root and iproute2", func(m machine) bool { return m.links })
	fuse := needs("root and /dev/fuse", func(m machine) bool { return m.fuse })
	mounts := needs("root, and tmpfs or /dev/fuse", func(m machine) bool { return m.tmpfs || m.fuse })
	return []*fault{
		{name: "pause", weight: 130, atFollower: true, strike: pause},
		{name: "kill", weight: 20, atFollower: true, strike: kill},
		{name: "stop", weight: 4, strike: stop},
		{name: "cut", weight: 16, lacks: links, atFollower: true, strike: cut},
		{name: "one-way", weight: 16, lacks: links, atFollower: true, strike: oneWay},
		{name: transferFault, weight: 50, strike: transfer},
		{name: slowDiskFault, weight: 2, lacks: fuse, atFollower: true, alone: true, strike: slowDisk},
		{name: fullDiskFault, weight: 2, lacks: mounts, alone: true, limit: 5 * time.Second, strike: fullDisk},
		{name: "leave", weight: 1, alone: true, strike: leave},
		{name: "wipe", weight: 1, alone: true, strike: wipe},
	}
}

// FaultNames are the names of all faults.
func FaultNames() (names []string) {
	for _, f := range faults() {
		names = append(names, f.name)
	}
	return names
}

// choose returns the wanted faults that the machine can make, and says which it cannot. No names mean all.
func choose(names []string, m machine) (chosen []*fault, leftOut []string, err error) {
	for _, name := range names {
		if !slices.Contains(FaultNames(), name) {
			return nil, nil, fmt.Errorf("storm: unknown fault %q; allowed: %s", name, strings.Join(FaultNames(), ", "))
		}
	}
	for _, f := range faults() {
		switch {
		case len(names) > 0 && !slices.Contains(names, f.name):
		case f.lacks != nil && f.lacks(m) != "":
			leftOut = append(leftOut, f.name+" needs "+f.lacks(m))
		default:
			chosen = append(chosen, f)
		}
	}
	if len(chosen) == 0 {
		return nil, nil, fmt.Errorf("storm: no fault is left: %s", strings.Join(leftOut, "; "))
	}
	return chosen, leftOut, nil
}

func nothing() error { return nil }

func pause(_ context.Context, _ *trial, n *node, _ int) (func() error, error) {
	return n.Resume, n.Pause()
}

func kill(_ context.Context, _ *trial, n *node, _ int) (func() error, error) {
	return n.Start, n.Kill()
}

func stop(ctx context.Context, t *trial, n *node, _ int) (func() error, error) {
	// A process that has only just started has no handler for the signal yet.
	if err := t.await(ctx, n.ID+" to answer", t.answers(n)); err != nil {
		return nil, err
	}
	return n.Start, t.during(ctx, n.ID+" to stop", func(ctx context.Context) error {
		if err := n.Stop(ctx); err != nil {
			return &Violation{Check: UnexpectedExit, Detail: err.Error()}
		}
		return nil
	})
}

// cut separates a node from its peers. Clients still reach it.
func cut(_ context.Context, t *trial, n *node, _ int) (func() error, error) {
	return t.cutLinks(n, true, true)
}

// oneWay drops what a node sends to its peers, or what they send to it.
func oneWay(_ context.Context, t *trial, n *node, choice int) (func() error, error) {
	return t.cutLinks(n, choice%2 == 0, choice%2 != 0)
}

// cutLinks counts the cuts of each link, because two faults may share one.
func (t *trial) cutLinks(n *node, out, in bool) (heal func() error, err error) {
	var links [][2]int
	for _, peer := range t.others(n) {
		if out {
			links = append(links, [2]int{n.Index, peer.Index})
		}
		if in {
			links = append(links, [2]int{peer.Index, n.Index})
		}
	}
	net := t.cluster.Network()
	for _, l := range links {
		t.cuts[l]++
		err = errors.Join(err, net.Cut(l[0], l[1]))
	}
	return func() (err error) {
		for _, l := range links {
			if t.cuts[l]--; t.cuts[l] == 0 {
				err = errors.Join(err, net.Mend(l[0], l[1]))
			}
		}
		return err
	}, err
}

func transfer(ctx context.Context, t *trial, n *node, choice int) (func() error, error) {
	others := t.others(n)
	return nothing, t.transfer(ctx, n, others[choice%len(others)])
}

// errRefused: the cluster has refused what an operator asked for, as it may while nodes are down or behind.
var errRefused = errors.New("storm: the request was refused")

func (t *trial) transfer(ctx context.Context, from, to *node) error {
	return t.during(ctx, "the answer to a transfer", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		if from.Admin(ctx, api.TransferLeadership.Code, api.TransferRequest{To: to.ID}, nil) != nil {
			return errRefused
		}
		return nil
	})
}

// slowDisk makes a leader's syncs hang, and a follower's take up to three Raft timeouts each.
func slowDisk(_ context.Context, t *trial, n *node, choice int) (func() error, error) {
	if n != t.victim {
		return n.disk.delaySyncs(t.cfg.Timeout * time.Duration(1+choice%12) / 4), nil
	}
	release := n.disk.delaySyncs(time.Hour)
	relapse := n.stalledIn == n.Starts()
	n.stalledIn = n.Starts()
	return func() error {
		if err := release(); err != nil || !relapse {
			return err
		}
		// A process distrusts its disk twice as long after each stall, up to a minute. A restart ends that.
		return errors.Join(n.Kill(), n.Start())
	}, nil
}

func fullDisk(_ context.Context, _ *trial, n *node, _ int) (func() error, error) {
	return n.disk.fill()
}

// leave takes a node out of the cluster for good. An empty node of its name joins in its place.
func leave(ctx context.Context, t *trial, n *node, _ int) (func() error, error) {
	n.leaving = true
	heal := func() error {
		n.leaving = false
		return n.startEmpty()
	}
	return heal, t.during(ctx, n.ID+" to leave", func(ctx context.Context) error {
		// The request is refused during an election, and its answer may be lost when the process ends.
		for n.Running() && ctx.Err() == nil {
			_ = n.Admin(ctx, api.Leave.Code, struct{}{}, nil)
			select {
			case <-n.Done():
			case <-time.After(t.cfg.Timeout):
			}
		}
		if exit := n.Exit(); exit != "exit status 0" {
			return &Violation{Check: UnexpectedExit, Detail: fmt.Sprintf("%s left with %q", n.ID, exit)}
		}
		return nil
	})
}

// wipe kills a node, which comes back without its data and so as a new member.
func wipe(_ context.Context, _ *trial, n *node, _ int) (func() error, error) {
	return n.startEmpty, n.Kill()
}

func (n *node) startEmpty() error {
	if n.Running() {
		return fmt.Errorf("%w: %s", cluster.ErrRunning, n.ID)
	}
	if v := n.putAside(); v != nil { // wiping must not hide it
		return v
	}
	if err := n.disk.empty(); err != nil {
		return err
	}
	return n.Start()
}
