package tool

import (
	"errors"

	"raftmq/cmd/raftmq/cli"
	"raftmq/commitlog/record"
	"raftmq/fsm/settings"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newTopicCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "topic",
		Short: "Create, list, describe, change, move, purge, delete and restore topics",
	}, newTopicCreateCommand(), newTopicListCommand(), newTopicDescribeCommand(), newTopicSetCommand(),
		newTopicMoveCommand(), cli.NeedsTopic(newTopicPurgeCommand()), cli.NeedsTopic(newTopicDeleteCommand()),
		newTopicLiteCommand())
}

// orReserved replaces a leader's refusal to change one of the broker's own topics, which has RocketMQ's words.
func orReserved(topic string, err error) error {
	refused := cli.AnsweredWith(err, remoting.ResponseSystemError) || errors.As(err, new(*settings.Error))
	if refused && record.IsSystemTopic(topic) {
		return errors.New("this name belongs to the broker; raftmq topic list shows the topics that you can change")
	}
	return err
}
