package clustertool

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/api"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// nearEntries is how far behind a node may be and count as caught up: the newest entries are on their way.
const nearEntries = 64

// nearMillis takes its place for a member that never votes: many more entries are on the way to a distant one.
const nearMillis = 1000

func newClusterWaitCommand() *cobra.Command {
	var want []string
	var group scope
	cmd, _ := cli.NodeCommand(&cobra.Command{
		Use:   "wait",
		Short: "Wait until every node serves and has caught up",
		Long: `Waits until a leader accepts writes and every member responds, follows that leader, votes and has
caught up. It is then safe to restart the next node. The command prints what it is waiting for. The
exit status is 1 if --timeout expires. A member with --never-vote counts only if --nodes names it.
With --nodes, only the broker groups of those nodes need a leader.`,
		Example: `  raftmq cluster wait --timeout 5m
  raftmq cluster wait --nodes n3`,
		Args: cobra.NoArgs,
	}, cli.NeedNothing, time.Minute, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		printed := ""
		for began := time.Now(); ; {
			asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*time.Second)
			nodes, err := group.chooseInOneCluster(survey.AskGroup(asking, addrs, 2*time.Second, string(group)))
			cancel()
			missing := notReady(nodes, want)
			if err != nil { // The group may be about to join.
				missing = err.Error()
			}
			result.Set(out, result.Fields{"ready": missing == "", "waitingFor": missing})
			if missing == "" {
				return result.Wrote(fmt.Fprintf(out, "%s caught up, after %v\n", waitedFor(want),
					time.Since(began).Round(100*time.Millisecond)))
			}
			select {
			case <-ctx.Done():
				return fmt.Errorf("not ready after %v: %s", time.Since(began).Round(time.Second), missing)
			case <-time.After(200 * time.Millisecond):
			}
			waited := time.Since(began)
			if line := progressLine(nodes, missing, waited); line != printed && waited > time.Second {
				printed = line
				fmt.Fprintln(out, line)
			}
		}
	})
	setting.ListVar(cmd.Flags(), &want, "nodes", "check only the nodes with these `ids`, separated by commas")
	group.register(cmd, onlyOneGroup)
	return cmd
}

// startTime is how long nodes may take to start before the command gives advice.
const startTime = 15 * time.Second

// progressLine says what the command is waiting for. A node that starts refuses connections and then credentials, so
// advice about those would mislead at first.
func progressLine(nodes []survey.Node, missing string, waited time.Duration) string {
	silent := slices.ContainsFunc(nodes, func(n survey.Node) bool { return n.Status == nil })
	if waited < startTime && silent && !survey.AllLed(nodes) {
		return "waiting for the nodes to start"
	}
	return "waiting: " + missing
}

func waitedFor(want []string) string {
	switch len(want) {
	case 0:
		return "all nodes serve and have"
	case 1:
		return want[0] + " serves and has"
	}
	return strings.Join(want, ", ") + " serve and have"
}

// notReady says what is missing for all nodes to be well, "" when nothing is.
func notReady(nodes []survey.Node, want []string) string {
	groups := survey.Split(nodes)
	if len(groups) == 1 {
		return groupNotReady(nodes, want)
	}
	var missing []string
	unknown := slices.Clone(want)
	for _, g := range groups {
		own := slices.DeleteFunc(slices.Clone(want), func(id string) bool { return !g.Has(id) })
		if unknown = slices.DeleteFunc(unknown, g.Has); len(want) == 0 || len(own) > 0 {
			missing = append(missing, g.Says(groupNotReady(g.Nodes, own)))
		}
	}
	for _, id := range unknown {
		missing = append(missing, id+" is no member")
	}
	return strings.Join(slices.DeleteFunc(missing, func(text string) bool { return text == "" }), "; ")
}

// groupNotReady is notReady for one broker group.
func groupNotReady(nodes []survey.Node, want []string) string {
	leader := survey.Leader(nodes)
	if leader == nil {
		return strings.ReplaceAll(cli.NoLeader(nodes).Error(), "\n", "; ")
	}
	var missing []string
	members := map[string]bool{}
	for _, p := range leader.Peers {
		if p.Suffrage == "none" {
			continue
		}
		members[p.NodeID] = true
		if (len(want) > 0 || p.NeverVotes) && !slices.Contains(want, p.NodeID) {
			continue
		}
		if text := nodeNotReady(leader, survey.StatusOf(nodes, p.NodeID), p); text != "" {
			missing = append(missing, p.NodeID+" "+text)
		}
	}
	for _, id := range want {
		if !members[id] {
			missing = append(missing, id+" is no member")
		}
	}
	return strings.Join(missing, ", ")
}

// nodeNotReady says what one member lacks.
func nodeNotReady(leader, s *survey.Status, p api.PeerStatus) string {
	switch {
	case s == nil:
		return "does not answer"
	case s.DiskProblem != "":
		return "stands aside because of its disk"
	case s.LeaderID != leader.NodeID:
		return "does not follow " + leader.NodeID
	case !s.CaughtUp || p.LagMillis > nearMillis ||
		!p.NeverVotes && survey.Behind(leader.AppliedIndex, s.AppliedIndex) > nearEntries:
		return fmt.Sprintf("is catching up (entry %d of %d, %s of log to come)", s.AppliedIndex, leader.AppliedIndex,
			api.FormatBytes(int64(survey.Behind(uint64(leader.LogMax), uint64(s.LogMax)))))
	case p.Suffrage == "nonvoter" && !(p.NeverVotes && s.NeverVotes):
		return "has no vote yet"
	case s.Suffrage(s.NodeID) != p.Suffrage:
		// If the node has lost its data, the leader's response can still list its former incarnation under the same id.
		// The node may have responded later than the leader, when it had already been added as a non-voter.
		return "has no vote yet"
	}
	return ""
}
