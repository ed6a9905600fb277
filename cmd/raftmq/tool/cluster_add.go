package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newClusterAddCommand() *cobra.Command {
	var gossip string
	var promote, detach bool
	cmd, _ := adminCommand(&cobra.Command{
		Use:   "add [NODE]",
		Short: "Add a node that does not join by itself",
		Long: `Nodes are added by themselves: start one with --join and the gossip address of any
member. It becomes a non-voter, gets the data, and becomes a voter when it has caught up. This
command is for the others:

  - one that reaches no address in its --join: give its own gossip address with --gossip, and the cluster
    contacts it;
  - one that was removed with --force while it was alive, which is kept out since;
  - a non-voter that is to vote now although it has not caught up: --promote. Writes may then wait for it: use it
    to get a majority again when other voters are about to go.

It says why a node is not added, and waits until it votes, or for --timeout.`,
		Example: `  raftmq cluster add --gossip 10.0.0.4:9878
  raftmq cluster add n3
  raftmq cluster add n3 --promote`,
		Args: cobra.MaximumNArgs(1),
	}, needLeader, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		req := remoting.ReadmitRequest{Gossip: gossip, Promote: promote}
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
		return addNode(ctx, addrs, req, detach, out)
	})
	cmd.Flags().StringVar(&gossip, "gossip", "", "gossip `host:port` of the node to add")
	cmd.Flags().BoolVar(&promote, "promote", false, "make it a voter at once, caught up or not")
	cmd.Flags().BoolVar(&detach, "detach", false, "don't wait until it votes")
	return cmd
}

// addNode asks until the node votes. What is refused is not asked again.
func addNode(ctx context.Context, addrs []string, req remoting.ReadmitRequest, detach bool, out io.Writer) error {
	printed := ""
	tell := func(text string) error {
		if text == printed {
			return nil
		}
		printed = text
		return wrote(fmt.Fprintln(out, text))
	}
	for {
		var a remoting.ReadmitAnswer
		if err := client.Operate(ctx, addrs, remoting.RequestReadmitNode, req, &a); err != nil {
			return err
		}
		result.Set(out, a)
		req.NodeID, req.Gossip = a.NodeID, ""
		if a.Readmitted {
			if err := tell(a.NodeID + " may join again"); err != nil {
				return err
			}
		}
		switch a.Suffrage {
		case "voter":
			return tell(a.NodeID + " is a voter")
		case "nonvoter":
			if err := tell(a.NodeID +
				" is a non-voter and is filled with the data; it votes when it has caught up"); err != nil || detach {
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
				return tell(a.NodeID + " still catches up and becomes a voter by itself; see raftmq cluster status")
			}
			return fmt.Errorf("%s was not added in time: see raftmq cluster status", a.NodeID)
		case <-time.After(300 * time.Millisecond):
		}
	}
}
