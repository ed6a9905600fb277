package storm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/liteapp"
	"raftmq/jepsen/workload"
)

// trial is one cluster from its start to its last check. One goroutine runs it.
type trial struct {
	*storm
	number, size int
	dir          string
	cluster      *cluster.Cluster
	nodes        []*node
	home         []*node // of the home group, if the nodes are a further broker group
	guestKind    workload.Kind
	guest        *guest       // nil while none runs
	lite         *liteapp.App // likewise
	load         *load
	cuts         map[[2]int]int // by link: the number of faults that have cut it
	report       Report

	round   int
	victim  *node  // of this round
	leader  *node  // that was last seen to take writes
	term    uint64 // of leader
	settled bool   // all nodes had caught up when the last round ended
	// timer is called at each look at the cluster until it reports that it is done; nil for none.
	timer func() (done bool, err error)
}

// mostLogBytes is the size of the commit log at which a cluster is replaced, so that its disks keep free space.
const mostLogBytes = tmpfsBytes / 4

func newTrial(s *storm, number, size int) *trial {
	return &trial{
		storm:  s,
		number: number,
		size:   size,
		cuts:   map[[2]int]int{},
		dir:    filepath.Join(s.cfg.Dir, fmt.Sprintf("cluster-%d", number)),
		report: Report{Clusters: map[int]int{size: 1}, Faults: map[string]FaultCount{}, Guests: map[string]int{}},
	}
}

// run returns an error if the trial could not be made. Violations are in its report.
func (t *trial) run(ctx context.Context) error {
	if err := t.open(); err != nil {
		return errors.Join(err, t.close(false))
	}
	err := t.rounds(ctx)
	if ctx.Err() != nil {
		return errors.Join(ctx.Err(), t.close(false))
	}
	if err != nil {
		t.failed.Store(true)
	}
	// A node that has healed itself or has ended explains most other failures, so that comes first.
	found := t.inspectNodes()
	var one *Violation
	var several violations
	switch {
	case errors.As(err, &one):
		found, err = append(found, one), nil
	case errors.As(err, &several):
		found, err = append(found, several...), nil
	}
	for _, v := range found {
		v.Round, v.Dir = t.round, t.dir
		if !slices.Contains(t.report.Violations, *v) {
			t.report.Violations = append(t.report.Violations, *v)
		}
	}
	return errors.Join(err, t.close(t.cfg.Keep || err != nil || len(found) > 0))
}

func (t *trial) open() (err error) {
	cfg := cluster.Config{Nodes: t.size, Dir: t.dir, Binary: t.cfg.Binary, Flags: t.cfg.serverFlags()}
	if t.number%3 == 0 { // a former leader then passes the waiting writes on
		cfg.Flags = append([]string{"--forward-writes"}, cfg.Flags...)
	}
	cfg.WithHome, cfg.Gateways = t.cfg.TwoGroups, cluster.GatewaysIf(t.cfg.Gateways)
	cfg.Secure = t.cfg.Secure
	if t.cfg.Features {
		if t.guestKind, err = t.cfg.guestKind(t.number); err != nil {
			return err
		}
		cfg.Flags = append(t.featureFlags(), cfg.Flags...)
	}
	if _, err := os.Stat(t.dir); err == nil {
		dir := t.dir
		t.dir = "" // not this trial's to remove
		return fmt.Errorf("%s exists already; remove it or choose another folder", dir)
	}
	if t.machine.links {
		if cfg.Network, err = cluster.NewNamespaces(cfg.Places()); err != nil {
			return err
		}
	}
	if t.cluster, err = cluster.New(cfg); err != nil {
		if cfg.Network != nil {
			err = errors.Join(err, cfg.Network.Close())
		}
		return err
	}
	for _, process := range t.cluster.AllNodes() {
		n := &node{Node: process}
		if n.Index <= t.size {
			t.nodes = append(t.nodes, n)
		} else {
			t.home = append(t.home, n)
		}
		// FUSE costs much processor time, so only the first node has it.
		faulty := n.Index == 1 && t.machine.fuse
		if faulty {
			n.Flags = []string{"--disk-stall-timeout", max(time.Second, 5*t.cfg.Timeout).String()}
		}
		if n.disk, err = openDisk(n.DataDir, t.machine.tmpfs, faulty); err != nil {
			return err
		}
	}
	if t.load, err = newLoad(filepath.Join(t.dir, "history.jsonl"), t.cfg.Seed, t.number); err != nil {
		return err
	}
	t.load.gateways = t.cluster.Gateways()
	return t.cluster.StartAll()
}

// close ends the processes and removes the cluster's folder, unless it is to be kept.
func (t *trial) close(keep bool) (err error) {
	for _, n := range t.nodes {
		err = errors.Join(err, n.disk.release()) // a process cannot end while its sync hangs
	}
	t.lite.Close()
	err = errors.Join(err, t.guest.close())
	if t.cluster != nil {
		err = errors.Join(err, t.cluster.Close())
	}
	if t.load != nil {
		err = errors.Join(err, t.load.close())
		t.report.Acknowledged, t.report.LongestStall = t.load.totals()
	}
	for _, n := range t.allNodes() {
		n.hangUp()
		err = errors.Join(err, n.disk.close(keep))
	}
	if keep || err != nil {
		return err
	}
	return os.RemoveAll(t.dir)
}

func (t *trial) rounds(ctx context.Context) error {
	t.load.describe(t.cfg.Seed, t.nodes)
	if err := t.settle(ctx); err != nil {
		return err
	}
	ctx, err := t.signIn(ctx)
	if err != nil {
		return err
	}
	plan := newPlanner(t.cfg.Seed, t.number, t.faults)
	for {
		if err := t.nextTopic(ctx); err != nil {
			return err
		}
		for range t.cfg.CheckEvery {
			t.round++
			r := plan.next()
			healHome, err := t.strikeHome(ctx, r)
			if err == nil {
				err = t.play(ctx, r)
			}
			if err == nil {
				err = healHome()
			}
			if err != nil {
				return err
			}
			if t.over() {
				break
			}
		}
		status := t.leader.status()
		last := t.over() || t.round >= t.cfg.Rounds || status.LogMax-status.LogMin > mostLogBytes
		if last && t.cfg.Features {
			if err := t.awaitOffload(ctx); err != nil {
				return err
			}
		}
		if err := t.check(ctx, last); err != nil || last {
			return err
		}
	}
}

func (t *trial) allNodes() []*node { return slices.Concat(t.nodes, t.home) }

// others are all nodes but n.
func (t *trial) others(n *node) []*node {
	return slices.DeleteFunc(slices.Clone(t.nodes), func(o *node) bool { return o == n })
}

// prepare makes the cluster ready for a round's fault, and reports whether the leader is one that it can strike.
func (t *trial) prepare(ctx context.Context, f *fault) (ok bool, err error) {
	if f.alone && !t.settled {
		if err := t.settle(ctx); err != nil {
			return false, err
		}
	}
	faulty := t.nodes[0]
	if t.leader == faulty || f.name != slowDiskFault && (f.name != fullDiskFault || t.machine.tmpfs) {
		return true, nil
	}
	from := t.leader
	if err := t.transfer(ctx, from, faulty); err != nil && !errors.Is(err, errRefused) {
		return false, err
	}
	err = t.settle(ctx)
	t.report.count(transferFault, t.leader != from)
	return t.leader == faulty, err
}

// play makes one round.
func (t *trial) play(ctx context.Context, r round) error {
	if ok, err := t.prepare(ctx, r.fault); !ok || err != nil {
		return err
	}
	victim, term := t.leader, t.term
	t.victim = victim
	op := t.load.rec.Begin(history.Op{
		Kind:    history.Fault,
		Process: "storm",
		Fault:   r.fault.name,
		Node:    victim.ID,
		Queue:   -1,
		Offset:  -1,
		Detail:  fmt.Sprintf("round %d, term %d", t.round, term),
	})
	defer t.load.rec.End(op)
	t.load.connect(ctx, victim, r.inFlight+r.early+r.waiting)
	if err := t.strikeSecond(ctx, r, op); err != nil {
		return err
	}
	t.load.burst(ctx, victim, r.inFlight)
	if r.fault.name == transferFault { // it is over when strike returns, so its requests cannot come later
		t.load.burst(ctx, victim, r.waiting)
	}
	heal, err := r.fault.strike(ctx, t, victim, r.choice)
	if errors.Is(err, errRefused) {
		op.Detail += ", refused"
		err = nil
	} else if err == nil {
		t.load.burst(ctx, victim, r.early)
		err = errors.Join(t.restartGateway(op), t.hold(ctx, r, term))
	}
	if err != nil {
		return err
	}
	if r.fault.name != transferFault {
		t.load.burst(ctx, victim, r.waiting)
		time.Sleep(time.Millisecond) // the requests reach the victim's sockets
	}
	if err := heal(); err != nil {
		return err
	}
	op.Outcome, t.victim = history.OK, nil
	err = t.resume(ctx, r)
	t.report.count(r.fault.name, t.term > term)
	return err
}

// gatewayKillEvery is the number of rounds in which one gateway is killed.
const gatewayKillEvery = 7

// restartGateway kills a gateway in some rounds, while that gateway holds requests, and starts it again.
func (t *trial) restartGateway(op *history.Op) error {
	gateways := t.cluster.Gateways()
	if len(gateways) == 0 || t.round%gatewayKillEvery != 0 {
		return nil
	}
	g := gateways[t.round%len(gateways)]
	op.Detail += ", with kill of " + g.ID
	return errors.Join(g.Kill(), g.Start())
}

// strikeSecond strikes a follower, if the round has a second fault, and sets the timer that heals it.
func (t *trial) strikeSecond(ctx context.Context, r round, op *history.Op) error {
	if r.second == nil {
		return nil
	}
	others := t.others(t.victim)
	n := others[r.choice/2%len(others)]
	if r.second.name == slowDiskFault {
		if n = t.nodes[0]; n == t.victim {
			return nil
		}
	}
	heal, err := r.second.strike(ctx, t, n, r.choice)
	if err != nil {
		return err
	}
	op.Detail += fmt.Sprintf(", with %s of %s", r.second.name, n.ID)
	t.report.countAtFollower(r.second.name)
	until := time.Now().Add(time.Duration(r.secondFor * float64(t.cfg.Timeout)))
	t.timer = func() (bool, error) {
		if time.Now().Before(until) {
			return false, nil
		}
		return true, heal()
	}
	return nil
}

// hold lets the fault last until another node has acknowledged a message. Where the others may lack a majority
// without the victim, or the victim may keep the leadership, it ends after some time in any case.
func (t *trial) hold(ctx context.Context, r round, term uint64) error {
	began, limit := time.Now(), r.fault.limit
	if !t.settled || r.fault.name == transferFault {
		limit = 15 * t.cfg.Timeout
	}
	replaced := func() bool { return t.term > term && t.load.acknowledgedIn() > term }
	err := t.await(ctx, "another leader", func() bool { return replaced() || limit > 0 && time.Since(began) > limit })
	if err != nil || !replaced() {
		return err
	}
	t.load.commit(ctx, t.leader)
	t.load.burst(ctx, t.leader, 3)
	if !r.outrun {
		return nil
	}
	return t.outrun(ctx, t.leader)
}

// outrun sends the leader enough for a snapshot and gives it two seconds to take one; it looks once per second.
func (t *trial) outrun(ctx context.Context, leader *node) error {
	snapshot := leader.status().SnapshotIndex
	err := t.during(ctx, "large messages", func(ctx context.Context) error { t.load.bulk(ctx, leader); return nil })
	if err != nil {
		return err
	}
	began := time.Now()
	return t.await(ctx, "a snapshot", func() bool {
		return leader.status().SnapshotIndex != snapshot || time.Since(began) > 2*time.Second
	})
}

// resume waits until the second fault is healed too and a message is acknowledged, and, unless the round is in a
// hurry, until all nodes have caught up.
func (t *trial) resume(ctx context.Context, r round) error {
	if err := t.await(ctx, "the end of the second fault", func() bool { return t.timer == nil }); err != nil {
		return err
	}
	t.settled = false
	if err := t.awaitWrite(ctx); err != nil || r.hurry {
		return err
	}
	return t.settle(ctx)
}
