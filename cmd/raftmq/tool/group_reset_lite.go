package tool

import (
	"context"
	"fmt"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

// runLite is "group reset" for a consumer group that reads lite topics.
func (o *resetOptions) runLite(cmd *cobra.Command, group string, to adminclient.Target) error {
	if o.queue >= 0 {
		return fmt.Errorf("--queue does not apply to lite topics; --lite-topic resets %s in one of them", group)
	}
	var r *adminclient.LiteReset
	if err := o.flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
		r, err = a.Lite().PlanReset(ctx, api.LiteScope{Topic: o.topic, Group: group, Name: o.liteTopic}, o.broker, to)
		return err
	}); err != nil {
		return err
	}
	if doubt := doubtfulTarget(o.to, to, new(adminclient.Reset), time.Now()); doubt != "" {
		cmd.PrintErrln("raftmq: " + doubt)
	}
	for _, note := range r.Notes {
		cmd.PrintErrln("raftmq: " + note)
	}
	outcome := "nothing was changed (--dry-run)"
	if !o.dryRun {
		if err := o.flags.Put(cmd, liteResetLoss(r, to)); err != nil {
			return err
		}
		if err := o.flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
			return a.Lite().ApplyReset(ctx, r)
		}); err != nil {
			return err
		}
		outcome = "reset of " + group + ": its new offsets are stored"
	}
	if o.asJSON {
		return result.WriteJSON(cmd.OutOrStdout(), r)
	}
	return result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "%s of %s; messages skipped: %d; finished messages that are "+
		"redelivered: %d\n%s\n", result.Counted(r.Names, "lite topic"), r.Topic, r.Skipped, r.Repeated, outcome))
}

// liteResetLoss is the question before a reset that skips messages.
func liteResetLoss(r *adminclient.LiteReset, to adminclient.Target) cli.Question {
	if r.Skipped == 0 {
		return cli.Question{}
	}
	skipped := result.Counted(r.Skipped, "message")
	loss := []string{fmt.Sprintf("Group %s would never get %s of topic %s. The reset covers %s.", r.Group, skipped,
		r.Topic, result.Counted(r.Names, "lite topic"))}
	if to.Last {
		loss = append(loss, "It also skips the messages that arrive until you confirm.")
	}
	return cli.Question{Action: "Skip " + skipped, Loss: loss}
}
