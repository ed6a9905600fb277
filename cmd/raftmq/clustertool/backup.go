package clustertool

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/pace"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/objects"
	"raftmq/fsm/objects/bucket"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

func newClusterBackupCommand() *cobra.Command {
	var from string
	var group scope
	var rate setting.SizeFlag
	var newGeneration bool
	var keep time.Duration
	var store *bucket.Config
	var cmd *cobra.Command
	cmd, _ = cli.NodeCommand(&cobra.Command{
		Use:   "backup PLACE",
		Short: "Copy the cluster's messages, offsets and settings into a folder or a bucket",
		Long: `Adds a restore point to the backups in a folder or in s3://NAME/PREFIX, while the cluster runs. A
restore point holds the commit log and all tables (topics, consumer groups, consumer offsets and so
on) as they were at one moment. Any node can be the source; the default is a follower. All bytes are
verified against the node's checksums.

Only new data is copied, so an interrupted backup resumes when you run the command again. The
restore points of earlier runs stay for --backup-keep after a newer one was written, and the command
says what it deletes. The backup records that time, and a run without the flag never shortens it. To
restore the backup, use "raftmq cluster restore". With the server's setting --bucket, the
leader writes a continuous backup.

The command and the leader stop with an error if the place does not fit the cluster: the data folders
were rolled back to an earlier copy, a restore with --replace has taken the place over, or the
leader's place is empty now. --new-generation says that this cluster is the right one. It keeps the
existing restore points, and the leader continues by itself. Without such an error it has no effect.

Each further broker group has its restore points in PLACE/groups/NAME. The broker groups are copied
one after the other, so their restore points are not of one moment.`,
		Example: `  raftmq cluster backup /backup/raftmq --name-servers 10.0.0.1:9876
  raftmq cluster backup /backup/raftmq --from n3 --rate 50MiB
  raftmq cluster backup s3://backups/mq --bucket-endpoint https://s3.example.com --bucket-keys keys.yml`,
		Args: cobra.ExactArgs(1),
	}, cli.NeedNode, 0, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		if keep < 0 {
			return setting.FlagError("backup-keep", keep.String(), "must not be negative")
		}
		if _, err := store.Open(args[0]); err != nil {
			return err
		}
		nodes, err := group.ask(ctx, addrs)
		if err != nil {
			return err
		}
		groups := survey.Split(nodes)
		if len(groups) > 1 && from != "" &&
			!slices.ContainsFunc(groups, func(g survey.BrokerGroup) bool { return g.Has(from) }) {
			return fmt.Errorf("--from %s: there is no such node", from)
		}
		return eachGroup(out, nodes, func(out io.Writer, g survey.BrokerGroup) error {
			node := from
			if len(groups) > 1 && !g.Has(from) {
				node = ""
			}
			src, err := findSource(g.Nodes, node)
			if err != nil {
				return err
			}
			defer src.close()
			view := survey.View(g.Nodes)
			to, err := store.Open(backup.PlaceOf(args[0], view.BrokerGroup, view.HomeGroup))
			if err != nil {
				return err
			}
			t := &backup.Transfer{
				From:          src,
				To:            to,
				Manual:        true,
				Rate:          int64(rate),
				Uploads:       4,
				NewGeneration: newGeneration,
				Remedy:        store.Remedy(args[0]),
			}
			if setting.OnCommandLine(cmd.Flags(), "backup-keep") {
				t.Keep = &keep
			} else { // The variable may be meant for the server, so it never shortens a backup.
				t.LeastKeep = keep
			}
			var job pace.Job
			if !cmd.Flags().Changed("rate") {
				job = src.copying.Job()
			}
			bar := result.NewBar(cmd.ErrOrStderr(), "copying", api.FormatBytes)
			return runBackup(objects.Throttle(ctx, job), t, out, bar)
		})
	})
	cmd.Flags().StringVar(&from, "from", "", "the node to copy, by its `node id`")
	cmd.Flags().Var(&rate, "rate",
		"maximum `size` to read per second, or 0 for no limit; by default the backup slows down while messages arrive")
	cmd.Flags().DurationVar(&keep, "backup-keep", backup.DefaultKeep,
		"how long a restore point of this command stays after a newer one was written; 0 keeps only the newest")
	cmd.Flags().BoolVar(&newGeneration, "new-generation", false,
		"continue with this cluster in a place that was emptied, was taken over, or is ahead after a rollback")
	setting.NotFromEnv(cmd.Flags(), "new-generation")
	group.register(cmd, onlyOneGroup)
	store = cli.BucketFlags(cmd)
	cmd.Flags().StringVar(&store.Encryption, "bucket-encryption", "",
		"`kind` of server-side encryption: "+bucket.Encryptions)
	return cmd
}

// runBackup runs a transfer and prunes its target, and tells how far it is and what came of it.
func runBackup(ctx context.Context, t *backup.Transfer, out io.Writer, bar *result.Bar) error {
	began := time.Now()
	due := began.Add(2 * time.Second)
	t.Progress = func(done, total int64) {
		bar.Set(done, total)
		if bar == nil && t.Fetched > 0 && time.Now().After(due) {
			due = time.Now().Add(5 * time.Second)
			fmt.Fprintf(out, "copied %s, %s to come\n", api.FormatBytes(t.Fetched), api.FormatBytes(total-done))
		}
	}
	t.Differs = func(name string) {
		bar.Erase()
		fmt.Fprintf(out, "%s differs from the cluster's data and is copied again\n", t.To.Where(name))
	}
	m, err := t.Run(ctx)
	bar.Erase()
	if err != nil && t.Fetched > 0 {
		return fmt.Errorf("%w\nthe backup is not complete; run the command again to resume", err)
	} else if err != nil {
		return err
	}
	result.Set(out, m)
	fmt.Fprintf(out,
		"backup of cluster %s (%s) in %s: Raft index %d, log [%d, %d), %s copied and %s kept from before, in %v\n",
		m.ClusterName, m.BrokerGroupID, t.To.Where(""), m.RaftIndex, m.LogMin, m.LogEnd, api.FormatBytes(t.Fetched),
		api.FormatBytes(t.Kept), time.Since(began).Round(100*time.Millisecond))
	if t.Missed > 0 {
		fmt.Fprintf(out, "%s of messages came and were deleted since the former point, so no point has them\n",
			api.FormatBytes(t.Missed))
	}
	if t.LeavesTierBehind() {
		fmt.Fprintln(out, "tiered messages are not copied: a restore also needs the folder tier/ of the cluster's "+
			"bucket, and this restore point does not keep the cluster from deleting objects there")
	}
	if t.Began > 0 {
		fmt.Fprintf(out, "this cluster continues the backup as generation %d; no restore point was deleted\n", t.Began)
		return nil
	}
	if src, ok := t.From.(*source); ok {
		t.ClockError = src.clockAhead
	}
	keep := m.Keep()
	pruned, err := t.Prune(ctx, keep)
	if pruned != (backup.Pruned{}) {
		fmt.Fprintf(out, "deleted %s beyond --backup-keep %s, and %s of messages that the cluster no longer has\n",
			result.Counted(pruned.Points, "point"), quantity.FormatDuration(keep), api.FormatBytes(pruned.Forgotten))
	}
	if err != nil {
		return fmt.Errorf("the backup is complete, but old points are not deleted: %w", err)
	}
	return nil
}

// source is the nodes that a backup is copied from. The tables come from one; log bytes, which are
// the same on all, from any.
type source struct {
	addrs []string // the one to ask first is the first
	conn  *client.Client
	at    int // of addrs, conn's
	peer  string
	// clockAhead is how far this machine's clock is ahead of the node's. Restore points expire only by both clocks.
	clockAhead time.Duration
	copying    pace.Copy
	inZeros    bool // The last bytes were zeros, so the next bytes are worth the cost of compressing them.
}

// clockTolerance is the difference that counts as none. It includes the time that the tables take to arrive.
const clockTolerance = 10 * time.Minute

// findSource prefers a follower that has caught up.
func findSource(nodes []survey.Node, from string) (*source, error) {
	s := &source{peer: "backup-" + rand.Text()}
	rank := func(n survey.Node) int {
		switch {
		case n.Status.NodeID == from:
			return 0
		case n.Status.NeverVotes: // It is in another site.
			return 3
		case n.Status.Ready:
			return 2
		}
		return 1
	}
	well := slices.DeleteFunc(slices.Clone(nodes), func(n survey.Node) bool {
		return n.Status == nil || !n.Status.CaughtUp
	})
	slices.SortStableFunc(well, func(a, b survey.Node) int { return rank(a) - rank(b) })
	for _, n := range well {
		s.addrs = append(s.addrs, n.Address)
	}
	switch {
	case len(well) == 0 && survey.Leader(nodes) == nil:
		return nil, cli.NoLeader(nodes)
	case len(well) == 0:
		return nil, errors.New("no node has caught up with its cluster")
	case from != "" && well[0].Status.NodeID != from:
		return nil, fmt.Errorf("--from %s: there is no such node, or it has not caught up; raftmq cluster "+
			"status shows the nodes", from)
	}
	return s, nil
}

func (s *source) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.conn.Wait()
		s.conn = nil
	}
}

// sourceRounds is how often all nodes are tried before a request is given up.
const sourceRounds = 5

// ask runs f with a connection, on the next node when one fails.
func (s *source) ask(ctx context.Context, f func(c *client.Client) error) error {
	var errs []error
	for try := range sourceRounds * len(s.addrs) {
		if try > 0 && try%len(s.addrs) == 0 {
			select {
			case <-ctx.Done():
				return errors.Join(append(errs, ctx.Err())...)
			case <-time.After(time.Second):
			}
			errs = nil
		}
		err := s.askOne(ctx, f)
		if err == nil {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if errors.Is(err, client.ErrLogOutside) {
			err = fmt.Errorf("%w: %w", backup.ErrExpired, err)
		}
		errs = append(errs, fmt.Errorf("%s: %w", s.addrs[s.at], err))
		s.close()
		s.at = (s.at + 1) % len(s.addrs)
	}
	return errors.Join(errs...)
}

// requestTimeout is how long one node may take for one piece.
const requestTimeout = 30 * time.Second

func (s *source) askOne(ctx context.Context, f func(c *client.Client) error) (err error) {
	if s.conn == nil {
		if s.conn, err = client.Dial(ctx, s.addrs[s.at]); err != nil {
			s.conn = nil
			return err
		}
	}
	return f(s.conn)
}

// Start implements backup.Source.
func (s *source) Start(ctx context.Context) (*backup.Moment, error) {
	var start api.BackupStart
	var head []byte
	err := s.ask(ctx, func(c *client.Client) (err error) {
		if err = client.Call(ctx, c.Invoke, api.StartBackup, api.Empty{}, &start); err == nil {
			head, err = fetchTables(ctx, c, &start)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	now := time.Now()
	if ahead := now.Sub(time.UnixMilli(start.Millis)); start.Millis != 0 && ahead > clockTolerance {
		s.clockAhead = ahead
	}
	return backup.NewMoment(&backup.Manifest{
		BrokerGroupID: start.BrokerGroupID,
		ClusterName:   start.ClusterName,
		BrokerName:    start.BrokerName,
		SegmentSize:   start.SegmentSize,
		Time:          now.UTC().Truncate(time.Millisecond),
		Node:          start.NodeID,
		RaftmqVersion: start.Version,
		Level:         command.Level(start.Level),
		RaftIndex:     start.Index,
		RaftTerm:      start.Term,
		LogMin:        start.LogMin,
		LogEnd:        start.LogEnd,
	}, head)
}

// fetchTables copies the tables.
func fetchTables(ctx context.Context, c *client.Client, start *api.BackupStart) ([]byte, error) {
	var state []byte
	for int64(len(state)) < start.StateBytes {
		var part api.Raw
		request := api.BackupState{Snapshot: start.Snapshot, Offset: int64(len(state))}
		if err := client.Call(ctx, c.Invoke, api.GetBackupState, request, &part); err != nil {
			return nil, fmt.Errorf("copy the tables: %w", err)
		}
		if len(part) == 0 {
			break
		}
		state = append(state, part...)
	}
	if got := backup.Sum(state); int64(len(state)) != start.StateBytes || got != start.StateCRC {
		return nil, fmt.Errorf("tables of %d bytes with checksum %s, expected %d with %s", len(state), got,
			start.StateBytes, start.StateCRC)
	}
	return state, nil
}

// Sum implements backup.Source.
func (s *source) Sum(ctx context.Context, from, to int64) (sum uint32, err error) {
	err = s.ask(ctx, func(c *client.Client) (err error) {
		ctx, cancel := client.WithPatience(ctx, requestTimeout)
		defer cancel()
		sum, _, err = c.LogSum(ctx, remoting.LogRange{Offset: from, Length: to - from, Peer: s.peer})
		return err
	})
	return sum, err
}

// Read implements backup.Source.
func (s *source) Read(ctx context.Context, p []byte, offset int64) (n int, err error) {
	err = s.ask(ctx, func(c *client.Client) error {
		ctx, cancel := client.WithPatience(ctx, requestTimeout)
		defer cancel()
		request := remoting.LogRange{Offset: offset, Length: int64(len(p)), Peer: s.peer, Compressed: s.inZeros}
		part, response, err := c.LogRange(ctx, request)
		s.inZeros = record.OnlyZeros(part[len(part)/2:])
		s.copying.Note(len(part), response.MaxOffset)
		if n = copy(p, part); err == nil && n == 0 {
			err = fmt.Errorf("%w: nothing at %d", client.ErrLogOutside, offset)
		}
		return err
	})
	return n, err
}
