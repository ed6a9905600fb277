package tool

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/quantity"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

func retentionText(retention time.Duration) string {
	if retention == 0 {
		return "no retention of its own"
	}
	return "retention " + quantity.FormatDuration(retention)
}

// appliedRetentionText says for how long a topic's messages are kept, and why.
func appliedRetentionText(a adminclient.Attributes) string {
	own := time.Duration(a.RetentionMillis) * time.Millisecond
	applied := time.Duration(a.AppliedRetentionMillis) * time.Millisecond
	switch {
	case applied == 0, applied == own:
		return retentionText(own)
	case a.InheritsRetention:
		return retentionText(applied) + " (from the topics of its consumer group)"
	case own == 0:
		return retentionText(applied) + " (cluster default)"
	}
	return retentionText(applied) + " (cluster limit; the topic asks for " + quantity.FormatDuration(own) + ")"
}

func newTopicPurgeCommand() *cobra.Command {
	var flags cli.Flags
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "purge TOPIC",
		Short: "Remove all messages of a topic, and keep the topic",
		Long: `Removes the messages that a topic has now, and their retries: no consumer, search or look-up gets
them any more. Those that a consumer group has not consumed count as lost. Dead letters stay, and
messages that wait for their time or their transaction still arrive. On a terminal, the command asks
first.

` + settings.FreesNoDisk,
		Example: "  raftmq topic purge orders --dry-run\n  raftmq topic purge orders",
		Args:    topicArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
				p, err := a.Purge(ctx, args[0], dryRun)
				if err != nil {
					return fmt.Errorf("purge topic %s: %w", args[0], cli.PlainError(err))
				}
				result.Set(cmd.OutOrStdout(), p)
				lines := purgeText(p, "would lose", "would lose")
				if !dryRun {
					lines = append(purgeText(p, "was purged of", "has lost"), settings.FreesNoDisk)
				}
				return result.Wrote(io.WriteString(cmd.OutOrStdout(), strings.Join(lines, "\n")+"\n"))
			})
		},
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only say what would be lost")
	flags.ConfirmFirst(cmd, func(ctx context.Context, a *adminclient.Client, args []string) (cli.Question, error) {
		if dryRun {
			return cli.Question{}, nil
		}
		p, err := a.Purge(ctx, args[0], true)
		return cli.Question{Loss: purgeText(p, "would lose", "would lose"), Action: "Purge topic " + args[0]}, err
	})
	return completing(result.Flag(cmd), cli.TopicNames)
}

// purgeText says what a topic and its groups lose, with a verb for each.
func purgeText(p api.Purge, topicVerb, groupVerb string) []string {
	what := result.Counted(p.Messages, "message")
	if p.Retries > 0 {
		what += fmt.Sprintf(", and %d waiting for a retry", p.Retries)
	}
	lines := []string{fmt.Sprintf("Topic %s %s %s.", p.Topic, topicVerb, what)}
	for _, l := range p.Unread[:min(len(p.Unread), groupsNamed)] {
		lines = append(lines, fmt.Sprintf("Group %s %s %s.", l.Group, groupVerb,
			result.Counted(l.Messages, "unconsumed message")))
	}
	if others := len(p.Unread) - groupsNamed; others > 0 {
		lines = append(lines, "The same holds for "+result.Counted(others, "other group")+".")
	}
	return lines
}
