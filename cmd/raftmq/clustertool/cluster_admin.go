package clustertool

import (
	"cmp"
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

func newClusterTransferCommand() *cobra.Command {
	var request api.TransferRequest
	var group scope
	var cmd *cobra.Command
	cmd, _ = cli.NodeCommand(&cobra.Command{
		Use:   "transfer",
		Short: "Transfer leadership to another node",
		Long: `Transfers leadership to the named node, or to the voter with the most recent log, and prints the new
leader. If that voter does not respond or is far behind, the transfer is refused and the leader
keeps accepting writes.

Writes pause during the election, usually for tens of milliseconds. RocketMQ's clients ask for
routes every 30 s. Until they do, the old leader refuses their writes. With --forward it forwards
them to the new leader for that time, so no send fails. Clients behind "raftmq gateway" and gRPC
clients follow the new leader at once.`,
		Example: "  raftmq cluster transfer --to n2 --forward",
		Args:    cobra.NoArgs,
	}, cli.NeedLeader, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		addrs, err := group.addresses(ctx, addrs, request.To)
		if err != nil {
			return err
		}
		var a api.TransferAnswer
		if err := client.Operate(ctx, addrs, api.TransferLeadership, request, &a); err != nil {
			return err
		}
		result.Set(out, a)
		if a.From == a.Leader {
			return result.Wrote(fmt.Fprintf(out, "%s leads already\n", a.Leader))
		}
		defer cmd.PrintErrln(effectOnProducers(request, a))
		return result.Wrote(fmt.Fprintf(out, "%s is now the leader; the previous leader was %s\n", a.Leader, a.From))
	})
	cmd.Flags().StringVar(&request.To, "to", "", "`node id` of the voter to make leader")
	cmd.Flags().BoolVar(&request.Forward, "forward", false,
		"let the old leader forward writes until clients have asked for new routes")
	group.register(cmd, "`name` of the broker group, if there are several and --to is not given")
	return cmd
}

// effectOnProducers says what producers notice of a transfer.
func effectOnProducers(request api.TransferRequest, a api.TransferAnswer) string {
	const failures = "Sends of producers that connect directly can fail for up to 30 s"
	switch {
	case a.ForwardMillis > 0:
		return fmt.Sprintf("%s forwards writes for the next %d s; keep it running.", a.From, a.ForwardMillis/1000)
	case request.Forward:
		return fmt.Sprintf("%s, because %s runs a release that does not know --forward.", failures, a.From)
	}
	return failures + ". A transfer with --forward avoids that."
}

func newClusterRemoveCommand() *cobra.Command {
	var force bool
	cmd, flags := cli.NodeCommand(&cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a permanently lost node from the cluster",
		Long: `Removes a node whose machine is permanently lost. Until then, a failed node stays a member and
counts towards the size of the majority. The removal is refused while the node is running, or if too
few of the remaining nodes respond to the leader. The cluster needs about 10 s to notice that a node
has stopped, and the command waits for that. A removed node that comes back joins as a new member.

--force removes a running node. It is then kept out until you run "raftmq cluster add NODE" or start
it with an empty data folder. For a node that you can reach, prefer "raftmq node leave".`,
		Example: "  raftmq cluster remove n3",
		Args:    cobra.ExactArgs(1),
	}, cli.NeedLeader, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		addrs, err := scope("").addresses(ctx, addrs, args[0])
		if err != nil {
			return err
		}
		if err := client.Operate(ctx, addrs, api.RemoveNode, api.RemoveRequest{
			NodeID: args[0],
			Force:  force,
		}, nil); err != nil {
			return err
		}
		result.Set(out, result.Fields{"removed": args[0]})
		_, err = fmt.Fprintf(out, "%s is removed\n", args[0])
		return err
	})
	cmd.Flags().BoolVar(&force, "force", false, "remove the node even if it is running")
	return flags.ConfirmFirst(cmd, func(_ context.Context, _ *adminclient.Client, args []string) (cli.Question, error) {
		return removal(args[0]), nil
	})
}

// removal is the question before a node stops being a member.
func removal(node string) cli.Question {
	return cli.Question{
		Loss:   []string{"The cluster would keep one copy less of all messages."},
		Action: "Remove " + node + " permanently from the cluster",
	}
}

func newClusterSnapshotCommand() *cobra.Command {
	var group scope
	cmd, _ := cli.NodeCommand(&cobra.Command{
		Use:   "snapshot",
		Short: "Take a Raft snapshot on every node now",
		Long: `Takes a Raft snapshot on every node and compacts its Raft log. Nodes do this automatically as the
log grows, so normal operation does not need this command.`,
		Example: "  raftmq cluster snapshot",
		Args:    cobra.NoArgs,
	}, cli.NeedNode, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		nodes, err := group.ask(ctx, addrs)
		if err != nil {
			return err
		}
		failed, taken := false, []api.SnapshotAnswer{}
		w := result.Table(out)
		fmt.Fprintln(w, "NODE\tSNAPSHOT AT")
		for _, n := range nodes {
			if n.Status == nil {
				failed = true
				fmt.Fprintf(w, "%s\tno answer at %s: %s\n", nodeName(&n), cmp.Or(n.Address, n.BrokerGroup), n.Error)
				continue
			}
			var a api.SnapshotAnswer
			if err := client.Operate(ctx, []string{n.Address}, api.TakeSnapshot, api.Empty{}, &a); err != nil {
				failed = true
				fmt.Fprintf(w, "%s\tfailed: %v\n", n.Status.NodeID, err)
				continue
			}
			fmt.Fprintf(w, "%s\t%d\n", a.NodeID, a.Index)
			taken = append(taken, a)
		}
		result.Set(out, taken)
		return cli.Reported(w.Flush(), failed)
	})
	group.register(cmd, onlyOneGroup)
	return cmd
}
