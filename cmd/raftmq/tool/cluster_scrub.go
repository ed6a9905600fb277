package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/admin/survey"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newClusterScrubCommand() *cobra.Command {
	var node string
	cmd, _ := adminCommand(&cobra.Command{
		Use:   "scrub",
		Short: "Have nodes verify all that they hold, from now on",
		Long: `Each node reads what it holds again and again, slowly (--scrub-rate of the server),
and compares it with its checksums: commit log, consume queues, key index, Raft log, snapshots. This
command has all nodes, or one, begin a pass now: after a disk has shown errors, say. It does not
wait for the end: "raftmq cluster status" shows how far it is, and what was found and repaired.`,
		Example: `  raftmq cluster scrub
  raftmq cluster scrub --node n2`,
		Args: cobra.NoArgs,
	}, needNode, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		nodes := survey.Ask(ctx, addrs, askTime, true)
		if survey.FirstAnswer(nodes) == nil {
			return noLeader(nodes)
		}
		return scrubNodes(ctx, out, nodes, node)
	})
	cmd.Flags().StringVar(&node, "node", "", "only this one, by its `node id`")
	return cmd
}

// scrubNodes has all nodes, or the one of an id, begin a pass. One that does not holds up no other.
func scrubNodes(ctx context.Context, out io.Writer, nodes []survey.Node, id string) error {
	var errs []error
	found, begun := false, []remoting.ScrubAnswer{}
	for _, n := range nodes {
		if id != "" && (n.Status == nil || n.Status.NodeID != id) {
			continue
		}
		found = true
		if n.Status == nil {
			errs = append(errs, errors.New(strings.TrimSpace(survey.SilentText(n, survey.Leader(nodes) != nil))))
			continue
		}
		var a remoting.ScrubAnswer
		if err := client.Operate(ctx, []string{n.Address}, remoting.RequestScrub, struct{}{}, &a); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", n.Status.NodeID, err))
			continue
		}
		begun = append(begun, a)
		took := (time.Duration(float64(a.Bytes)/float64(max(a.Rate, 1))) * time.Second).Round(time.Second)
		if _, err := fmt.Fprintf(out, "%s verifies %.1f MiB of commit log at %s a second, in %v or so\n", a.NodeID,
			float64(a.Bytes)/setting.MiB, setting.FormatSize(a.Rate), took); err != nil {
			return err
		}
	}
	result.Set(out, begun)
	if !found {
		errs = append(errs, fmt.Errorf("no node %s answers", id))
	}
	return errors.Join(errs...)
}
