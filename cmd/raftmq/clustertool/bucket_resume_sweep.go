package clustertool

import (
	"context"
	"fmt"
	"io"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// NewBucketResumeSweepCommand returns "resume-sweep", a subcommand of "bucket".
func NewBucketResumeSweepCommand() *cobra.Command {
	var group scope
	var cmd *cobra.Command
	cmd, _ = cli.NodeCommand(&cobra.Command{
		Use:   "resume-sweep",
		Short: "Let this cluster delete expired tiered messages from the bucket again",
		Long: `The sweep deletes the objects of tiered storage that the cluster no longer needs. It pauses after a
restart of all nodes, a restore, a recovery, a new generation of the backup, or a change of --bucket
or --bucket-endpoint. The cluster could then be a copy whose original still needs these objects.

This command says that no other copy of the cluster needs the bucket, whether that copy runs, is
stopped or is cut off. Never run it for a clone or a rehearsal that has production's bucket, and do
not put it into a start script. On a terminal, the command asks first.`,
		Example: `  raftmq bucket resume-sweep`,
		Args:    cobra.NoArgs,
	}, cli.NeedLeader, 0, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		nodes, err := group.ask(ctx, addrs)
		if err != nil {
			return err
		}
		if cli.WillAsk(cmd) {
			question := cli.Question{
				Loss:   []string{"Any other copy of this cluster with the same bucket can lose its tiered messages."},
				Action: "Resume the sweep",
			}
			if err := question.PutUntil(ctx, cmd, "in this cluster"); err != nil {
				return err
			}
		}
		return eachGroup(out, nodes, func(out io.Writer, g survey.BrokerGroup) error {
			return resumeSweep(ctx, out, g)
		})
	})
	group.register(cmd, onlyOneGroup)
	return cli.Confirming(cmd)
}

func resumeSweep(ctx context.Context, out io.Writer, g survey.BrokerGroup) error {
	if err := client.Operate(ctx, g.Addresses(), api.ResumeSweep, api.Empty{}, &api.Empty{}); err != nil {
		return err
	}
	result.Set(out, result.Fields{"resumed": true})
	return result.Wrote(fmt.Fprintln(out, "the sweep runs, and deletes what nothing has needed for --backup-keep"))
}
