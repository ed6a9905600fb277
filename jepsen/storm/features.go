package storm

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen/checker"
	"raftmq/jepsen/cluster"
	"raftmq/jepsen/history"
	"raftmq/jepsen/workload"
)

// A guest sends guestRate messages per second, and at least guestLeast: its checks refuse a history with too little.
const guestRate, guestLeast = 20, 100

// notForGuests are the checks that judge by the times of a nemesis, or that the storm makes itself.
var notForGuests = []string{"delay not kept", "healthy group stalled", "leader deposed without cause",
	"unknown outcomes", "logs differ"}

// GuestChecks returns the checks for a workload that runs beside faults which its history does not list.
func GuestChecks(kind string) []string {
	return slices.DeleteFunc(checker.Checks(kind),
		func(name string) bool { return slices.Contains(notForGuests, name) })
}

// guest is a workload of the chaos runs that sends beside the rounds between two checks, with a topic and a history
// of its own.
type guest struct {
	workload.Workload
	rec      *history.Recorder
	faults   *history.Op // all rounds count as one fault in its history
	stop     context.CancelFunc
	produced chan error
}

// guestKind returns the workload of a cluster's guests.
func (c *Config) guestKind(number int) (workload.Kind, error) {
	names := []string{checker.GRPC, checker.States, checker.Transaction, checker.GRPCDedup, checker.Batch,
		checker.Delay, checker.Pop}
	if c.TwoGroups {
		names = []string{checker.Spread, checker.Reshare, checker.States, checker.Transaction, checker.GRPCDedup}
	}
	if c.Gateways {
		names = slices.Insert(names, 0, checker.Pipeline)
	}
	return workload.KindOf(names[(number-1)%len(names)])
}

func (t *trial) bucket() string { return filepath.Join(t.dir, "backup") }

// localTime is how long messages stay in the log before they move to the bucket. Deduplication covers only the log, so
// this time outlasts the retries of a send.
const localTime = 20 * time.Second

// featureFlags turn the backup and tiered storage on, and set what the guests need.
func (t *trial) featureFlags() []string {
	return append([]string{
		"--bucket", t.bucket(), "--backup-interval", "500ms",
		"--tiered-storage", "--file-reserved-time", localTime.String(), "--clean-resource-interval", "1s",
	}, t.guestKind.Flags...)
}

// tieredSegments returns the number of segments that are only in the bucket. They outlast the cluster.
func (t *trial) tieredSegments() (count int) {
	for _, n := range t.nodes {
		if tiered := n.status().Tiered; tiered != nil {
			count = max(count, tiered.Segments)
		}
	}
	return count
}

// awaitOffload makes sure that the last check of a short-lived cluster reads from the bucket too.
func (t *trial) awaitOffload(ctx context.Context) error {
	return t.await(ctx, "a segment in the bucket", func() bool { return t.tieredSegments() > 0 })
}

// countFeatures notes how much the cluster has used POP and tiered storage so far.
func (t *trial) countFeatures() {
	f := &t.report.Features
	f.TieredSegments = t.tieredSegments()
	f.Popped = len(t.load.rec.Select(func(op *history.Op) bool {
		pops := op.Group == popGroup(op.Topic, false) || op.Group == popGroup(op.Topic, true)
		return op.Kind == history.Receive && pops
	}))
}

// useFeatures gives the topic of the next rounds a quota and a retention that it does not reach, and starts a guest.
func (t *trial) useFeatures(ctx context.Context) error {
	topic := t.load.topic()
	for _, args := range [][]string{
		{"quota", "set", topic + "*", "--max-stored", "1GiB", "--max-send-rate", "100MiB", "--max-queues", "100"},
		{"topic", "set", topic, "--retention", "2h"},
	} {
		if err := t.persist(ctx, "raftmq "+strings.Join(args, " "), func(ctx context.Context) error {
			_, err := cluster.Output(t.cluster.Command(ctx, args...))
			return err
		}); err != nil {
			return err
		}
	}
	topic += "-guest"
	rec, err := history.Create(filepath.Join(t.dir, topic+".jsonl"))
	if err != nil {
		return err
	}
	g := &guest{rec: rec, produced: make(chan error, 1)}
	g.Workload = workload.New(t.cluster, rec, workload.Config{
		Kind:       t.guestKind.Name,
		Topic:      topic,
		Queues:     queues,
		Producers:  2,
		Rate:       guestRate,
		Client:     workload.Raw,
		Attributes: []string{"+reserve.time=2h"},
		Seed:       t.cfg.Seed + uint64(t.round),
	})
	info := g.Info()
	info.Seed, info.Began, info.Gateways = t.cfg.Seed, rec.Began().UnixMilli(), t.cfg.Gateways
	info.Checks = GuestChecks(info.Workload)
	for _, n := range t.nodes {
		info.Nodes = append(info.Nodes, n.ID)
	}
	rec.Add(history.Op{Kind: history.Header, Outcome: history.OK, Run: &info})
	g.faults = rec.Begin(history.Op{Kind: history.Fault, Process: "storm", Fault: "storm", Queue: -1, Offset: -1})
	producing, stop := context.WithCancel(ctx)
	g.stop, t.guest = stop, g
	if err := t.during(ctx, "the start of "+topic, g.SetUp); err != nil {
		g.produced <- nil
		return err
	}
	go func() { g.produced <- g.Produce(producing) }()
	return nil
}

// acknowledged counts the guest's sends that have succeeded.
func (g *guest) acknowledged() int {
	return len(g.rec.Select(func(op *history.Op) bool { return op.Kind == history.Send && op.Outcome == history.OK }))
}

// restGuest ends the guest's sends once it has made enough.
func (t *trial) restGuest(ctx context.Context) error {
	t.guest.faults.Outcome = history.OK
	t.guest.rec.End(t.guest.faults)
	enough := func() bool { return t.guest.acknowledged() >= guestLeast }
	if err := t.await(ctx, "the guest's sends", enough); err != nil {
		return err
	}
	t.report.Guests[t.guestKind.Name] += t.guest.acknowledged()
	return t.during(ctx, "the guest's last sends", t.guest.rest)
}

// rest ends the guest's sends and waits for them.
func (g *guest) rest(context.Context) error {
	g.stop()
	err := <-g.produced
	g.produced <- err
	return err
}

// close ends a guest that was not finished, or does nothing if g is nil.
func (g *guest) close() error {
	if g == nil {
		return nil
	}
	_ = g.rest(context.Background()) // the trial has failed already
	g.Close()
	_, err := g.rec.Close()
	return err
}

// delivered counts the messages that the guest's groups have got, each once for a group.
func (g *guest) delivered() int {
	seen := map[[2]string]bool{}
	for _, op := range g.rec.Select(func(op *history.Op) bool { return op.Kind == history.Receive }) {
		seen[[2]string{op.Group, op.Value}] = true
	}
	return len(seen)
}

// awaitConsumers lets the guest's consumers finish and closes them. It waits as long as they get new messages: a group
// that was offline, or an orderly one that leaves messages unanswered, may need more than the storm's patience.
func (t *trial) awaitConsumers(ctx context.Context) (err error) {
	const quiet = patience * 2 / 3 // a whole turn of this length without a new message ends the wait
	g := t.guest
	consuming, stop := context.WithCancel(ctx)
	finished := make(chan struct{}, 1)
	go func() { g.AwaitDelivered(consuming); finished <- struct{}{} }()
	for before, now := -1, g.delivered(); err == nil && now > before; before, now = now, g.delivered() {
		began := time.Now()
		over := func() bool { return len(finished) > 0 || time.Since(began) > quiet }
		err = t.await(ctx, "the guest's consumers", over)
	}
	stop()
	<-finished
	if err != nil {
		return err
	}
	return t.during(ctx, "the end of the guest's consumers", func(context.Context) error { g.Close(); return nil })
}

// finishGuest lets the guest's consumers finish, reads its topic from every node, and judges its history.
func (t *trial) finishGuest(ctx context.Context) error {
	g := t.guest
	err := t.awaitConsumers(ctx)
	if err == nil {
		err = t.compareLogs(ctx, t.nodes)
	}
	if err == nil {
		err = t.during(ctx, "the guest's messages", func(ctx context.Context) error { g.Drain(ctx); return nil })
	}
	if err != nil {
		return err
	}
	t.guest = nil
	ops, err := g.rec.Close()
	if err != nil {
		return err
	}
	return Judge(ops, "workload "+t.guestKind.Name+": ")
}

// checkBackup waits for a point that has the whole log, and lets restore verify it.
func (t *trial) checkBackup(ctx context.Context) error {
	place := t.bucket()
	if t.cfg.TwoGroups {
		place = filepath.Join(place, "groups", cluster.BrokerGroup)
	}
	end := t.leader.status().LogMax
	var damage error
	err := t.persist(ctx, "a backup of the whole log", func(ctx context.Context) error {
		var point struct{ Backup struct{ LogEnd int64 } }
		out, err := cluster.Output(t.cluster.LocalCommand(ctx, "cluster", "restore", place, "--check", "--json"))
		if err == nil {
			err = json.Unmarshal(out, &point)
		}
		if err != nil {
			damage = &Violation{Check: BackupDamaged, Detail: err.Error()}
		} else if point.Backup.LogEnd < end {
			return fmt.Errorf("the newest point ends at %d, and the log at %d", point.Backup.LogEnd, end)
		}
		return nil
	})
	return cmp.Or(err, damage)
}
