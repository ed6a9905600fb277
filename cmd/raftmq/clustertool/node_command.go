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
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

func newNodeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Administer a node",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	leave, flags := cli.NodeCommand(&cobra.Command{
		Use:   "leave",
		Short: "Remove a running node from its cluster and stop it",
		Long: `Asks the node at the first address to leave its cluster permanently. The node transfers leadership,
is removed from the members and exits with status 0. If it is the leader, run "raftmq node drain"
first so that no send fails. To stop a node that will come back, use "raftmq node drain" and SIGTERM
instead: it then stays a member. A node that has left joins again if it is started, unless it has
--cluster-size-file: then it needs an empty data folder.`,
		Example: "  raftmq node leave --name-servers 10.0.0.3:9876",
		Args:    cobra.NoArgs,
	}, cli.NeedLeader, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		status, err := survey.Fetch(ctx, addrs[0])
		if err != nil {
			return err
		}
		if err := client.Operate(ctx, addrs[:1], api.Leave, api.Empty{}, nil); err != nil {
			return err
		}
		result.Set(out, result.Fields{"left": status.NodeID})
		_, err = fmt.Fprintf(out, "%s has left the cluster and is stopping\n", status.NodeID)
		return err
	})
	flags.OneNode = true
	flags.ConfirmFirst(leave, func(ctx context.Context, _ *adminclient.Client, _ []string) (cli.Question, error) {
		addrs, _ := flags.Addresses() // they have been checked
		status, err := survey.Fetch(ctx, addrs[0])
		if err != nil {
			return cli.Question{}, err
		}
		return removal(status.NodeID), nil
	})
	cmd.AddCommand(leave, newNodeDrainCommand(), newNodeAdvertiseCommand())
	return cmd
}

func newNodeDrainCommand() *cobra.Command {
	var cancelIt, detach, force bool
	var routes time.Duration
	var cmd *cobra.Command
	cmd, flags := cli.NodeCommand(&cobra.Command{
		Use:   "drain",
		Short: "Prepare a node to stop without failed sends",
		Long: `Asks the node at the first address to transfer leadership, if it is the leader, and waits until it
can be stopped with SIGTERM without clients noticing. RocketMQ's clients ask for routes every 30 s
and send to the old leader until then, so a draining node forwards their writes to the new leader.
Producers may also be using the node's standby port. The command returns when all clients have had
time to ask for routes. A node that has not led recently and whose standby port is not in use is
ready at once. The command fails if the other voters are no majority without this node.

The node stays a member, and keeps draining until it stops or you run the command with --cancel.`,
		Example: `  raftmq node drain --name-servers 10.0.0.1:9876 && systemctl restart raftmq
  raftmq node drain --name-servers 10.0.0.1:9876 --cancel`,
		Args: cobra.NoArgs,
	}, cli.NeedNode, 3*time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		var s api.DrainStatus
		ask := func() error {
			request := api.DrainRequest{Cancel: cancelIt, Force: force}
			return client.Operate(ctx, addrs[:1], api.Drain, request, &s)
		}
		if err := ask(); err != nil {
			return err
		}
		if cancelIt {
			result.Set(out, result.Fields{"drained": false, "status": s})
			_, err := fmt.Fprintf(out, "%s is not drained any more\n", s.NodeID)
			return err
		}
		if !detach {
			bar := result.NewBar(cmd.ErrOrStderr(), "draining", nil)
			if err := awaitDrained(ctx, &s, routes, ask, bar); err != nil {
				return err
			}
		}
		result.Set(out, result.Fields{"drained": survey.Drained(s, routes), "status": s})
		_, err := fmt.Fprintf(out, "%s is drained: %s\n", s.NodeID, survey.DescribeDrain(s))
		return err
	})
	flags.OneNode = true
	cmd.Flags().BoolVar(&cancelIt, "cancel", false, "stop draining and return the node to normal service")
	cmd.Flags().BoolVar(&force, "force", false, "drain even if the cluster has no majority without the node")
	cmd.Flags().BoolVar(&detach, "detach", false, "do not wait for the clients")
	cmd.Flags().DurationVar(&routes, "clients-ask-every", survey.RoutesEvery,
		"`duration` between two route requests of a client")
	return cmd
}

// awaitDrained calls ask, which renews s, until clients no longer need the node.
func awaitDrained(
	ctx context.Context, s *api.DrainStatus, routes time.Duration, ask func() error, bar *result.Bar,
) error {
	defer bar.Erase()
	for !survey.Drained(*s, routes) {
		bar.Wait(survey.DrainTime(*s, routes))
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s may still be needed by clients: %s; it keeps draining", s.NodeID,
				survey.DescribeDrain(*s))
		case <-time.After(200 * time.Millisecond):
		}
		if err := ask(); err != nil { // again also because leadership may have come back
			return err
		}
	}
	return nil
}
