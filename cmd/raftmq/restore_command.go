package main

import (
	"errors"
	"net"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/node"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/raftnode"

	"github.com/spf13/cobra"
)

func newClusterRestoreCommand() *cobra.Command {
	loader := newLoader()
	var token string
	var members []string
	var check bool
	cmd := &cobra.Command{
		Use:   "restore DIR",
		Short: "Make a node's data folder from a backup",
		Long: `Creates the data folder of a node of a new cluster from a backup: messages at the same offsets, topics,
groups, consumer offsets and all other state. It works on files only; start the node afterwards with the same flags.
The new cluster has an id of its own, so that its nodes and those of the former cluster never mix.

Without --members the node is a cluster of one; others join it empty and are filled by it. With --members and the same
--token, given on each of them, all members start with the data. The token is any text that no other restore has
had: never use the command to bring one node of a running cluster back, start that one empty.

It takes the server's flags, environment and configuration file; those that matter are --data-dir, --node-id,
--raft-advertise and the sizes of files. When root runs it, the files go to the owner of the data folder.`,
		Example: `  raftmq cluster restore /backup/raftmq --check
  raftmq cluster restore /backup/raftmq --data-dir /var/lib/raftmq --node-id n1
  raftmq cluster restore /backup/raftmq --config /etc/raftmq.yaml --token may-7 \
    --members n1=10.0.0.1:9877,n2=10.0.0.2:9877,n3=10.0.0.3:9877`,
		Args: loader.ArgsBeside(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if check {
				return node.CheckBackup(args[0], cmd.OutOrStdout())
			}
			var cfg node.Config
			if err := errors.Join(setting.FromEnv(cmd.Flags(), cli.EnvPrefix), loader.Load(&cfg)); err != nil {
				return err
			}
			list, err := parseMembers(&cfg, members, token)
			if err != nil {
				return err
			}
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			return keepOwner(cfg.DataDir, func() error {
				return node.Restore(ctx, args[0], &cfg, list, token, cmd.OutOrStdout())
			})
		},
	}
	cmd.Flags().BoolVar(&check, "check", false, "only read the backup and say whether it is whole")
	setting.ListVar(cmd.Flags(), &members, "members",
		"all first members of the new cluster, `id=host:port,…` of their Raft ports (default: this node alone)")
	cmd.Flags().StringVar(&token, "token", "",
		"`text` that tells this restore from others; needed with --members, and the same on all of them")
	loader.Register(cmd)
	return result.Flag(cmd)
}

// parseMembers reads --members; this node must be among them.
func parseMembers(cfg *node.Config, members []string, token string) ([]raftnode.Server, error) {
	if len(members) == 0 {
		return []raftnode.Server{{ID: cfg.NodeID, RaftAddr: cfg.RaftAdvertise, Voter: true}}, nil
	}
	if token == "" {
		return nil, setting.FlagError("token", token,
			"is required with --members: any text, the same for all of them, and another one for each restore")
	}
	var list []raftnode.Server
	for _, m := range members {
		id, addr, ok := strings.Cut(m, "=")
		if _, _, err := net.SplitHostPort(addr); !ok || id == "" || err != nil {
			return nil, setting.FlagError("members", m, "allowed: id=host:port, joined by commas")
		}
		if slices.ContainsFunc(list, func(s raftnode.Server) bool { return s.ID == id || s.RaftAddr == addr }) {
			return nil, setting.FlagError("members", m, "names a node or an address twice")
		}
		list = append(list, raftnode.Server{ID: id, RaftAddr: addr, Voter: true})
	}
	slices.SortFunc(list, func(a, b raftnode.Server) int { return strings.Compare(a.ID, b.ID) })
	if !slices.ContainsFunc(list, func(s raftnode.Server) bool { return s.ID == cfg.NodeID }) {
		return nil, setting.FlagError("members", strings.Join(members, ","),
			"must name this node, --node-id "+cfg.NodeID)
	}
	return list, nil
}
