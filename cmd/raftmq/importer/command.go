package importer

import (
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"

	"github.com/spf13/cobra"
)

// NewCommand returns "raftmq cluster import". version is this program's, for the backup; checkSetting is
// Options.CheckSetting.
func NewCommand(version string, checkSetting func(name, value string) error) *cobra.Command {
	o := Options{Version: version, CheckSetting: checkSetting}
	var ignoreTimers bool
	cmd := &cobra.Command{
		Use:   "import STORE DIR",
		Short: "Create a backup from the store of a stopped RocketMQ broker",
		Long: `Reads the store folder of a stopped RocketMQ broker (storePathRootDir of 4.9 or 5.x, including
DLedger) and writes a raftmq backup into the folder DIR. The backup holds messages with their ids
and offsets, topics, consumer groups, consumer offsets, delayed messages and open transactions. The
store is not changed. Then create the nodes' data folders with "raftmq cluster restore". Consumers
resume where they were.

Everything is checked before anything is written. A note names whatever is changed or left out.
Anything that would lose messages or change their delivery time stops the import, unless --ignore
names its kind. Give the broker's configuration file with --broker-conf, because the store does not
show all settings.

If the broker has slaves, import the master's store. Import each master of a cluster into a folder of
its own, and restore all with the same --home-group, which names one of them. If the import is
interrupted, run the command again to resume.`,
		Example: `  raftmq cluster import /root/store /backup/from-rocketmq --broker-conf conf/broker.conf
  raftmq cluster restore /backup/from-rocketmq --config /etc/raftmq/raftmq.yaml`,
		Args: cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.Store, o.ErrOut = args[0], cmd.ErrOrStderr()
			if ignoreTimers {
				o.Ignore = append(o.Ignore, lossTimers)
			}
			if err := o.checkFlags(); err != nil {
				return err
			}
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			return Run(ctx, o, args[1], cmd.OutOrStdout())
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.BrokerConf, "broker-conf", "", "the broker's configuration `file`; other flags override it")
	f.BoolVar(&o.Check, "check", false, "only read the store and print what an import would do")
	setting.ListVar(f, &o.Ignore, "ignore", "`kinds` of loss to accept: "+strings.Join(losses, ", "))
	f.StringSliceVar(&o.CommitLog, "commit-log", nil,
		"`folders` of the commit log's files, if they are not in STORE/commitlog (storePathCommitLog)")
	f.StringVar(&o.ClusterName, "cluster-name", "",
		"`name` of the cluster, if the store does not show it (brokerClusterName)")
	f.StringVar(&o.BrokerName, "broker-name", "", "`name` of the broker, if the store does not show it (brokerName)")
	f.StringVar(&o.MessageDelayLevel, "message-delay-level", "",
		"the broker's `delays`, if they are not RocketMQ's defaults (messageDelayLevel)")
	f.BoolVar(&ignoreTimers, "ignore-timer-messages", false, "the same as --ignore "+lossTimers)
	return result.Flag(cmd)
}

func (o *Options) checkFlags() error {
	for _, kind := range o.Ignore {
		if !slices.Contains(losses, kind) {
			return setting.FlagError("ignore", kind, "allowed: "+strings.Join(losses, ", "))
		}
	}
	if o.MessageDelayLevel == "" {
		return nil
	}
	levels, err := delayLevels(o.MessageDelayLevel)
	if err != nil {
		return setting.FlagError("message-delay-level", o.MessageDelayLevel, err.Error())
	}
	o.MessageDelayLevel = levels
	return nil
}
