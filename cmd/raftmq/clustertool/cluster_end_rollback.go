package clustertool

import (
	"context"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

func newClusterEndRollbackCommand() *cobra.Command {
	var group scope
	cmd, flags := cli.NodeCommand(&cobra.Command{
		Use:   "end-rollback",
		Short: "Stop checking consumers for offsets from before a restore",
		Long: `After a restore, a recovery or a return to volume snapshots, a broker group is marked as rolled
back. It then moves back each consumer that may have an offset of lost messages. "raftmq cluster
status" shows the mark, which ends by itself when retention has deleted the older messages.

This command ends the mark now, and dismisses the reports of suspected rollbacks. Use it when all
consumers have returned and the status names no consumer that may still have lost messages, or when
no message was lost. Such a consumer can otherwise skip new messages, and so does a consumer that
returns later with an offset of lost messages.`,
		Example: "  raftmq cluster end-rollback",
		Args:    cobra.NoArgs,
	}, cli.NeedLeader, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		addrs, err := group.addresses(ctx, addrs, "")
		if err != nil {
			return err
		}
		var ended api.RollbackEnded
		if err := client.Operate(ctx, addrs, api.EndRollback, api.Empty{}, &ended); err != nil {
			return err
		}
		result.Set(out, ended)
		return result.Wrote(fmt.Fprintln(out, endedText(ended)))
	})
	group.register(cmd, "`name` of the broker group, if there are several")
	return flags.ConfirmFirst(cmd, func(context.Context, *adminclient.Client, []string) (cli.Question, error) {
		return cli.Question{
			Loss:   []string{"A consumer that still has lost messages or their offsets can skip new messages."},
			Action: "Stop checking the offsets of consumers",
		}, nil
	})
}

func endedText(ended api.RollbackEnded) string {
	switch {
	case ended.Marked:
		return "the broker group is no longer marked as rolled back"
	case ended.Suspicions > 0:
		return "the reports of a suspected rollback are dismissed"
	}
	return "the broker group is not marked as rolled back"
}
