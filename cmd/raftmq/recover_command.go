package main

import (
	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/node"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"

	"github.com/spf13/cobra"
)

func newClusterRecoverCommand() *cobra.Command {
	var dir string
	var yes bool
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Form a cluster again from one node when a majority is permanently lost",
		Long: `Use this command when a majority of the voters has permanently lost its disks, so that no leader can
be elected. It makes a remaining, stopped node the only voter. After its next start, that node leads
and serves its data, and other machines can join it as new members.

The command works on the folder of a stopped node and contacts no other node. Choose the node with
the most recent Raft log. Without --yes, it only prints what it would do.

Acknowledged messages that this node does not hold are lost. Do not use the command while a majority
may come back: a node that is only stopped, cut off or out of disk space is not lost.`,
		Example: "  raftmq cluster recover --data-dir /var/lib/raftmq --yes",
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return setting.FromEnv(cmd.Flags(), cli.EnvPrefix) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			if dir == "" {
				return setting.FlagError("data-dir", dir, "is required: the folder of the stopped node that is left")
			}
			return keepOwner(dir, func() error { return node.Recover(cmd.OutOrStdout(), dir, yes) })
		},
	}
	cmd.Flags().StringVar(&dir, "data-dir", "", "`folder` of the stopped node")
	cmd.Flags().String("raft-log-store", "", "has no effect: the type of the Raft log `store` is read from the folder")
	cmd.Flags().BoolVar(&yes, "yes", false, "do it")
	return result.Flag(cmd)
}
