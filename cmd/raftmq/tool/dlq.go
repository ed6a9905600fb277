package tool

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

func newDLQCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "dlq",
		Short: "List, show, resend, discard and export dead letters",
		Long: `Dead letters are messages that consumers of a consumer group have sent back too often (16 times
unless the consumer group or its clients say otherwise). They are kept in the topic %DLQ%GROUP until
they expire.`,
	}, newDLQListCommand(), newDLQShowCommand(), newDLQResendCommand(), newDLQDiscardCommand(),
		newDLQExportCommand())
}

func newDLQListCommand() *cobra.Command {
	return completing(cli.Reads(&cobra.Command{
		Use:   "list",
		Short: "List the consumer groups that have dead letters",
		Long: `Lists the consumer groups that have dead letters. WAITING counts those that have not been resent.
Discarded ones count only in the last column.`,
		Example: "  raftmq dlq list",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) ([]adminclient.DeadLetters, error) {
		list, _, err := a.DeadLetters().List(ctx, api.ListRequest{})
		return list, err
	}, func(out io.Writer, list []adminclient.DeadLetters) error {
		if len(list) == 0 {
			return result.Wrote(fmt.Fprintln(out, "no group has dead letters"))
		}
		w := result.Table(out)
		fmt.Fprintln(w, "GROUP\tDEAD LETTERS\tWAITING\tNEWEST\tDISCARDED")
		for _, d := range list {
			fmt.Fprintf(w, "%s\t%d\t%d\t%s\t%d\n", d.Group, d.Total, d.Waiting,
				timeText(time.UnixMilli(d.LastStored)), d.Discarded)
		}
		return w.Flush()
	}), nil)
}

func newDLQShowCommand() *cobra.Command {
	most := 20
	var o searchFlags
	var cmd *cobra.Command
	cmd = cli.Reads(&cobra.Command{
		Use:   "show GROUP",
		Short: "Show a consumer group's newest dead letters",
		Long: `Lists the newest dead letters of a consumer group, oldest first. TOPIC is the message's original
topic, and SENT BACK is how often consumers sent it back. "raftmq message get ID --topic %DLQ%GROUP"
shows a whole message.`,
		Example: `  raftmq dlq show billing --max 5
  raftmq dlq show billing --state waiting --text "order 43"`,
		Args: groupArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) ([]adminclient.DeadLetter, error) {
		if most < 1 || most > maxFound {
			return nil, setting.FlagError("max", most, fmt.Sprintf("allowed: 1 to %d; \"raftmq dlq export\" has all",
				maxFound))
		}
		search, err := o.search(cmd)
		if err != nil {
			return nil, err
		}
		if err := o.checkBrokerGroup(ctx, a); err != nil {
			return nil, err
		}
		search.Newest = int64(most)
		found := []adminclient.DeadLetter{}
		err = a.DeadLetters().Read(ctx, args[0], search, func(d adminclient.DeadLetter) error {
			found = append(found[max(0, len(found)+1-most):], d)
			return nil
		})
		return found, err
	}, writeDeadLetters)
	cmd.Flags().IntVar(&most, "max", most, "show at most this `number` of dead letters")
	o.register(cmd)
	return completing(cmd, cli.GroupNames)
}

func writeDeadLetters(out io.Writer, found []adminclient.DeadLetter) error {
	if len(found) == 0 {
		return result.Wrote(fmt.Fprintln(out, "there are no dead letters"))
	}
	w := result.Table(out)
	fmt.Fprintln(w, "STORED\tOFFSET\tTOPIC\tSENT BACK\tID\tBODY")
	for i := range found {
		m, state := &found[i], ""
		if m.State != adminclient.LetterWaiting {
			state = " (" + m.State + ")"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s%s\n", m.Stored.Format("2006-01-02T15:04:05.000"),
			inGroup(m.Broker, m.Offset),
			result.Printable(m.FirstTopic(), false), m.Reconsumed, cmp.Or(result.Printable(m.UniqueKey(), false), m.ID),
			beginning(m.Body), state)
	}
	return w.Flush()
}

// reachDeadLetters makes sure that the cluster responds, and has the consumer group and the selected broker group.
func (o *selectionFlags) reachDeadLetters(
	ctx context.Context, s *cli.Session, group string, timeout time.Duration,
) (*adminclient.Client, error) {
	a := adminclient.New(s.Cluster)
	return a, s.Begin(ctx, timeout, func(ctx context.Context) error {
		if err := o.checkBrokerGroup(ctx, a); err != nil {
			return err
		}
		_, _, err := a.DeadLetters().Queues(ctx, group)
		return err
	})
}

func newDLQExportCommand() *cobra.Command {
	var flags cli.Flags
	var o searchFlags
	cmd := &cobra.Command{
		Use:   "export GROUP",
		Short: "Print the dead letters of a consumer group as JSON lines",
		Long: `Prints the dead letters of a consumer group, one JSON object per line, with the fields of "raftmq
consume --json" and the field state. It changes nothing. "raftmq produce --input json" reads these
lines.`,
		Example: `  raftmq dlq export billing > dead-letters.jsonl
  raftmq dlq export billing --state waiting | raftmq produce --topic orders-by-hand --input json`,
		Args: groupArgument,
		RunE: func(cmd *cobra.Command, args []string) error {
			search, err := o.search(cmd)
			if err != nil {
				return err
			}
			return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
				a, err := o.reachDeadLetters(ctx, s, args[0], flags.Timeout)
				if err != nil {
					return err
				}
				n, err := exportDeadLetters(ctx, cmd, a, args[0], search)
				if err == nil {
					s.Note("%s of %s exported", result.Counted(n, "dead letter"), args[0])
				}
				return err
			})
		},
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying to reach the cluster")
	o.register(cmd)
	return completing(cmd, cli.GroupNames)
}

func exportDeadLetters(
	ctx context.Context, cmd *cobra.Command, a *adminclient.Client, group string, search *adminclient.LetterSearch,
) (n int64, err error) {
	if !result.IsTerminal(cmd.OutOrStdout()) {
		bar := result.NewBar(cmd.ErrOrStderr(), "exporting", result.Number)
		defer bar.Erase()
		search.Progress = bar.Set
	}
	w := bufio.NewWriterSize(cmd.OutOrStdout(), 64<<10)
	err = a.DeadLetters().Read(ctx, group, search, func(d adminclient.DeadLetter) error {
		text, err := result.EncodeJSON(&d, "")
		if err == nil {
			_, err = w.Write(text)
		}
		n++
		return err
	})
	if flushErr := w.Flush(); flushErr != nil {
		return n, fmt.Errorf("standard output: %w", flushErr)
	}
	return n, err
}
