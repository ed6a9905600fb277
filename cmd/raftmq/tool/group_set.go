package tool

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/fsm/command"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// groupSettings are a group's settings after a change.
type groupSettings struct {
	*remoting.SubscriptionGroupConfig
	created bool
}

func newGroupSetCommand() *cobra.Command {
	var flags *settingFlags[settings.Group]
	var cmd *cobra.Command
	cmd = cli.Asks(&cobra.Command{
		Use:   "set GROUP",
		Short: "Change a consumer group's settings, or create it",
		Long: `Changes the given settings of a consumer group and keeps the others. A consumer group that does not
exist is created. Clients create their consumer groups automatically unless the cluster runs with
--auto-create-group=false.`,
		Example: `  raftmq group set billing --retry-max-times 3
  raftmq group set agents --lite-parent sessions
  raftmq group set billing --consume-enable=false    # stop deliveries; =true resumes them`,
		Args: groupArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (is groupSettings, err error) {
		if err := flags.check(); err != nil {
			return is, err
		}
		g, created, err := a.SetGroup(ctx, args[0], flags.given)
		if err != nil {
			return is, flags.blame(err)
		}
		for _, note := range a.Lite().GroupNotes(ctx, g) {
			cmd.PrintErrln("raftmq: " + note)
		}
		return groupSettings{new(remoting.GroupConfigOf(g)), created}, nil
	}, func(out io.Writer, is groupSettings) error {
		how := ""
		if is.created {
			how = " created"
		}
		others := flags.text("retry-max-times", "retry-queue-nums", "consume-enable", "consume-broadcast-enable",
			"consume-from-min-enable", "orderly", settings.PriorityFactor, "retry-delays", settings.RetryPolicy)
		return result.Wrote(fmt.Fprintf(out, "group %s%s: retryMaxTimes %d, retryQueueNums %d, consumeEnable %t, "+
			"consumeBroadcastEnable %t, consumeFromMinEnable %t%s\n", is.GroupName, how, is.RetryMaxTimes,
			is.RetryQueueNums, is.ConsumeEnable, is.ConsumeBroadcastEnable, is.ConsumeFromMinEnable,
			orderText(is.SubscriptionGroupConfig)+retryDelaysText(is.SubscriptionGroupConfig)+others))
	})
	flags = addSettingFlags(cmd, settings.OfGroups, settings.NewGroup(""))
	return completing(cmd, cli.GroupNames)
}
func orderText(s *remoting.SubscriptionGroupConfig) (text string) {
	if s.ConsumeMessageOrderly != nil && *s.ConsumeMessageOrderly {
		text = ", orderly"
	}
	if factor, ok := s.Attributes[command.PriorityFactorAttribute]; ok {
		text += ", priority factor " + factor
	}
	return text
}

// retryDelaysText is empty for a group with the default delays.
func retryDelaysText(s *remoting.SubscriptionGroupConfig) string {
	policy, _ := command.ParseRetryPolicy(s.GroupRetryPolicy) // consumers get the default for one that cannot be read
	if slices.Equal(policy.Delays, command.DefaultRetryPolicy().Delays) {
		return ""
	}
	texts := make([]string, len(policy.Delays))
	for i, d := range policy.Delays {
		texts[i] = d.String()
	}
	return ", retry delays " + strings.Join(texts, ",")
}
