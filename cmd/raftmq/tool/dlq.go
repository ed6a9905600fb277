package tool

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/admin"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newDLQCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "dlq",
		Short: "List, show, resend and export dead letters",
		Long: `Dead letters are messages that consumers of a group have sent back too often (16 times unless
the group or its clients say otherwise). They are kept in the topic %DLQ%GROUP until they expire.`,
	}, newDLQListCommand(), newDLQShowCommand(), newDLQResendCommand(), newDLQExportCommand())
}

func newDLQListCommand() *cobra.Command {
	return completing(cli.Asks(&cobra.Command{
		Use:     "list",
		Short:   "List the groups that have dead letters",
		Long:    "Lists the groups that have dead letters. WAITING counts those that have not been resent.",
		Example: "  raftmq dlq list",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, a *admin.Admin, _ []string) ([]admin.DeadLetters, error) {
		list, _, err := a.DeadLetterQueues(ctx, remoting.ListRequest{})
		return list, err
	}, func(out io.Writer, list []admin.DeadLetters) error {
		if len(list) == 0 {
			return result.Wrote(fmt.Fprintln(out, "no group has dead letters"))
		}
		w := result.Table(out)
		fmt.Fprintln(w, "GROUP\tDEAD LETTERS\tWAITING\tNEWEST")
		for _, d := range list {
			fmt.Fprintf(w, "%s\t%d\t%d\t%s\n", d.Group, d.Total, d.Waiting, timeText(time.UnixMilli(d.LastStored)))
		}
		return w.Flush()
	}), nil)
}

func newDLQShowCommand() *cobra.Command {
	most := 20
	cmd := cli.Asks(&cobra.Command{
		Use:   "show GROUP",
		Short: "Show a group's newest dead letters",
		Long: `Lists the newest dead letters of a group, oldest first. TOPIC is the message's original topic, and
SENT BACK is how often consumers sent it back. "raftmq message get ID --topic %DLQ%GROUP" shows a
whole message.`,
		Example: "  raftmq dlq show billing --max 5",
		Args:    groupArgument,
	}, func(ctx context.Context, a *admin.Admin, args []string) ([]admin.Message, error) {
		if most < 1 || most > maxFound {
			return nil, setting.FlagError("max", most, fmt.Sprintf("allowed: 1 to %d; \"raftmq dlq export\" has all",
				maxFound))
		}
		topic, queues, err := deadLetters(ctx, a, args[0])
		found := []admin.Message{}
		for _, q := range queues {
			if err == nil {
				q.Min = max(q.Min, q.Max-int64(most))
				err = a.Read(ctx, topic, q, func(m admin.Message) error {
					found = append(found, m)
					return nil
				})
			}
		}
		return found[max(0, len(found)-most):], err
	}, func(out io.Writer, found []admin.Message) error {
		if len(found) == 0 {
			return result.Wrote(fmt.Fprintln(out, "there are no dead letters"))
		}
		w := result.Table(out)
		fmt.Fprintln(w, "STORED\tOFFSET\tTOPIC\tSENT BACK\tID\tBODY")
		for i := range found {
			m := &found[i]
			fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%s\t%s\n", m.Stored.Format("2006-01-02T15:04:05.000"), m.Offset,
				result.Printable(m.FirstTopic(), false), m.Reconsumed, cmp.Or(result.Printable(m.UniqueKey(), false),
					m.ID),
				beginning(m.Body))
		}
		return w.Flush()
	})
	cmd.Flags().IntVar(&most, "max", most, "show at most this `number` of dead letters")
	return completing(cmd, groupNames)
}

// deadLetters are the queues with a group's dead letters, none if it never had any.
func deadLetters(ctx context.Context, a *admin.Admin, group string) (string, []admin.QueueRange, error) {
	topic, queues, err := a.DeadLetters(ctx, group)
	return topic, queues, withHint(err, admin.ErrNoGroup, "raftmq group list")
}

// resent is what "dlq resend" did.
type resent struct {
	Group  string `json:"group"`
	Resent int64  `json:"resent"`
}

func newDLQResendCommand() *cobra.Command {
	var flags cli.Flags
	var most int64
	var rate float64
	asJSON := false
	cmd := &cobra.Command{
		Use:   "resend GROUP",
		Short: "Deliver a group's dead letters to it again",
		Long: `Delivers the dead letters of a group to its consumers again, oldest first, as if they had never
failed. Other groups do not get them. The cluster stores the progress with each copy, so each dead
letter is resent once, even if the command is interrupted and run again. A message that fails again
becomes a new dead letter. Resent messages stay in the dead letter queue until they expire.`,
		Example: `  raftmq dlq resend billing --max 1      # does it work now?
  raftmq dlq resend billing --rate 100   # the others, 100 per second`,
		Args: groupArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			if most < 0 {
				return setting.FlagError("max", most, "allowed: 0 and more")
			}
			if rate < 0 {
				return setting.FlagError("rate", rate, "allowed: 0 and more")
			}
			return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
				a := admin.New(s.Cluster)
				if err := s.Begin(ctx, flags.Timeout, func(ctx context.Context) error {
					_, _, err := deadLetters(ctx, a, args[0])
					return err
				}); err != nil {
					return err
				}
				sent, err := a.Resend(ctx, args[0], most, rate, flags.Timeout, func(sent, of int64) {
					s.Show("%d of %s resent", sent, result.Counted(of, "dead letter"))
				})
				s.Show("")
				if err != nil && ctx.Err() == nil {
					err = s.GaveUp(ctx, err)
				}
				if asJSON {
					return errors.Join(err, result.WriteJSON(cmd.OutOrStdout(), resent{args[0], sent}))
				}
				return errors.Join(err, result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "%s of %s resent\n",
					result.Counted(sent, "dead letter"), args[0])))
			})
		},
	}
	flags.Register(cmd, 30*time.Second, "how long to try to resend a message")
	cmd.Flags().Int64Var(&most, "max", 0, "resend at most this `number` of dead letters; 0 means no limit")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	cmd.Flags().Float64Var(&rate, "rate", 0, "resend at most this `number` of dead letters per second; 0 "+
		"means no limit")
	return completing(cmd, groupNames)
}

func newDLQExportCommand() *cobra.Command {
	var flags cli.Flags
	cmd := &cobra.Command{
		Use:   "export GROUP",
		Short: "Print all dead letters of a group as JSON lines",
		Long: `Prints all dead letters of a group, one JSON object per line, with the fields of "raftmq consume
--json". It changes nothing.`,
		Example: `  raftmq dlq export billing > dead-letters.jsonl
  raftmq dlq export billing | jq -r .body | raftmq produce --topic orders-by-hand`,
		Args: groupArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
				return exportDeadLetters(ctx, s, args[0], flags.Timeout, cmd.OutOrStdout())
			})
		},
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying to reach the cluster")
	return completing(cmd, groupNames)
}

func exportDeadLetters(
	ctx context.Context, s *cli.Session, group string, timeout time.Duration, out io.Writer,
) error {
	a := admin.New(s.Cluster)
	var topic string
	var queues []admin.QueueRange
	if err := s.Begin(ctx, timeout, func(ctx context.Context) (err error) {
		topic, queues, err = deadLetters(ctx, a, group)
		return err
	}); err != nil {
		return err
	}
	w := bufio.NewWriterSize(out, 64<<10)
	n, all := int64(0), int64(0)
	for _, q := range queues {
		all += q.Max - q.Min
	}
	for _, q := range queues {
		if err := a.Read(ctx, topic, q, func(m admin.Message) error {
			text, err := result.EncodeJSON(&m, "")
			if err == nil {
				_, err = w.Write(text)
			}
			if n++; n%1000 == 0 {
				s.Show("%d of %s", n, result.Counted(all, "dead letter"))
			}
			return err
		}); err != nil {
			return errors.Join(err, w.Flush())
		}
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("standard output: %w", err)
	}
	s.Note("%s of %s exported", result.Counted(n, "dead letter"), group)
	return nil
}
