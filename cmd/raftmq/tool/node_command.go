package tool

import (
	"context"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/admin/survey"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newNodeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "node",
		Short: "Administer a node",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	leave, _ := adminCommand(&cobra.Command{
		Use:   "leave",
		Short: "Make a node leave its cluster for good and end",
		Long: `Asks the node at the first address to leave: it hands leadership over, is taken out
of the configuration, announces by gossip that it leaves, and ends with status 0. Drain it first
(raftmq node drain) if it leads and clients must not notice. To stop a node that comes back later,
use "raftmq node drain" and SIGTERM: it stays a member then.`,
		Example: "  raftmq node leave --name-servers 10.0.0.3:9876",
		Args:    cobra.NoArgs,
	}, needLeader, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		status, err := survey.Fetch(ctx, addrs[0])
		if err != nil {
			return err
		}
		if err := client.Operate(ctx, addrs[:1], remoting.RequestLeave, struct{}{}, nil); err != nil {
			return err
		}
		result.Set(out, result.Fields{"left": status.NodeID})
		_, err = fmt.Fprintf(out, "%s has left and ends\n", status.NodeID)
		return err
	})
	cmd.AddCommand(leave, newNodeDrainCommand())
	return cmd
}

func newNodeDrainCommand() *cobra.Command {
	var cancelIt, detach bool
	var routes time.Duration
	cmd, _ := adminCommand(&cobra.Command{
		Use:   "drain",
		Short: "Make a node ready to be stopped without a failed send",
		Long: `Asks the node at the first address to hand leadership over, if it leads, and waits
until it can be stopped with SIGTERM without a client noticing. RocketMQ's clients ask for routes
every 30 s and send to the old leader until then; a node that drains passes their writes on to the
new one. So do producers that know the node's standby port, where they retry. The command returns
when all have had the time to ask. A node that has not led lately and whose standby port is not in
use is ready at once.

The node stays a member, and drains until it ends or until --cancel.`,
		Example: `  raftmq node drain --name-servers 10.0.0.1:9876 && systemctl restart raftmq
  raftmq node drain --name-servers 10.0.0.1:9876 --cancel`,
		Args: cobra.NoArgs,
	}, needNode, 3*time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		var s remoting.DrainStatus
		ask := func() error {
			return client.Operate(ctx, addrs[:1], remoting.RequestDrain, remoting.DrainRequest{Cancel: cancelIt}, &s)
		}
		if err := ask(); err != nil {
			return err
		}
		if cancelIt {
			result.Set(out, result.Fields{"drained": false, "status": s})
			_, err := fmt.Fprintf(out, "%s is not drained any more\n", s.NodeID)
			return err
		}
		for !detach && !survey.Drained(s, routes) {
			select {
			case <-ctx.Done():
				return fmt.Errorf("%s may still be needed by clients: %s; it keeps draining", s.NodeID,
					survey.DescribeDrain(s))
			case <-time.After(200 * time.Millisecond):
			}
			if err := ask(); err != nil { // again also because leadership may have come back
				return err
			}
		}
		result.Set(out, result.Fields{"drained": survey.Drained(s, routes), "status": s})
		_, err := fmt.Fprintf(out, "%s is drained: %s\n", s.NodeID, survey.DescribeDrain(s))
		return err
	})
	cmd.Flags().BoolVar(&cancelIt, "cancel", false, "end draining: the node is not going to be stopped")
	cmd.Flags().BoolVar(&detach, "detach", false, "don't wait for the clients")
	cmd.Flags().DurationVar(&routes, "clients-ask-every", survey.RoutesEvery,
		"how often clients ask for routes, `duration`")
	return cmd
}
