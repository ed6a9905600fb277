package tool

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
)

// settleOptions are the flags of "dlq resend" and "dlq discard".
type settleOptions struct {
	selectionFlags
	flags          cli.Flags
	discard, all   bool
	most           int64
	rate           float64
	dryRun, asJSON bool
}

// settled is what those commands did. One of the counts is set.
type settled struct {
	Group     string `json:"group"`
	Resent    *int64 `json:"resent,omitempty"`
	Discarded *int64 `json:"discarded,omitempty"`
	DryRun    bool   `json:"dryRun,omitempty"`
}

func newDLQResendCommand() *cobra.Command {
	o := new(settleOptions)
	cmd := o.command(&cobra.Command{
		Use:   "resend GROUP",
		Short: "Redeliver the dead letters of a consumer group",
		Long: `Delivers the waiting dead letters of a consumer group to its consumers again, oldest first, as if
they had never failed. Other consumer groups do not get them. The cluster stores the progress with
each copy, so each dead letter is resent once, even if the command is interrupted and run again. A
message that fails again becomes a new dead letter. Resent messages stay in the dead letter queue
until they expire.

A dead letter of a lite topic returns to the end of that lite topic, for all consumer groups. A
leader change during the command can resend it twice.`,
		Example: `  raftmq dlq resend billing --max 1      # does it work now?
  raftmq dlq resend billing --rate 100   # the others, 100 per second
  raftmq dlq resend billing --topic orders --from 2h`,
	}, "resend")
	cmd.Flags().Float64Var(&o.rate, "rate", 0,
		"resend at most this `number` of dead letters per second; 0 means no limit")
	return cmd
}

func newDLQDiscardCommand() *cobra.Command {
	o := &settleOptions{discard: true}
	cmd := o.command(&cobra.Command{
		Use:   "discard GROUP",
		Short: "Discard dead letters of a consumer group",
		Long: `Discards waiting dead letters of a consumer group: they are no longer counted, shown, exported or
resent. On a terminal, the command says how many and asks first. Their bytes stay on disk until they
expire; until then "raftmq dlq export --state discarded" prints them.`,
		Example: `  raftmq dlq discard billing --id AA4F8B1AE90504F5E570CB5266BB7C0B
  raftmq dlq discard billing --to 7d --dry-run
  raftmq dlq discard billing --all`,
	}, "discard")
	cmd.Flags().BoolVar(&o.all, "all", false, "discard all waiting dead letters")
	setting.NotFromEnv(cmd.Flags(), "all")
	return cli.Confirming(cmd)
}

func (o *settleOptions) command(cmd *cobra.Command, verb string) *cobra.Command {
	cmd.Args = groupArgument
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return o.run(cmd, args[0]) }
	o.flags.Register(cmd, 30*time.Second, "how long to try to "+verb+" a message")
	o.register(cmd)
	fs := cmd.Flags()
	fs.Int64Var(&o.most, "max", 0, verb+" at most this `number` of dead letters, the oldest; 0 means no limit")
	fs.BoolVar(&o.dryRun, "dry-run", false, "print how many dead letters are selected, and change nothing")
	fs.BoolVar(&o.asJSON, "json", false, "print JSON")
	return completing(cmd, cli.GroupNames)
}

func (o *settleOptions) validate(cmd *cobra.Command) error {
	switch err := o.read(cmd, time.Now()); {
	case err != nil:
		return err
	case o.most < 0:
		return setting.FlagError("max", o.most, "allowed: 0 and more")
	case !(o.rate >= 0):
		return setting.FlagError("rate", o.rate, "allowed: 0 and more")
	case o.all && !o.All():
		return errors.New("--all contradicts the flags that select dead letters")
	case o.discard && !o.all && o.All():
		return errors.New("say which dead letters to discard: --id, --offset, --topic, --tag, --key, --text, " +
			"--from, --to, or --all")
	}
	return nil
}

func (o *settleOptions) run(cmd *cobra.Command, group string) error {
	if err := o.validate(cmd); err != nil {
		return err
	}
	chosen, err := o.choose(cmd, group)
	if err != nil {
		return err
	}
	for _, id := range chosen.Settled {
		cmd.PrintErrf("raftmq: dead letter %s was resent or discarded before, and stays so\n", id)
	}
	n := chosen.Count()
	if o.dryRun || n == 0 {
		return o.report(cmd, group, n)
	}
	if o.discard {
		if err := o.flags.Put(cmd, cli.Question{
			Loss: []string{fmt.Sprintf("Group %s would never get %d of its %s.", group, n,
				result.Counted(chosen.Waiting, "waiting dead letter"))},
			Action: "Discard " + result.Counted(n, "dead letter"),
		}); err != nil {
			return err
		}
	}
	return o.flags.Open(cmd, func(ctx context.Context, s *cli.Session) (err error) {
		a, bar := adminclient.New(s.Cluster), result.NewBar(cmd.ErrOrStderr(), cmd.Name()+"ing", result.Number)
		pace := adminclient.Pace{Rate: o.rate, Patience: o.flags.Timeout, Progress: bar.Set}
		if !o.discard && o.All() { // this works at every feature level
			n, err = a.DeadLetters().Resend(ctx, group, o.most, pace)
		} else {
			n, err = a.DeadLetters().Settle(ctx, chosen, o.discard, pace)
		}
		bar.Erase()
		if err != nil && ctx.Err() == nil {
			err = s.GaveUp(ctx, err)
		}
		return errors.Join(err, o.report(cmd, group, n))
	})
}

func (o *settleOptions) choose(cmd *cobra.Command, group string) (chosen *adminclient.Chosen, err error) {
	err = o.flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
		a, err := o.reachDeadLetters(ctx, s, group, o.flags.Timeout)
		if err != nil {
			return err
		}
		bar := result.NewBar(cmd.ErrOrStderr(), "searching", result.Number)
		defer bar.Erase()
		chosen, err = a.DeadLetters().Choose(ctx, group, &o.Selection, o.most, bar.Set)
		if err != nil || o.discard || chosen.Count() == 0 {
			return err
		}
		bar.Erase()
		parent, err := a.Lite().ParentOf(ctx, group)
		if parent != "" {
			s.Warn("a resent lite message returns to the end of its lite topic, so all consumer groups of " + parent +
				" get it")
		}
		if unseen(err) {
			return nil
		}
		return err
	})
	return chosen, err
}

func (o *settleOptions) report(cmd *cobra.Command, group string, n int64) error {
	is, done := settled{Group: group, Resent: &n, DryRun: o.dryRun}, "resent"
	if o.discard {
		is.Resent, is.Discarded, done = nil, &n, "discarded"
	}
	if o.asJSON {
		return result.WriteJSON(cmd.OutOrStdout(), is)
	}
	if o.dryRun {
		done = "would be " + done + "; nothing was changed (--dry-run)"
	}
	return result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "%s of %s %s\n", result.Counted(n, "dead letter"), group, done))
}
