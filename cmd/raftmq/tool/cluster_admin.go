package tool

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/admin/survey"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// adminCommand is a command that asks one node for one thing.
func adminCommand(
	cmd *cobra.Command, needs need, timeout time.Duration,
	run func(ctx context.Context, addrs []string, out io.Writer, args []string) error,
) (*cobra.Command, *toolFlags) {
	flags := new(toolFlags)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		try, err := flags.attempt(needs)
		if err != nil {
			return err
		}
		ctx, cancel := cli.UntilSignal(cmd)
		defer cancel()
		if flags.timeout > 0 {
			var end context.CancelFunc
			ctx, end = context.WithTimeout(ctx, flags.timeout)
			defer end()
		}
		return try.run(ctx, func(ctx context.Context) error { return run(ctx, try.addrs, cmd.OutOrStdout(), args) })
	}
	flags.register(cmd, timeout, "how long to wait for the answer; 0 for ever")
	return result.Flag(cmd), flags
}

func newClusterTransferCommand() *cobra.Command {
	var to string
	cmd, _ := adminCommand(&cobra.Command{
		Use:   "transfer",
		Short: "Hand leadership to another node",
		Long: `Hands leadership to the named node, or to the voter that is most caught up, and
prints the new leader. A voter that does not answer or lacks much of the Raft log is refused, and
the leader keeps taking writes. Writes pause for the time of an election that is won at once,
usually some ten milliseconds. RocketMQ's clients, which ask for routes every 30 s, are refused by
the old leader until then, unless the servers run with --forward-writes. "raftmq node drain" on the
leader hands over without that.`,
		Example: "  raftmq cluster transfer --to n2",
		Args:    cobra.NoArgs,
	}, needLeader, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		var a remoting.TransferAnswer
		if err := client.Operate(ctx, addrs, remoting.RequestTransferLeadership, remoting.TransferRequest{To: to},
			&a); err != nil {
			return err
		}
		result.Set(out, a)
		if a.From == a.Leader {
			return wrote(fmt.Fprintf(out, "%s leads already\n", a.Leader))
		}
		return wrote(fmt.Fprintf(out, "%s leads now, before it was %s\n", a.Leader, a.From))
	})
	cmd.Flags().StringVar(&to, "to", "", "`node id` of the voter to make leader")
	return cmd
}

func newClusterRemoveCommand() *cobra.Command {
	var force bool
	cmd, _ := adminCommand(&cobra.Command{
		Use:   "remove NODE",
		Short: "Take a node that is gone out of the cluster",
		Long: `Takes a node out of the cluster's configuration: one whose machine is gone. A failed
node stays a member until then, and counts for the majority. It is refused while the node is alive,
and when too few of those that stay answer the leader. After a node has stopped, the others need some
ten seconds to notice: the command waits for that. A node that comes back later joins again as a
newcomer.

--force removes a node that is alive. It is then kept out until "raftmq cluster add NODE", or until
it comes without its data. A node that can be reached should rather leave: raftmq node leave.`,
		Example: "  raftmq cluster remove n3",
		Args:    cobra.ExactArgs(1),
	}, needLeader, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		if err := client.Operate(ctx, addrs, remoting.RequestRemoveNode, remoting.RemoveRequest{
			NodeID: args[0],
			Force:  force,
		}, nil); err != nil {
			return err
		}
		result.Set(out, result.Fields{"removed": args[0]})
		_, err := fmt.Fprintf(out, "%s is removed\n", args[0])
		return err
	})
	cmd.Flags().BoolVar(&force, "force", false, "also if the node is alive")
	return cmd
}

func newClusterSnapshotCommand() *cobra.Command {
	cmd, _ := adminCommand(&cobra.Command{
		Use:   "snapshot",
		Short: "Take a Raft snapshot on every node now",
		Long: `Takes a Raft snapshot on every node and compacts its Raft log. Nodes do that by
themselves, by the size of the log; there is no need for it in daily work.`,
		Example: "  raftmq cluster snapshot",
		Args:    cobra.NoArgs,
	}, needNode, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		nodes := survey.Ask(ctx, addrs, askTime, true)
		if survey.FirstAnswer(nodes) == nil {
			return noLeader(nodes)
		}
		failed, taken := false, []remoting.SnapshotAnswer{}
		w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
		fmt.Fprintln(w, "NODE\tSNAPSHOT AT")
		for _, n := range nodes {
			if n.Status == nil {
				failed = true
				fmt.Fprintf(w, "%s\tno answer at %s: %s\n", nodeName(&n), n.Address, n.Error)
				continue
			}
			var a remoting.SnapshotAnswer
			if err := client.Operate(ctx, []string{n.Address}, remoting.RequestSnapshot, struct{}{}, &a); err != nil {
				failed = true
				fmt.Fprintf(w, "%s\tfailed: %v\n", n.Status.NodeID, err)
				continue
			}
			fmt.Fprintf(w, "%s\t%d\n", a.NodeID, a.Index)
			taken = append(taken, a)
		}
		result.Set(out, taken)
		return reported(w.Flush(), failed)
	})
	return cmd
}

// reported is err, or cli.ErrReported when a command has said itself what failed.
func reported(err error, failed bool) error {
	if err == nil && failed {
		return cli.ErrReported
	}
	return err
}

// wrote is the error of a Fprintf.
func wrote(_ int, err error) error { return err }
