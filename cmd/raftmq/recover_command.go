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
		Short: "Form a cluster again from one node when a majority is gone for good",
		Long: `Use this when a majority of the voters has lost its disks for good, so that no leader can be elected. It
makes a remaining, stopped node the only voter of its group. After its next start the node leads and serves the data
that it has; other machines join it as new members.

It works on the folder of a stopped node and contacts no other one. Choose the node whose Raft log reaches furthest.
Without --yes it only says what it would do. What the lost nodes had acknowledged and this one does not hold is lost, so
don't use it while a majority may come back: a node that is only stopped, cut off, or without disk space is not lost.`,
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
	cmd.Flags().String("raft-log-store", "", "no effect: the folder says which `store` it has")
	cmd.Flags().BoolVar(&yes, "yes", false, "do it")
	return result.Flag(cmd)
}
