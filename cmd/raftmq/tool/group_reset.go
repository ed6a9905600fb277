package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// resetOptions are the flags of "group reset".
type resetOptions struct {
	topic     string
	liteTopic string
	to        string
	shiftBy   int64
	queue     int32
	broker    string
	dryRun    bool
	asJSON    bool
	flags     cli.Flags
}

func newGroupResetCommand() *cobra.Command {
	var o resetOptions
	cmd := &cobra.Command{
		Use:   "reset GROUP",
		Short: "Reset a consumer group's offsets in a topic",
		Long: `Sets the offsets of a consumer group in one queue or all queues of a topic, and prints them. Online
push consumers need not be stopped: they resume from the new offsets within 60 s. Pull consumers
must be stopped first. An offset outside a queue's range is replaced by the nearest offset in the
range.

--to takes first, last, an offset or a time. A time is 2026-12-24T18:30, 18:30 (today), 2h (two
hours ago), RocketMQ's 2026-12-24#18:30:00:000, or milliseconds since 1970. The consumer group
resumes with the first message that was stored at that time or later.

For a consumer group that pops, --shift-by N skips the N oldest messages of a queue that the
consumer group has not finished, and repeats nothing. With --to, the finished messages behind the
new offset are redelivered.

A consumer group that is bound to a topic of type LITE moves in all lite topics, or with
--lite-topic in one of them. An offset and --shift-by need --lite-topic.

On a terminal, a reset that skips messages says how many and asks first.`,
		Example: `  raftmq group reset billing --topic orders --to 2h --dry-run
  raftmq group reset billing --topic orders --to last            # skip the backlog
  raftmq group reset billing --topic orders --queue 3 --shift-by 1   # skip one offset`,
		Args: groupArgument,
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) },
	}
	o.flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	fs := cmd.Flags()
	fs.BoolVar(&o.asJSON, "json", false, "print JSON")
	fs.StringVar(&o.topic, "topic", "", "`topic` in which to reset the consumer group")
	fs.StringVar(&o.to, "to", "", "where to resume: first (earliest), last (latest), an offset or a `time`")
	fs.Int64Var(&o.shiftBy, "shift-by", 0, "move forward by this number of `messages`, or back if it is negative")
	fs.Int32Var(&o.queue, "queue", -1, "reset only the queue with this `id`; -1 means all queues")
	liteTopicFlag(fs, &o.liteTopic, "reset only the lite topic with this `name`")
	fs.StringVar(&o.broker, "broker-group", "", "reset only the queues in the broker group with this `name`")
	fs.BoolVar(&o.dryRun, "dry-run", false, "print what would change, and change nothing")
	_ = cmd.RegisterFlagCompletionFunc("to", cobra.FixedCompletions([]string{"first", "last"},
		cobra.ShellCompDirectiveNoFileComp))
	return completing(cli.Confirming(cmd), cli.GroupNames)
}

func (o *resetOptions) run(cmd *cobra.Command, group string) error {
	now := time.Now()
	to, err := o.target(cmd, now)
	if err != nil {
		return err
	}
	if o.liteTopic != "" {
		return o.runLite(cmd, group, to)
	}
	var r *adminclient.Reset
	bound := false
	if err := o.flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
		bound, err = a.Lite().IsBound(ctx, group, o.topic)
		if bound || err != nil {
			return err
		}
		if r, err = a.Offsets().PlanReset(ctx, group, o.topic, o.queue, to); err == nil {
			err = r.Narrow(o.broker, o.queue >= 0)
		}
		return err
	}); err != nil {
		return err
	}
	if bound {
		return o.runLite(cmd, group, to)
	}
	doubt := doubtfulTarget(o.to, to, r, now)
	question := resetLoss(r, doubt)
	if doubt != "" && question.Action != "" && (o.dryRun || !cli.WillAsk(cmd)) {
		cmd.PrintErrln("raftmq: " + doubt)
	}
	if !o.dryRun && r.Needed() {
		if err := o.flags.Put(cmd, question); err != nil {
			return err
		}
		// The plan is not made again, so messages that arrived during the question are not skipped.
		if err := o.flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
			return a.Offsets().ApplyReset(ctx, r)
		}); err != nil {
			return err
		}
	}
	if o.asJSON {
		return result.WriteJSON(cmd.OutOrStdout(), r)
	}
	if err := writeReset(cmd.OutOrStdout(), r); err != nil {
		return err
	}
	if r.OnlyWaits() {
		cmd.PrintErrln("raftmq: " + disconnectedNote(o.dryRun))
	}
	return nil
}

// disconnectedNote explains the effect of a reset that changes no stored offset.
func disconnectedNote(dryRun bool) string {
	const whom = " a disconnected clustering push consumer, unless another member reads its queues first"
	if dryRun {
		return "the reset would still move" + whom
	}
	return "the reset still moves" + whom
}

// target reads the flags.
func (o *resetOptions) target(cmd *cobra.Command, now time.Time) (to adminclient.Target, err error) {
	if err := checkTopic(o.topic); err != nil {
		return to, err
	}
	if o.queue < -1 {
		return to, setting.FlagError("queue", o.queue, "allowed: the id of a queue, or -1 for all")
	}
	shift := cmd.Flags().Changed("shift-by")
	switch {
	case o.to == "" && !shift:
		return to, errors.New("say where the group continues: --to first, last, an offset or a time, or --shift-by")
	case o.to != "" && shift:
		return to, errors.New("--to contradicts --shift-by")
	case shift:
		return adminclient.Target{Shift: o.shiftBy}, nil
	}
	switch to, err = adminclient.ParseTarget(o.to, now); {
	case errors.Is(err, adminclient.ErrNegativeOffset):
		return to, setting.FlagError("to", o.to, err.Error()+"; --shift-by goes back from where the group is")
	case err != nil:
		return to, setting.FlagError("to", o.to, err.Error())
	}
	return to, nil
}

func checkTopic(name string) error {
	if name == "" {
		return setting.Required("topic", "the name of a topic")
	}
	if err := adminclient.CheckName(name, remoting.MaxTopicLen); err != nil {
		return setting.FlagError("topic", name, err.Error())
	}
	return nil
}

func writeReset(out io.Writer, r *adminclient.Reset) error {
	w := result.Table(out)
	fmt.Fprintln(w, "TOPIC\tQUEUE\tFROM\tTO\tCHANGE")
	limited := 0
	for _, q := range r.Queues {
		change := "-"
		if q.From != q.To {
			change = fmt.Sprintf("%+d", q.To-q.From)
		} else if q.Unset {
			change = "new"
		}
		if q.Limited {
			limited++
			change += " *"
		}
		fmt.Fprintf(w, "%s\t%s/%d\t%d\t%d\t%s\n", r.Topic, q.Broker, q.Queue, q.From, q.To, change)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if limited > 0 {
		fmt.Fprintln(out, "* the nearest offset that the queue has")
	}
	if slices.ContainsFunc(r.Queues, adminclient.ResetQueue.Uneven) {
		skipped, repeated, _ := r.Effects()
		fmt.Fprintf(out, "messages skipped: %d; finished messages that are redelivered: %d\n", skipped, repeated)
	}
	text := fmt.Sprintf("reset of %s: its new offsets are stored", r.Group)
	switch {
	case !r.Changes():
		text = fmt.Sprintf("nothing changes: %s is there already", r.Group)
	case !r.Applied:
		text = "nothing was changed (--dry-run)"
	case r.Notified > 0:
		text = fmt.Sprintf("reset of %s: notified %s, which will resume from the new offsets within 60 s", r.Group,
			result.Counted(r.Notified, "consumer"))
	}
	return result.Wrote(fmt.Fprintln(out, text))
}
