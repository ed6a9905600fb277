// Package clustertool has the commands that inspect and administer a running cluster and its nodes.
package clustertool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// Commands returns "cluster", "node" and "debug". offline are subcommands of "cluster" that work on the folder of a
// stopped node.
func Commands(offline ...*cobra.Command) []*cobra.Command {
	cluster := cli.Parent(&cobra.Command{Use: "cluster", Short: "Inspect and administer a cluster"}, offline...)
	cluster.AddCommand(newClusterStatusCommand(), newClusterPeersCommand(), newClusterLeaderCommand(),
		newClusterTransferCommand(), newClusterRemoveCommand(), newClusterAddCommand(), newClusterSnapshotCommand(),
		newClusterWaitCommand(), newClusterVerifyCommand(), newClusterScrubCommand(), newClusterUpgradeCommand(),
		newClusterBackupCommand(), newClusterRetireCommand(), newClusterEndRollbackCommand())
	return []*cobra.Command{cluster, newNodeCommand(), newDebugCommand()}
}

func newClusterStatusCommand() *cobra.Command {
	var flags cli.Flags
	var asJSON, only bool
	var group scope
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of every node and any problems",
		Long: `Asks the named nodes and their peers for their status. It prints a table of the nodes, a table of
their stores, and one sentence per problem with what to do. It also connects to the addresses in the
routes, as a client on this machine would. The exit status is 1 if a node does not respond or a
broker group has no leader that accepts writes. Consumer groups that fail, are behind or have dead
letters are named too, the worst first, but do not change the exit status.

BEHIND is the node's distance from the leader, in Raft entries and in bytes of commit log. CONTACT
is the time since it last heard from the leader. MODE is durable if SEND_OK means that a majority
has fsynced the message. LOG is the range of physical offsets that the node holds. SCRUB is the
progress of the background check, REPAIR shows the damage that was found, and CATCH-UP is the
progress of a node that is fetching the log.`,
		Example: `  raftmq cluster status --name-servers 10.0.0.1:9876
  raftmq cluster status --json | jq '.[].status.appliedIndex'`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			nodes, err := askStatus(cmd, &flags, group, only)
			if err != nil {
				return err
			}
			if asJSON {
				err = result.WriteJSON(cmd.OutOrStdout(), nodes)
			} else {
				err = writeStatus(cmd.OutOrStdout(), nodes)
			}
			isHealthy := only || survey.AllLed(nodes) && survey.CheckOneCluster(nodes) == nil
			if err == nil && (!allAnswered(nodes) || !isHealthy) {
				err = cli.ErrReported
			}
			return err
		},
	}
	flags.Register(cmd, cli.AskTime, "how long to wait for a node")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&only, "only", false, "ask the named nodes only, and succeed even without a leader")
	group.register(cmd, onlyOneGroup)
	return cmd
}

// askStatus asks all that "cluster status" shows, or with only just the named nodes.
func askStatus(cmd *cobra.Command, flags *cli.Flags, group scope, only bool) ([]survey.Node, error) {
	ctx, cancel := cli.UntilSignal(cmd)
	defer cancel()
	if only {
		addrs, _ := flags.Addresses() // they have been checked
		return group.choose(survey.Ask(ctx, addrs, flags.Timeout, false))
	}
	nodes, err := group.askByFlags(cmd, flags)
	survey.DialRoutes(ctx, nodes, flags.Timeout)
	survey.AddGroups(ctx, nodes, flags.Timeout)
	if len(survey.Split(nodes)) > 1 && survey.AllLed(nodes) {
		nodes[0].Differences = askDifferences(ctx, flags)
	}
	return nodes, err
}

// askDifferences compares the topics and consumer groups of the broker groups.
func askDifferences(ctx context.Context, flags *cli.Flags) []string {
	ctx, cancel := client.WithPatience(ctx, max(flags.Timeout, cli.AdminTime))
	defer cancel()
	cluster, _ := flags.Connect() // The addresses have been checked.
	defer cluster.Close()
	found, err := adminclient.New(cluster).Differences(ctx)
	if err != nil {
		return []string{"it is not known whether the broker groups have the same topics and consumer groups: " +
			cli.PlainError(err).Error()}
	} else if more := len(found) - differencesShown; more > 0 {
		return append(found[:differencesShown], fmt.Sprintf("the broker groups have %d more such differences", more))
	}
	return found
}

// differencesShown is how many differences between broker groups get a sentence of their own.
const differencesShown = 10

func newClusterPeersCommand() *cobra.Command {
	var flags cli.Flags
	var asJSON bool
	var group scope
	cmd := &cobra.Command{
		Use:   "peers",
		Short: "List the members as the leader sees them",
		Long: `Lists the members of the cluster with their addresses, as the leader sees them, or the first node
that responds if there is no leader.`,
		Example: "  raftmq cluster peers",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			nodes, err := group.askOneCluster(cmd, &flags)
			if err != nil {
				return err
			}
			out, all := cmd.OutOrStdout(), []groupPeer(nil)
			for i, g := range survey.Split(nodes) {
				view := survey.View(g.Nodes)
				if view == nil {
					err = errors.Join(err, cli.NoLeader(g.Nodes))
					continue
				}
				for _, p := range view.Peers {
					all = append(all, groupPeer{p, g.Name})
				}
				if !asJSON {
					writeHeading(out, g, i)
					err = errors.Join(err, writePeers(out, view))
				}
			}
			if asJSON && survey.FirstAnswer(nodes) != nil {
				err = errors.Join(err, result.WriteJSON(out, all))
			}
			return err
		},
	}
	flags.Register(cmd, cli.AskTime, "how long to wait for a node")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	group.register(cmd, onlyOneGroup)
	return cmd
}

// groupPeer is a member, with its broker group in a cluster that has several.
type groupPeer struct {
	api.PeerStatus
	BrokerGroup string `json:"brokerGroup,omitempty"`
}

func newClusterLeaderCommand() *cobra.Command {
	var flags cli.Flags
	var asJSON, all bool
	var group scope
	cmd := &cobra.Command{
		Use:   "leader",
		Short: "Print the leader's node id and client address",
		Long: `Prints the node id and the client address of the leader that accepts writes. The exit status is 1 if
there is none. With several broker groups it prints a line for each, which ends with the broker
group's name.`,
		Example: "  raftmq cluster leader",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			nodes, err := group.askOneCluster(cmd, &flags)
			if err != nil {
				return err
			}
			var agreeing []string
			if all {
				agreeing, _ = flags.Addresses() // they have been checked
			}
			return writeLeaders(cmd.OutOrStdout(), nodes, agreeing, asJSON)
		},
	}
	flags.Register(cmd, cli.AskTime, "how long to wait for a node")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().BoolVar(&all, "all", false, "each named node must respond and know this leader")
	group.register(cmd, onlyOneGroup)
	return cmd
}

// writeLeaders prints each group's leader, if the nodes at some addresses agree. The JSON of several is a list.
func writeLeaders(out io.Writer, nodes []survey.Node, agreeing []string, asJSON bool) (err error) {
	groups, leaders := survey.Split(nodes), []groupPeer{}
	for _, g := range groups {
		if leader := survey.Leader(g.Nodes); leader == nil {
			err = errors.Join(err, cli.NoLeader(g.Nodes))
		} else if doubt := checkAgreement(g.Nodes, agreeing, leader); doubt != nil {
			err = errors.Join(err, doubt)
		} else {
			leaders = append(leaders, groupPeer{leader.Self(), g.Name})
		}
	}
	switch {
	case asJSON && len(groups) > 1:
		return errors.Join(err, result.WriteJSON(out, leaders))
	case asJSON && err == nil:
		return result.WriteJSON(out, leaders[0])
	}
	for _, l := range leaders {
		line := l.NodeID + "\t" + l.ClientAddr
		if len(groups) > 1 {
			line += "\t" + l.BrokerGroup
		}
		err = errors.Join(err, result.Wrote(fmt.Fprintln(out, line)))
	}
	return err
}

func allAnswered(nodes []survey.Node) bool {
	return !slices.ContainsFunc(nodes, func(n survey.Node) bool { return n.Status == nil })
}

// checkAgreement tests that each named node answers and knows the leader.
func checkAgreement(nodes []survey.Node, named []string, leader *survey.Status) error {
	for _, n := range nodes {
		switch {
		case !slices.Contains(named, n.Address):
		case n.Status == nil:
			return fmt.Errorf("%s does not answer: %s", n.Address, n.Error)
		case n.Status.LeaderID != leader.NodeID:
			return fmt.Errorf("%s knows %q as the leader, not %q", n.Status.NodeID, n.Status.LeaderID, leader.NodeID)
		}
	}
	return nil
}

// groupText says what a broker group is, in the lines below its tables.
func groupText(nodes []survey.Node) string {
	text := "\n"
	if view := survey.View(nodes); view != nil {
		name := view.BrokerGroup
		for _, g := range view.BrokerGroups {
			if g.Name == view.BrokerGroup && (g.Name == view.HomeGroup || g.State != "") {
				name += " (" + cmp.Or(g.State, "home") + ")"
			}
		}
		text += fmt.Sprintf("cluster %s (%s), broker group %s, version %s, feature level %d\ndurability: %s\n",
			view.ClusterName, cmp.Or(view.BrokerGroupID, "-"), name, view.Version, max(view.ClusterLevel, 1),
			view.Durability)
	}
	text += survey.BackupText(nodes) + survey.TieredText(nodes) + survey.RollbackText(nodes)
	return text + survey.StandbyText(nodes) + survey.RegistrationText(nodes)
}

// writeRemarks prints what is wrong, a line each.
func writeRemarks(out io.Writer, nodes []survey.Node) error {
	var b strings.Builder
	if len(nodes) > 0 && nodes[0].BrokerGroup != "" {
		b.WriteString("\n")
	}
	b.WriteString(survey.UnprotectedText(nodes))
	problems := append(survey.Problems(nodes), survey.GroupProblems(nodes)...)
	if len(problems) == 0 {
		problems = []string{"nothing is known to be wrong"}
	}
	b.WriteString(strings.Join(problems, "\n") + "\n")
	_, err := io.WriteString(out, b.String())
	return err
}

// writePeers prints the table of "cluster peers".
func writePeers(out io.Writer, view *survey.Status) error {
	w := result.Table(out)
	fmt.Fprintln(w, "NODE\tBROKER ID\tRAFT ROLE\tGOSSIP\tCLIENT\tRAFT\tGOSSIP ADDRESS\tHTTP")
	for _, p := range view.Peers {
		role := p.Suffrage
		if p.Leader {
			role += ", leader"
		}
		if p.NeverVotes {
			role += ", never votes"
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n", p.NodeID, p.BrokerID, role, p.Gossip,
			cmp.Or(p.ClientAddr, "-"), cmp.Or(p.RaftAddr, "-"), cmp.Or(p.GossipAddr, "-"), cmp.Or(p.HTTPAddr, "-"))
	}
	return w.Flush()
}
