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
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// liteName is the value of --lite-topic. It refuses an empty name, so that a script's unset variable does not turn a
// command about one lite topic into a command about all.
type liteName string

func (n *liteName) String() string { return string(*n) }
func (n *liteName) Type() string   { return "name" }

func (n *liteName) Set(text string) error {
	if !record.ValidLiteTopic(text) {
		return fmt.Errorf("allowed: %s", record.LiteTopicRule)
	}
	*n = liteName(text)
	return nil
}

func liteTopicFlag(fs *pflag.FlagSet, name *string, usage string) {
	fs.Var((*liteName)(name), "lite-topic", usage)
}

// liteListOptions are the flags of "topic lite".
type liteListOptions struct {
	api.LiteListRequest
	after string
}

func newTopicLiteCommand() *cobra.Command {
	o := new(liteListOptions)
	cmd := cli.Reads(&cobra.Command{
		Use:   "lite TOPIC",
		Short: "List the lite topics of a topic, or show one of them",
		Long: `Lists a page of the lite topics in a topic of type LITE. The messages of each lite topic have the
offsets from FIRST up to END. With --group, it shows where that consumer group is (OFFSET), how many
messages it has not finished (LAG), how long the oldest of them has waited (BEHIND), and which
consumers subscribe to the name.`,
		Example: `  raftmq topic lite sessions
  raftmq topic lite sessions --group agents --by-lag --max 10
  raftmq topic lite sessions --group agents --lite-topic alice --json`,
		Args: topicArgument,
	}, o.ask, o.write)
	fs := cmd.Flags()
	fs.StringVar(&o.Group, "group", "", "show the progress of this bound consumer `group`")
	liteTopicFlag(fs, &o.Name, "show only the lite topic with this `name`")
	fs.StringVar(&o.Prefix, "prefix", "", "list only the names that begin with this `text`")
	fs.BoolVar(&o.ByLag, "by-lag", false, "list the largest lag first, or without --group the most messages")
	fs.IntVar(&o.Limit, "max", 50, "list this `number` of lite topics")
	fs.StringVar(&o.after, "after", "", "continue at this `place`, which the previous page has printed")
	return completing(cmd, cli.TopicNames)
}

func (o *liteListOptions) ask(
	ctx context.Context, a *adminclient.Client, args []string,
) (page adminclient.LiteTopicPage, _ error) {
	if o.Limit < 1 || o.Limit > api.MaxLitePage {
		return page, setting.FlagError("max", o.Limit, fmt.Sprint("allowed: 1 to ", api.MaxLitePage))
	}
	if err := adminclient.CheckName(o.Group, remoting.MaxGroupLen); err != nil {
		return page, setting.FlagError("group", o.Group, err.Error())
	}
	o.Topic = args[0]
	return a.Lite().List(ctx, o.LiteListRequest, o.after)
}

func (o *liteListOptions) write(out io.Writer, page adminclient.LiteTopicPage) error {
	w := result.Table(out)
	heading := "LITE TOPIC\tBROKER GROUP\tFIRST\tEND\tLAST MESSAGE"
	if o.Group != "" {
		heading += "\tOFFSET\tLAG\tBEHIND\tIN FLIGHT\tRETRYING\tSUBSCRIBERS"
	}
	fmt.Fprintln(w, heading)
	for _, t := range page.Items {
		fmt.Fprintf(w, "%s\t%s\t%d\t%d\t%s", t.Name, t.Broker, t.MinOffset, t.MaxOffset,
			timeText(time.UnixMilli(t.LastStored)))
		if o.Group != "" {
			fmt.Fprintf(w, "\t%d\t%d\t%s\t%d\t%d\t%s", t.ConsumerOffset, t.Lag, cmp.Or(durationText(t.LagMillis), "-"),
				t.InFlight, t.Retrying, cmp.Or(result.Printable(strings.Join(t.Subscribers, ", "), false), "-"))
		}
		fmt.Fprintln(w)
	}
	if err := w.Flush(); err != nil || page.Next == "" {
		return err
	}
	return result.Wrote(fmt.Fprintf(out, "%d of %d lite topics; for the next page, repeat the command with "+
		"--after %s\n", len(page.Items), page.Total, suggest.Word(page.Next)))
}
