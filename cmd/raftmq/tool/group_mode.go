package tool

import (
	"context"
	"fmt"
	"io"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newGroupModeCommand() *cobra.Command {
	var topic string
	cmd := cli.Asks(&cobra.Command{
		Use:   "mode GROUP [pop|pull] --topic TOPIC",
		Short: "Show or set whether a consumer group pops or pulls a topic",
		Long: `Shows or sets how a consumer group consumes a topic, as mqadmin's setConsumeMode does. With pop, all
consumers share all queues and acknowledge each message. The mode applies to push consumers of Java
5.x with setClientRebalance(false), which follow it without a restart. Consumers over gRPC always
pop. The consumer group's retries reach its consumers in either mode.`,
		Example: `  raftmq group mode billing pop --topic orders
  raftmq group mode billing --topic orders`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) != 2 {
				return groupArgument(cmd, args)
			}
			if mode := strings.ToUpper(args[1]); mode != remoting.ModePop && mode != remoting.ModePull {
				return fmt.Errorf("the mode is %q, allowed are pop and pull", args[1])
			}
			return groupArgument(cmd, args[:1])
		},
	}, func(ctx context.Context, a *adminclient.Client, args []string) (m groupMode, err error) {
		if err := checkTopic(topic); err != nil {
			return m, err
		}
		if len(args) == 1 {
			m.RequestMode, err = a.Mode(ctx, args[0], topic)
			return m, err
		}
		m.RequestMode = remoting.RequestMode{ConsumerGroup: args[0], Mode: strings.ToUpper(args[1]), Topic: topic}
		m.WaitingRetries, err = a.SetMode(ctx, m.RequestMode)
		return m, err
	}, showGroupMode)
	cmd.Flags().StringVar(&topic, "topic", "", "the `topic` to which the mode applies")
	return completing(cmd, cli.GroupNames)
}

// groupMode is the result of the command.
type groupMode struct {
	remoting.RequestMode
	WaitingRetries int64 `json:"waitingRetries,omitempty"`
}

func showGroupMode(out io.Writer, m groupMode) error {
	text := fmt.Sprintf("group %s consumes topic %s by %s\n", m.ConsumerGroup, result.Printable(m.Topic, false),
		strings.ToLower(m.Mode))
	if m.WaitingRetries > 0 {
		text += fmt.Sprintf("Messages that still wait for a retry by pop: %d. Consumers that pull do not get them.\n"+
			"Repeat this command to move them. The group needs a retry queue for that, and no gRPC consumers.\n",
			m.WaitingRetries)
	}
	return result.Wrote(io.WriteString(out, text))
}
