package importer

import (
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/command"

	"github.com/spf13/cobra"
)

// NewCommand returns "raftmq cluster import". version is this program's, for the backup.
func NewCommand(version string) *cobra.Command {
	o := Options{Version: version}
	cmd := &cobra.Command{
		Use:   "import STORE DIR",
		Short: "Make a backup from the store of a stopped RocketMQ broker",
		Long: `Reads the store folder of a stopped RocketMQ broker (4.9 or 5.x, storePathRootDir; DLedger too) and
writes a raftmq backup into the folder DIR: messages with their ids and offsets, topics, groups, consumer offsets,
delayed messages and open transactions. The store is only read. Make the nodes' data folders from the backup
afterwards, with: raftmq cluster restore. Consumers then continue where they were.

Import the master's store when the broker has slaves. Each broker group becomes a cluster of its own. If the command
is interrupted, give it again to continue.`,
		Example: `  raftmq cluster import /root/store /backup/from-rocketmq
  raftmq cluster restore /backup/from-rocketmq --check
  raftmq cluster restore /backup/from-rocketmq --data-dir /var/lib/raftmq --node-id n1 --cluster-name DefaultCluster \
    --broker-name broker-a`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Store = args[0]
			if o.MessageDelayLevel != "" {
				o.MessageDelayLevel = strings.Join(strings.Fields(o.MessageDelayLevel), " ")
				if _, err := command.ParseDelayLevels(o.MessageDelayLevel); err != nil {
					return setting.FlagError("message-delay-level", o.MessageDelayLevel, err.Error())
				}
			}
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			return Run(ctx, o, args[1], cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.CommitLog, "commit-log", nil,
		"`folders` of the commit log's files, if they are not in STORE/commitlog (storePathCommitLog)")
	f.StringVar(&o.ClusterName, "cluster-name", "",
		"`name` of the cluster, if the store does not say it (brokerClusterName)")
	f.StringVar(&o.BrokerName, "broker-name", "", "`name` of the broker, if the store does not say it (brokerName)")
	f.StringVar(&o.MessageDelayLevel, "message-delay-level", "",
		"the broker's `delays`, if they are not RocketMQ's defaults (messageDelayLevel)")
	f.BoolVar(&o.IgnoreTimerMessages, "ignore-timer-messages", false,
		"import although timer messages of RocketMQ 5 are not due yet: they are not delivered")
	return result.Flag(cmd)
}
