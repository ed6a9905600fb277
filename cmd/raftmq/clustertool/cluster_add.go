package clustertool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/api"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

func newClusterAddCommand() *cobra.Command {
	var gossip string
	var group scope
	var promote, detach bool
	cmd, _ := cli.NodeCommand(&cobra.Command{
		Use:   "add [NODE]",
		Short: "Add a node that does not join by itself",
		Long: `Nodes normally join without this command: start a node with --join and the gossip address of any
member. It becomes a non-voter, receives the data, and becomes a voter when it has caught up. Use
this command in three cases:

  - The node reaches no address in its --join list. Give its gossip address with --gossip, and the
    cluster contacts it.
  - The node was removed with --force while it was running, and has been kept out since.
  - A non-voter must vote although it has not caught up. Use --promote to keep a majority when other
    voters are about to stop. Writes may then have to wait for this node.

The command waits until the node votes or --timeout expires. If the node cannot be added, it prints
the reason.`,
		Example: `  raftmq cluster add --gossip 10.0.0.4:9878
  raftmq cluster add n3
  raftmq cluster add n3 --promote`,
		Args: cobra.MaximumNArgs(1),
	}, cli.NeedLeader, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		req := api.ReadmitRequest{Gossip: gossip, Promote: promote}
		if len(args) > 0 {
			req.NodeID = args[0]
		}
		if req.NodeID == "" && gossip == "" {
			return errors.New("name the node by its id, or by its gossip address with --gossip")
		}
		if gossip != "" {
			if _, _, err := setting.SplitAddress(gossip); err != nil {
				return setting.FlagError("gossip", gossip, err.Error())
			}
		}
		addrs, err := group.addresses(ctx, addrs, req.NodeID)
		if err != nil {
			return err
		}
		return addNode(ctx, addrs, req, detach, out)
	})
	cmd.Flags().StringVar(&gossip, "gossip", "", "gossip `host:port` of the node to add")
	cmd.Flags().BoolVar(&promote, "promote", false, "make the node a voter at once, even if it has not caught up")
	cmd.Flags().BoolVar(&detach, "detach", false, "do not wait until the node votes")
	group.register(cmd, "`name` of the node's broker group, if there are several and none knows the node yet")
	return cmd
}

// addNode asks until the node votes. What is refused is not asked again.
func addNode(ctx context.Context, addrs []string, req api.ReadmitRequest, detach bool, out io.Writer) error {
	printed := ""
	tell := func(text string) error {
		if text == printed {
			return nil
		}
		printed = text
		return result.Wrote(fmt.Fprintln(out, text))
	}
	for {
		var a api.ReadmitAnswer
		if err := client.Operate(ctx, addrs, api.ReadmitNode, req, &a); err != nil {
			return err
		}
		result.Set(out, a)
		req.NodeID, req.Gossip = a.NodeID, ""
		if a.Readmitted {
			if err := tell(a.NodeID + " may join again"); err != nil {
				return err
			}
		}
		switch {
		case a.Suffrage == "voter":
			return tell(a.NodeID + " is a voter")
		case a.NeverVotes:
			return tell(a.NodeID + " is a member that never votes")
		case a.Suffrage == "nonvoter":
			if err := tell(a.NodeID +
				" is a non-voter and is receiving the data; it votes when it has caught up"); err != nil || detach {
				return err
			}
		default:
			if err := tell(a.NodeID + " is known and about to be added"); err != nil || detach {
				return err
			}
		}
		select {
		case <-ctx.Done():
			if a.Suffrage == "nonvoter" {
				return tell(a.NodeID + " is still catching up and will become a voter automatically; see raftmq " +
					"cluster status")
			}
			return fmt.Errorf("%s was not added in time: see raftmq cluster status", a.NodeID)
		case <-time.After(300 * time.Millisecond):
		}
	}
}
