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
	"raftmq/commitlog/quantity"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

func newClusterScrubCommand() *cobra.Command {
	var node string
	var group scope
	cmd, _ := cli.NodeCommand(&cobra.Command{
		Use:   "scrub",
		Short: "Start a check of all stored data on each node",
		Long: `Each node continuously verifies the checksums of its commit log, consume queues, key index, Raft log
and snapshots, at the server's --scrub-rate. This command starts a new pass now, for example after a
disk has reported errors. It does not wait for the pass to end: "raftmq cluster status" shows the
progress and what was found and repaired.`,
		Example: `  raftmq cluster scrub
  raftmq cluster scrub --node n2`,
		Args: cobra.NoArgs,
	}, cli.NeedNode, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		nodes, err := group.ask(ctx, addrs)
		if err != nil {
			return err
		}
		return scrubNodes(ctx, out, nodes, node)
	})
	cmd.Flags().StringVar(&node, "node", "", "check only the node with this `node id`")
	group.register(cmd, onlyOneGroup)
	return cmd
}

// scrubNodes has all nodes, or the one of an id, begin a pass. One that does not holds up no other.
func scrubNodes(ctx context.Context, out io.Writer, nodes []survey.Node, id string) error {
	var errs []error
	found, begun := false, []api.ScrubAnswer{}
	for _, n := range nodes {
		if id != "" && (n.Status == nil || n.Status.NodeID != id) {
			continue
		}
		found = true
		if n.Status == nil {
			errs = append(errs, errors.New(survey.WhySilent(nodes, n)))
			continue
		}
		var a api.ScrubAnswer
		if err := client.Operate(ctx, []string{n.Address}, api.Scrub, api.Empty{}, &a); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Status.NodeID, err))
			continue
		}
		begun = append(begun, a)
		took := (time.Duration(float64(a.Bytes)/float64(max(a.Rate, 1))) * time.Second).Round(time.Second)
		if _, err := fmt.Fprintf(out, "%s verifies %.1f MiB of commit log at %s per second, which "+
			"takes about %v\n", a.NodeID,
			float64(a.Bytes)/setting.MiB, quantity.FormatSize(a.Rate), took); err != nil {
			return err
		}
	}
	result.Set(out, begun)
	if !found {
		errs = append(errs, fmt.Errorf("no node %s answers; raftmq cluster status shows the nodes", id))
	}
	return errors.Join(errs...)
}
