// Package restoretool has "raftmq topic restore", which copies one topic's messages from a backup into a topic of a
// running cluster. It reads the backup's log, and sends as a producer does.
//
// It keeps no state. Each copy names its original, and a run first reads which messages the target has (identity.go).
// So the same command continues an interrupted run, from any machine, and a finished one changes nothing.
package restoretool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

const help = `Copies the messages that a topic has in a backup into a topic of a running cluster, with their
order, ids, keys, tags and properties. PLACE is a folder or s3://NAME/PREFIX. The topic may have
been deleted or purged before the backup's restore point. A target that does not exist gets the
topic's former settings. Tiered messages are copied from a restore point in the cluster's bucket
that is older than the purge or the deletion.

The copies are new messages at the end of their queues, so every consumer group gets them, also if
it has consumed the originals. Messages that the target has already are left out. So if the command
is interrupted, run it again with the same --from. Do not run it twice at the same time.

The consumer groups that had read a deleted topic get offsets in it again, before the first copy.

Times are those at which the messages entered the topic. Without --to, timer messages that had not
arrived are copied too, and wait for their time.

With several broker groups, the backups of all are merged by time, including retired broker groups.
With --point, only the one at PLACE is read.`

// options are the command's arguments.
type options struct {
	topic, into string
	from, to    int64 // ms; the range is [from, to)
	choice      backup.Choice
	dryRun      bool
}

// noEnd is options.to without --to.
const noEnd = math.MaxInt64

func (o *options) inRange(millis int64) bool { return millis >= o.from && millis < o.to }

// NewCommand returns "restore", a subcommand of "topic".
func NewCommand() *cobra.Command {
	var flags cli.Flags
	var o options
	var from, to, at string
	cmd := &cobra.Command{
		Use:   "restore TOPIC PLACE",
		Short: "Copy a topic's messages from a backup into a running cluster",
		Long:  help,
		Example: `  raftmq topic restore orders /backup/raftmq --dry-run
  raftmq topic restore orders /backup/raftmq --from 09:00 --to 09:30 --into orders-replay`,
		Args: cobra.ExactArgs(2),
	}
	store := cli.BucketFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := o.complete(args[0], from, to, at); err != nil {
			return err
		}
		return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
			sources, err := openSources(ctx, store, args[1], &o, cmd.OutOrStdout())
			if err != nil {
				return backup.WithOffer(ctx, err)
			}
			r := &restore{options: o, out: cmd.OutOrStdout()}
			r.bar = result.NewBar(cmd.ErrOrStderr(), "reading the backup", api.FormatBytes)
			r.target = &target{session: s, admin: adminclient.New(s.Cluster), topic: o.into, timeout: flags.Timeout}
			if err = r.explain(ctx, r.run(ctx, sources)); r.began {
				result.Set(r.out, &r.outcome)
			}
			return err
		})
	}
	flags.Register(cmd, time.Minute, "how long to retry while the cluster refuses messages; 0 means no limit")
	fs := cmd.Flags()
	fs.StringVar(&o.into, "into", "", "the `topic` that gets the copies (default the same name)")
	fs.StringVar(&from, "from", "", "copy from this `time` on: 2h (ago), 18:30 or 2027-03-01T08:00:00Z; it may be "+
		"before the restore point's oldest message (default all that the restore point has)")
	fs.StringVar(&to, "to", "", "copy only what was stored before this `time`")
	fs.StringVar(&at, "at", "", "use the newest restore point up to this `time` (default the newest)")
	fs.StringVar(&o.choice.Point, "point", "",
		"use the restore point with this `name`; raftmq cluster restore --list has them")
	fs.BoolVar(&o.dryRun, "dry-run", false, "only count what would be copied")
	return result.Flag(cmd)
}

// complete takes the arguments that are given as texts, and checks all.
func (o *options) complete(topic, from, to, at string) error {
	o.topic, o.into, o.from, o.to = topic, cmp.Or(o.into, topic), 0, noEnd
	now := time.Now()
	for _, f := range []struct {
		name, text string
		set        func(time.Time)
	}{
		{"from", from, func(t time.Time) { o.from = max(t.UnixMilli(), 1) }},
		{"to", to, func(t time.Time) { o.to = t.UnixMilli() }},
		{"at", at, func(t time.Time) { o.choice.At = t }},
	} {
		if f.text == "" {
			continue
		}
		t, err := adminclient.ParseTime(f.text, now)
		if err != nil {
			return setting.FlagError(f.name, f.text, "allowed: "+err.Error())
		}
		f.set(t)
	}
	switch {
	case o.from >= o.to:
		return fmt.Errorf("--from %s is not before --to %s", timeText(o.from), timeText(o.to))
	case at != "" && o.choice.Point != "":
		return setting.FlagError("at", at, "contradicts --point: give one of them")
	case record.IsSystemTopic(o.topic):
		return fmt.Errorf("%s is a system topic, which cannot be copied", o.topic)
	case !record.ValidTopic(o.into) || record.IsSystemTopic(o.into) || record.OfGroup(o.into):
		return fmt.Errorf("%q cannot get the copies: name a topic of an application with --into", o.into)
	}
	return nil
}

func timeText(millis int64) string { return time.UnixMilli(millis).UTC().Format(backup.TimeLayout) }

// rangeText returns the flags of the range, with times that do not depend on the clock.
func (o *options) rangeText() (text string) {
	if o.from > 0 {
		text += " --from " + timeText(o.from)
	}
	if o.to != noEnd {
		text += " --to " + timeText(o.to)
	}
	return text
}

// outcome is the command's result. In a dry run it counts what would be copied.
type outcome struct {
	Topic   string `json:"topic"`
	Into    string `json:"into"`
	Point   string `json:"point"`
	DryRun  bool   `json:"dryRun"`
	Created bool   `json:"created"`
	// Copied counts the messages that were copied, and Timers those of them that had not arrived as timer messages.
	Copied int64 `json:"copied"`
	Timers int64 `json:"timers"`
	// Oldest and Newest are the store times of the other originals.
	Oldest time.Time `json:"oldest,omitzero"`
	Newest time.Time `json:"newest,omitzero"`
	// The remaining counts are of messages that were left out: the target has them, they have no body, they waited for
	// a delay level, or their transactions were open.
	Present int64 `json:"present"`
	Empty   int64 `json:"empty"`
	Delayed int64 `json:"delayed"`
	Open    int64 `json:"openTransactions"`
	// ConsumerGroups have offsets before the copies.
	ConsumerGroups []string `json:"consumerGroups,omitempty"`
	Gaps           []gap    `json:"gaps,omitempty"`
}

func (c *outcome) print(out io.Writer) {
	verb := "copied"
	if c.DryRun {
		verb = "would be copied"
	}
	fmt.Fprintf(out, "%s %s to %s", result.Counted(c.Copied, "message"), verb, c.Into)
	if !c.Oldest.IsZero() {
		fmt.Fprintf(out, ", stored from %s to %s", timeText(c.Oldest.UnixMilli()), timeText(c.Newest.UnixMilli()))
	}
	fmt.Fprintln(out)
	for _, line := range []struct {
		count int64
		text  string
	}{
		{c.Timers, "of these, timer messages that had not arrived"},
		{c.Present, "left out because " + c.Into + " has them"},
		{c.Empty, "left out because they have no body"},
		{c.Delayed, "left out because they were waiting for a delay level"},
		{c.Open, "left out because their transactions were open"},
	} {
		if line.count > 0 {
			fmt.Fprintf(out, "%s: %d\n", line.text, line.count)
		}
	}
	for _, g := range c.Gaps {
		fmt.Fprintf(out, "the backup has a gap: it lacks any messages that broker group %s stored between %s and %s\n",
			g.BrokerGroup, timeText(g.From.UnixMilli()), timeText(g.To.UnixMilli()))
	}
}

// explain prints the outcome, and adds to an error how to go on.
func (r *restore) explain(ctx context.Context, err error) error {
	if r.bar.Erase(); !r.began {
		return backup.WithOffer(ctx, err)
	}
	var damage *backup.Damage
	switch {
	case err == nil:
		r.outcome.print(r.out)
		return nil
	case errors.As(err, &damage):
		r.outcome.print(r.out)
		return fmt.Errorf("%w\nto go on behind the damage, give a later --from, and --to", backup.WithOffer(ctx, err))
	case ctx.Err() != nil:
		err = errors.New("interrupted")
	}
	again := "run the command again"
	if text := r.rangeText(); text != "" {
		again += " with" + text
	}
	return fmt.Errorf("%w\n%s copied so far; to continue, %s", err, result.Counted(r.outcome.Copied, "message"), again)
}
