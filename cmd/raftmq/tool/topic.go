package tool

import (
	"raftmq/cmd/raftmq/cli"

	"github.com/spf13/cobra"
)

func newTopicCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, change, purge, delete and restore topics",
	}, newTopicCreateCommand(), newTopicListCommand(), newTopicDescribeCommand(), newTopicSetCommand(),
		newTopicPurgeCommand(), newTopicDeleteCommand())
}
