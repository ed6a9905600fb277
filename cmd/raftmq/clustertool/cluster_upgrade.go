package clustertool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

func newClusterUpgradeCommand() *cobra.Command {
	var check bool
	cmd, _ := cli.NodeCommand(&cobra.Command{
		Use:   "upgrade",
		Short: "Finish an upgrade by raising the cluster's feature level",
		Long: `Raises the cluster's feature level to the highest one that all nodes support. This is the last step
of an upgrade: first restart the nodes with the new raftmq, one at a time. Until you run this
command, upgraded nodes store and send only what the old release can read, so you can roll any of
them back. Afterwards an older raftmq refuses to start. The step cannot be undone.

The command is refused while a member is down, because that member's version is unknown. A new
cluster starts at the level of its first nodes and does not need this step. With several broker
groups, it asks the nodes of all, and then raises one broker group after the other.`,
		Example: `  raftmq cluster upgrade --check
  raftmq cluster upgrade`,
		Args: cobra.NoArgs,
	}, cli.NeedLeader, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		a, err := upgrade(ctx, addrs, check)
		if err != nil {
			return err
		}
		result.Set(out, a)
		return writeUpgrade(out, a, check)
	})
	cmd.Flags().BoolVar(&check, "check", false, "print what would change, and change nothing")
	return cmd
}

// upgrade raises all broker groups to the level that all of their nodes can apply, and answers as one group does.
func upgrade(ctx context.Context, addrs []string, check bool) (all api.UpgradeAnswer, err error) {
	first, err := firstOfOneCluster(ctx, addrs)
	if err != nil {
		return all, err
	}
	if first == nil || len(first.BrokerGroups) == 0 {
		err = client.Operate(ctx, addrs, api.Upgrade, api.UpgradeRequest{Check: check}, &all)
		return all, err
	}
	nodes := survey.Ask(ctx, addrs, cli.AskTime, true)
	if !survey.AllLed(nodes) {
		return all, fmt.Errorf("nothing was changed, since every broker group must take part:\n%w", cli.NoLeader(nodes))
	}
	groups := survey.Split(nodes)
	for _, g := range groups {
		var a api.UpgradeAnswer
		request := api.UpgradeRequest{Check: true}
		if err := client.Operate(ctx, g.Addresses(), api.Upgrade, request, &a); err != nil {
			return all, errors.New("nothing was changed:\n" + g.Says(err.Error()))
		}
		all.From, all.To = min(cmp.Or(all.From, a.From), a.From), min(cmp.Or(all.To, a.To), a.To)
		all.Nodes = append(all.Nodes, a.Nodes...)
	}
	for i := 0; i < len(groups) && !check && all.To > all.From; i++ {
		request := api.UpgradeRequest{Most: all.To}
		if err := client.Operate(ctx, groups[i].Addresses(), api.Upgrade, request, nil); err != nil {
			return all, fmt.Errorf("%s\n%d of %d broker groups were raised: run the command again",
				groups[i].Says(err.Error()), i, len(groups))
		}
	}
	return all, nil
}

func writeUpgrade(out io.Writer, a api.UpgradeAnswer, check bool) error {
	w := result.Table(out)
	fmt.Fprintln(w, "NODE\tVERSION\tCAN APPLY LEVEL")
	for _, n := range a.Nodes {
		fmt.Fprintf(w, "%s\t%s\t%d\n", n.NodeID, n.Version, n.Level)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	text := fmt.Sprintf(
		"the cluster has feature level %d now, before it was %d; there is no way back to an older raftmq\n", a.To,
		a.From)
	switch {
	case a.To <= a.From && behindAny(a) != "":
		text = fmt.Sprintf("the cluster keeps feature level %d: %s can apply no more; start the new raftmq there, "+
			"too\n", a.From, behindAny(a))
	case a.To <= a.From:
		text = fmt.Sprintf("the cluster has feature level %d already: nothing to do\n", a.From)
	case check:
		text = fmt.Sprintf("the cluster has feature level %d; raftmq cluster upgrade would raise it to %d, and "+
			"older versions could not start any more\n", a.From, a.To)
	}
	_, err := io.WriteString(out, text)
	return err
}

// behindAny names the nodes that can apply less than others.
func behindAny(a api.UpgradeAnswer) string {
	newest := 0
	for _, n := range a.Nodes {
		newest = max(newest, n.Level)
	}
	var behind []string
	for _, n := range a.Nodes {
		if n.Level < newest {
			behind = append(behind, n.NodeID)
		}
	}
	return strings.Join(behind, " and ")
}
