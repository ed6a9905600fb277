package tool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newGroupCommand() *cobra.Command {
	cmd := cli.Parent(&cobra.Command{
		Use:   "group",
		Short: "List, describe, reset, change and delete consumer groups",
	}, newGroupListCommand(), newGroupDescribeCommand(), newGroupResetCommand(), newGroupSetCommand(),
		cli.NeedsTopic(newGroupModeCommand()), newGroupDeleteCommand())
	for _, sub := range inFlightCommands() {
		cmd.AddCommand(cli.NeedsGroup(sub))
	}
	return cmd
}

func newGroupListCommand() *cobra.Command {
	all := false
	cmd := cli.Reads(&cobra.Command{
		Use:   "list",
		Short: "List consumer groups with their lag",
		Long: `Lists consumer groups. LAG counts the messages that a consumer group has not consumed. RETRIES
counts those among them that have failed before and are due again, and IN FLIGHT those that
consumers are working on. WAITING RETRIES counts failed messages whose backoff is not over yet. DEAD
LETTERS counts the messages that have failed too often and have not been resent. The rates are those
of the last minute; CONSUMED/S counts every delivery, also one that fails. LOST counts the messages
that were deleted before the consumer group had consumed them, by age or by a full disk. TROUBLE is
what cluster status says of a consumer group.`,
		Example: `  raftmq group list
  raftmq group list --json | jq '.[] | select(.lag > 1000)'`,
		Args: cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) ([]api.GroupSummary, error) {
		groups := []api.GroupSummary{}
		for req := (api.ListRequest{All: all}); ; {
			page, err := a.Groups(ctx, req)
			if err != nil {
				return nil, fmt.Errorf("list groups: %w", err)
			}
			groups = append(groups, page.Groups...)
			if !page.More {
				return groups, nil
			}
			req.After = groups[len(groups)-1].Group
		}
	}, func(out io.Writer, groups []api.GroupSummary) error {
		w := result.Released(out, 13)
		fmt.Fprintln(w, "GROUP\tMEMBERS\tTYPE\tTOPICS\tLAG\tRETRIES\tDEAD LETTERS\tCONSUMED/S\tFAILED/S\t"+
			"WAITING RETRIES\tIN FLIGHT\tLOST\tTROUBLE\tPROTOCOL")
		for _, g := range groups {
			fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%s\t%d\t%d\t%s\t%s\t%d\t%d\t%d\t%s\t%s\n", g.Group, g.Members,
				typeText(g.Mode, g.ConsumeType, g.MessageModel), g.Topics, groupLagText(g), g.Retries, g.DeadLetters,
				rateText(g.ConsumeTPS), rateText(g.FailTPS), g.WaitingRetries, g.InFlight, g.Lost,
				cmp.Or(troublesText(g.Troubles()), "-"), cmp.Or(protocolText(g.Consuming), "-"))
		}
		return w.Flush()
	})
	cmd.Flags().BoolVar(&all, "all", false, "include the broker's own consumer groups")
	return cmd
}

func protocolText(c api.Consuming) string {
	return strings.Replace(c.Protocol, "grpc", "gRPC", 1)
}

// typeText puts a group's mode and RocketMQ's MessageModel into words. An earlier release says only the ConsumeType.
func typeText(mode, kind, model string) string {
	text := map[string]string{
		"":                        "-",
		remoting.ConsumePassively: "push",
		remoting.ConsumeActively:  "pull",
		remoting.ConsumePop:       "pop",
	}[kind]
	if text = cmp.Or(mode, text, result.Printable(kind, false)); model == remoting.Broadcasting {
		text += ", broadcasting"
	}
	return text
}

func rateText(tps float64) string {
	if tps == 0 || tps >= 10 {
		return fmt.Sprintf("%.0f", tps)
	}
	return fmt.Sprintf("%.1f", max(tps, 0.1)) // a rate that is not 0 is never shown as 0
}

func newGroupDescribeCommand() *cobra.Command {
	cmd := cli.Reads(&cobra.Command{
		Use:   "describe GROUP",
		Short: "Show a consumer group's members and its progress in each queue",
		Long: `Shows the online consumers of a consumer group. For each queue it shows the consumer group's
position (OFFSET), the end of the queue (END), the number of messages between them (LAG), how long
the next message has been waiting (BEHIND), and the consumer that owns the queue. The topic
%RETRY%GROUP holds messages that consumers sent back, and %RETRY%GROUP_TOPIC those that they popped
and did not acknowledge.`,
		Example: `  raftmq group describe billing
  raftmq group describe billing --json | jq .lag`,
		Args: groupArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (describedGroup, error) {
		g, err := a.Group(ctx, args[0])
		return describedGroup{g, adminclient.IsPartial(ctx)}, err
	}, writeGroup)
	return completing(cmd, cli.GroupNames)
}

// groupArgument accepts one name of a group.
func groupArgument(cmd *cobra.Command, args []string) error {
	return oneName(cmd, args, "group", remoting.MaxGroupLen)
}

func topicArgument(cmd *cobra.Command, args []string) error {
	return oneName(cmd, args, "topic", remoting.MaxTopicLen)
}

func oneName(cmd *cobra.Command, args []string, what string, limit int) error {
	if len(args) > 1 {
		return cobra.ExactArgs(1)(cmd, args)
	}
	if len(args) == 0 || args[0] == "" {
		return fmt.Errorf("name one %s: %s %s", what, cmd.CommandPath(), strings.ToUpper(what))
	}
	if err := adminclient.CheckName(args[0], limit); err != nil {
		return fmt.Errorf("%s %q: %w", what, args[0], err)
	}
	return nil
}

// describedGroup has the JSON of its Group.
type describedGroup struct {
	*adminclient.Group
	partial bool
}

func writeGroup(out io.Writer, described describedGroup) error {
	g := described.Group
	fmt.Fprintf(out, "group %s: %s", g.Group, result.Counted(len(g.Members), "consumer"))
	if g.ConsumeType != "" {
		fmt.Fprintf(out, " (%s)", typeText(g.Mode, g.ConsumeType, g.MessageModel))
	}
	if g.Protocol != "" {
		fmt.Fprintf(out, " over %s", protocolText(g.Consuming))
	}
	fmt.Fprintf(out, ", %s behind%s, %s consumed per second\n", result.Counted(g.Lag, "message"),
		behindFor(g.LagMillis),
		rateText(g.ConsumeTPS))
	writeLiteLag(out, g.Lite)
	writeFailures(out, g)
	if s := g.Settings; s != nil {
		fmt.Fprintf(out, "%s; %s for retries", retryLimitText(s), result.Counted(s.RetryQueueNums, "queue"))
		fmt.Fprint(out, orderText(s), retryDelaysText(s))
		if !s.ConsumeEnable {
			fmt.Fprint(out, "; CONSUMING IS SWITCHED OFF (consumeEnable)")
		}
		fmt.Fprintln(out)
	}
	w := result.Table(out)
	if len(g.Members) > 0 {
		fmt.Fprintln(w, "\nCLIENT ID\tADDRESS\tLANGUAGE\tVERSION\tQUEUES")
		for _, m := range g.Members {
			queues := "?"
			if m.Queues >= 0 {
				queues = fmt.Sprint(m.Queues)
			} else if m.Silent {
				queues = "no answer"
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", result.Printable(m.ClientID, false), m.Address,
				result.Printable(m.Language, false), m.Version, queues)
		}
		fmt.Fprintln(w, "\nSUBSCRIBES TO\tMESSAGES")
		for _, s := range g.Subscriptions {
			fmt.Fprintf(w, "%s\t%s\n", result.Printable(s.Topic, false), subscribed(s))
		}
	}
	if len(g.Queues) == 0 {
		return w.Flush()
	}
	fmt.Fprintln(w, "\nTOPIC\tQUEUE\tOFFSET\tEND\tLAG\tBEHIND\tOWNER")
	several := described.partial
	for _, q := range g.Queues {
		several = several || q.Broker != g.Queues[0].Broker
	}
	for _, q := range g.Queues {
		name := fmt.Sprint(q.Queue)
		if q.Topic == g.Lite.Parent { // The row adds up all lite topics.
			name = "lite"
		}
		if q.Topic == g.Lite.Parent {
			name = "all"
		}
		if several {
			name = q.Broker + "/" + name
		}
		if q.Priority != nil {
			name += " (priority)"
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%d\t%s\t%s\n", q.Topic, name, q.ConsumerOffset, q.MaxOffset, q.Lag,
			cmp.Or(durationText(q.LagMillis), "-"), cmp.Or(result.Printable(q.Owner, false), "-"))
	}
	return w.Flush()
}

// writeFailures prints the lines about what is in flight, fails or was given up, as far as there is any.
func writeFailures(out io.Writer, g *adminclient.Group) {
	if len(g.Troubles) > 0 {
		fmt.Fprintf(out, "trouble: %s\n", troublesText(g.Troubles))
	}
	for _, l := range g.Losses {
		fmt.Fprintf(out, "lost: %s of %s deleted unread (%s), last at %s\n", result.Counted(l.Messages, "message"),
			l.Topic, api.LossReason(l.Messages, l.ByDisk), timeText(time.UnixMilli(l.LastMillis)))
	}
	if g.InFlight > 0 {
		fmt.Fprintf(out, "%s in flight: delivered, and not acknowledged or committed yet\n",
			result.Counted(g.InFlight, "message"))
	}
	if g.FailTPS > 0 || g.WaitingRetries > 0 {
		fmt.Fprintf(out, "%s failed per second, %s waiting for the delay of a retry\n", rateText(g.FailTPS),
			result.Counted(g.WaitingRetries, "message"))
	}
	if g.Retries+g.DeadLetters > 0 {
		fmt.Fprintf(out, "%s for a retry, %s (%s)\n", result.Counted(g.Retries, "message"),
			result.Counted(g.DeadLetters, "dead letter"), suggest.Command("dlq show", g.Group))
	}
	for _, m := range g.Members {
		if m.Silent {
			fmt.Fprintf(out, "consumer %s is connected and does not answer: its process is frozen or overloaded, and "+
				"its queues wait\n", result.Printable(m.ClientID, false))
		}
	}
}

func troublesText(names []string) string {
	return strings.Replace(strings.Join(names, ", "), api.TroubleDeadLetters, "dead letters", 1)
}

func retryLimitText(s *remoting.SubscriptionGroupConfig) string {
	if s.LimitsRetries() {
		return fmt.Sprintf("at most %d retries", s.RetryMaxTimes)
	}
	return fmt.Sprintf("%d retries unless a consumer asks for another number", s.RetryMaxTimes)
}

func subscribed(s adminclient.Subscription) string {
	switch {
	case s.Type != remoting.ExpressionTag:
		return result.Printable(s.Type+" "+s.Expression, false)
	case s.Expression == "" || s.Expression == "*":
		return "all"
	}
	return "tag " + result.Printable(s.Expression, false)
}

// durationText is a time in ms with two units, "" for 0.
func durationText(millis int64) string {
	d := time.Duration(millis) * time.Millisecond
	switch {
	case d == 0:
		return ""
	case d < time.Second:
		return d.String()
	case d < time.Minute:
		return d.Round(100 * time.Millisecond).String()
	case d < time.Hour:
		return d.Round(time.Second).String()
	case d < 48*time.Hour:
		return strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
	}
	return fmt.Sprintf("%d days", d/(24*time.Hour))
}

func behindFor(millis int64) string {
	if millis == 0 {
		return ""
	}
	return " (the oldest for " + durationText(millis) + ")"
}

func newGroupDeleteCommand() *cobra.Command {
	var flags cli.Flags
	force := false
	cmd := &cobra.Command{
		Use:   "delete GROUP",
		Short: "Delete a consumer group with its offsets, retries and dead letters",
		Long: `Deletes a consumer group, its offsets in all topics, and its retry and dead-letter topics. A
consumer group with online consumers is not deleted without --force, because they would create it
again. On a terminal, the command says what would be lost and asks first.`,
		Example: "  raftmq group delete billing",
		Args:    groupArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			look := func(ctx context.Context, a *adminclient.Client) (cli.Question, error) {
				g, err := a.Group(ctx, args[0])
				if err != nil {
					return cli.Question{}, err
				}
				if len(g.Members) > 0 && !force {
					return cli.Question{}, fmt.Errorf("group %s has %s online: stop them first, or use --force",
						g.Group, result.Counted(len(g.Members), "consumer"))
				}
				return groupLoss(g), nil
			}
			if err := flags.Confirm(cmd, look); err != nil {
				return err
			}
			return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
				if _, err := look(ctx, a); err != nil {
					return err
				}
				if err := a.DeleteGroup(ctx, args[0]); err != nil {
					return fmt.Errorf("delete group %s: %w", args[0], err)
				}
				result.Set(cmd.OutOrStdout(), result.Fields{"deleted": args[0]})
				return result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "group %s deleted\n", args[0]))
			})
		},
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	cmd.Flags().BoolVar(&force, "force", false, "delete the consumer group even if consumers are online")
	return completing(cli.Confirming(result.Flag(cmd)), cli.GroupNames)
}
