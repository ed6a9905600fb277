package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

func newTimerCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "timer",
		Short: "List and recall timer messages",
		Long: `A timer message waits until the time that its producer has chosen. "raftmq produce" sends one with
--delay or --at.`,
	}, cli.NeedsTopic(newTimerListCommand()), cli.NeedsTopic(newTimerRecallCommand()))
}

func newTimerListCommand() *cobra.Command {
	topic, most, handles := "", 20, false
	cmd := cli.Reads(&cobra.Command{
		Use:   "list",
		Short: "List the timer messages that wait",
		Long: `Lists the timer messages that wait, the earliest first. "raftmq message get ID" shows a whole
message. The count at the end covers all topics, and includes recalled messages until their time.`,
		Example: "  raftmq timer list --topic reminders --max 5",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) (adminclient.Timers, error) {
		if most < 0 || most > api.MaxTimers {
			return adminclient.Timers{}, setting.FlagError("max", most, fmt.Sprint("allowed: 0 to ", api.MaxTimers))
		}
		return a.Timers().List(ctx, topic, most)
	}, func(out io.Writer, list adminclient.Timers) error { return writeTimers(out, list, handles) })
	cmd.Flags().StringVar(&topic, "topic", "", "list only the messages for this `topic`")
	cmd.Flags().IntVar(&most, "max", most, "maximum `number` of messages to list")
	cmd.Flags().BoolVar(&handles, "handles", false, "show the recall handles instead of the ids")
	return completing(cmd, nil)
}

func writeTimers(out io.Writer, list adminclient.Timers, handles bool) error {
	w := result.Table(out)
	last := "ID"
	if handles {
		last = "RECALL HANDLE"
	}
	if len(list.Messages) > 0 {
		fmt.Fprintln(w, "DUE\tTOPIC\tQUEUE\tTAG\tKEYS\t"+last)
	}
	for _, m := range list.Messages {
		if last = m.ID; handles {
			last = m.RecallHandle
		}
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\n", timeText(m.Due), m.Topic, m.QueueID,
			result.Printable(m.Tag, false), result.Printable(m.Keys, false), last)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	more := ""
	if len(list.BrokerGroups) > 0 {
		more = " on " + strings.Join(list.BrokerGroups, ",")
	}
	if list.More {
		more += "; the list ends before the last one"
	}
	return result.Wrote(fmt.Fprintf(out, "%d listed, %d pending in all topics%s\n", len(list.Messages), list.Pending,
		more))
}

// recalled is the result of "timer recall".
type recalled struct {
	Topic     string `json:"topic"`
	UniqueKey string `json:"uniqueKey"`
}

func newTimerRecallCommand() *cobra.Command {
	var topic string
	cmd := cli.Asks(&cobra.Command{
		Use:   "recall ID|HANDLE",
		Short: "Keep a timer message from being delivered",
		Long: `Recalls a timer message before its time. Name the message by the ID that "raftmq timer list" shows, or
by the handle that its producer got with the response to the send. A recall can be repeated.`,
		Example: "  raftmq timer recall --topic reminders 7F000001000026940000000000000109",
		Args:    cobra.ExactArgs(1),
	}, func(ctx context.Context, a *adminclient.Client, args []string) (recalled, error) {
		if err := checkTopic(topic); err != nil {
			return recalled{}, err
		}
		key, err := a.Timers().Recall(ctx, topic, args[0])
		if _, refused := errors.AsType[*client.Refusal](err); refused {
			err = fmt.Errorf("recall %q: %w; raftmq timer list shows the ids", args[0], err)
		}
		return recalled{topic, key}, err
	}, func(out io.Writer, r recalled) error {
		return result.Wrote(fmt.Fprintf(out, "message %s of topic %s will not be delivered\n",
			result.Printable(r.UniqueKey, false), r.Topic))
	})
	cmd.Flags().StringVar(&topic, "topic", "", "`topic` that the message is for")
	return completing(cmd, nil)
}
