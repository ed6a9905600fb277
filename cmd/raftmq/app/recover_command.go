package app

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/datadir"
	"raftmq/fsm/raftnode"

	"github.com/spf13/cobra"
)

func newClusterRecoverCommand() *cobra.Command {
	var dir, raftDir string
	var yes, rolledBack bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Form a cluster again from one node when a majority is permanently lost",
		Long: `Use this command when a majority of the voters has permanently lost its disks, so that no leader can
be elected. It makes a remaining, stopped node the only voter. After its next start, that node leads
and serves its data, and other machines can join it as new members.

The command works on the folder of a stopped node and contacts no other node. Choose the node with
the most recent Raft log. Without --yes, it only prints what it would do.

Acknowledged messages that this node does not hold are lost. Prefer to wait while a majority may come
back: a node that is only stopped, cut off or out of disk space is not lost.

The cluster gets a new id. Former members that come back are refused. They stop when they meet the
recovered cluster, and keep their data. So recover only one node, and never a copy that can reach
the running cluster.

After all data folders were put back to volume snapshots, you must run the command with
--rolled-back before the start. The cluster then knows that consumers may hold offsets of lost
messages, and moves these consumers back.`,
		Example: "  raftmq cluster recover --data-dir /var/lib/raftmq --yes",
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return setting.FromEnv(cmd.Flags(), cli.EnvPrefix) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dir == "" {
				return setting.Required("data-dir", "the folder of the stopped node that is left")
			}
			raftDir, err := absRaftDir(raftDir)
			if err != nil {
				return err
			}
			return keepOwners(dir, raftDir, func() error {
				return recoverNode(cmd.OutOrStdout(), datadir.Dir(dir), raftDir, yes, rolledBack)
			})
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "`folder` of the stopped node")
	cmd.Flags().StringVar(&raftDir, "raft-dir", "", "`folder` of its Raft log, if the node runs with this flag")
	cmd.Flags().String("raft-log-store", "", "has no effect: the type of the Raft log `store` is read from the folder")
	cmd.Flags().BoolVar(&rolledBack, "rolled-back", false,
		"the folder was put back to an earlier copy: recover it even if the node is the only member")
	cmd.Flags().BoolVar(&yes, "yes", false, "recover the node, instead of only printing what would change")
	return result.Flag(cmd)
}

// recoverNode makes the stopped node of a folder the only voter of its group, or only says what it would do.
func recoverNode(out io.Writer, dir datadir.Dir, raftDir string, yes, rolledBack bool) error {
	s, err := dir.Inspect(raftDir)
	if err != nil {
		return err
	}
	describeFolder(out, dir, s)
	others := s.Others()
	lost := cmp.Or(strings.Join(others, " and "), "other nodes")
	found := result.Fields{"lastRaftIndex": s.LastIndex, "term": s.Term, "lost": others, "recovered": false}
	result.Set(out, found)
	if !s.NeedsRecovery() && !rolledBack {
		fmt.Fprintf(out, "%s is the only member already: start it, it needs no other node\n", s.NodeID)
		return nil
	}
	if !yes {
		fmt.Fprintf(out, "\nWith --yes %s becomes the only member, and all of its log counts as committed. What "+
			"only %s held is lost.\n"+
			"They are refused with the data that they have, and join as new members from empty data folders.\n"+
			"Nothing has been changed.\n", s.NodeID, lost)
		return nil
	}
	if err := s.Recover(); err != nil {
		return err
	}
	found["recovered"], found["clusterId"] = true, s.BrokerGroupID
	fmt.Fprintf(out, "\ndone: cluster %s, members: %s, Raft log up to entry %d of term %d\nNow start %s. Move the "+
		"data folders of %s aside before they are started again.\nThose folders may have the only copy of some "+
		"messages: see %s#find-the-lost-messages\n", cmp.Or(s.BrokerGroupID, "-"), describeServers(s.Servers),
		s.LastIndex, s.Term, s.NodeID, lost, clusterid.RecoveryPage)
	return nil
}

func describeFolder(out io.Writer, dir datadir.Dir, s *datadir.Stopped) {
	fmt.Fprintf(out, "%s: node %s of cluster %s (%s), broker group %s\n", dir, s.NodeID, s.ClusterName,
		cmp.Or(s.BrokerGroupID, "-"), s.BrokerName)
	fmt.Fprintf(out, "Raft log: entries %d to %d, term %d, snapshot at entry %d\n", s.FirstIndex, s.LastIndex,
		s.Term, s.SnapshotIndex)
	if !s.LastTime.IsZero() {
		fmt.Fprintf(out, "last entry written: %s; messages that were acknowledged later are not here\n",
			s.LastTime.UTC().Format(time.RFC3339))
	}
	fmt.Fprintf(out, "members: %s\n", describeServers(s.Servers))
	if s.Differs != "" {
		fmt.Fprintf(out, "its data differs from the majority's, so prefer another node's folder: %s\n", s.Differs)
	}
	if s.ReplacedBy != "" {
		fmt.Fprintf(out, "its cluster was replaced by %s already; a recovery from this folder ends that cluster, "+
			"and what only that one holds is lost\n", s.ReplacedBy)
	}
}

func describeServers(servers []raftnode.Server) string {
	if len(servers) == 0 {
		return "none"
	}
	var list []string
	for _, s := range servers {
		role := "no vote"
		if s.Voter {
			role = "voter"
		}
		list = append(list, fmt.Sprintf("%s (%s, %s)", s.ID, s.RaftAddr, role))
	}
	return strings.Join(list, ", ")
}
