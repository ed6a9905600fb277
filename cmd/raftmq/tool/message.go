package tool

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
)

func newMessageCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "message",
		Short: "Get, find and trace stored messages",
	}, cli.NeedsTopic(newMessageGetCommand()), newMessageFindCommand(), cli.NeedsTopic(newMessageTraceCommand()))
}

const idHelp = `The id is either the one in a client's send result (msgId, the property UNIQ_KEY) or the broker's
own (offsetMsgId). A client's id is looked up in the topic that --topic names. Without --topic, all
topics are searched if the cluster has at most 1000.`

func idArgument(cmd *cobra.Command, args []string) error {
	if len(args) > 1 {
		return cobra.ExactArgs(1)(cmd, args)
	}
	if len(args) == 0 || strings.TrimSpace(args[0]) == "" {
		return fmt.Errorf("name one message id: %s ID", cmd.CommandPath())
	}
	return nil
}

// explained adds what to do to errors of a message's search.
func explained(err error) error {
	switch {
	case errors.Is(err, adminclient.ErrNeedTopic):
		return fmt.Errorf("%w: give --topic", err)
	case errors.Is(err, adminclient.ErrNoMessage):
		return fmt.Errorf("%w: it may have expired, or belong to another cluster; raftmq message find searches by "+
			"key and time", err)
	}
	return err
}

func newMessageGetCommand() *cobra.Command {
	topic, raw := "", false
	cmd := cli.Reads(&cobra.Command{
		Use:   "get ID",
		Short: "Show a message by its id",
		Long: `Shows a message with its properties and body: text as it is, JSON with line breaks, anything
else as hex and ASCII. Bodies that a client compressed (zlib, LZ4, Zstandard) are shown decompressed.

` + idHelp,
		Example: `  raftmq message get 7F0000010001EC4B7E2A5A0C3A960000
  raftmq message get 7F0000010001EC4B7E2A5A0C3A960000 --topic orders --raw > body`,
		Args: idArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) ([]adminclient.Message, error) {
		found, err := a.Messages().ByID(ctx, args[0], topic)
		return found, explained(err)
	}, func(out io.Writer, found []adminclient.Message) error {
		if raw {
			_, err := io.WriteString(out, rawBody(out, &found[0]))
			return err
		}
		for i := range found {
			if i > 0 {
				fmt.Fprintln(out)
			}
			if err := showMessage(out, &found[i]); err != nil {
				return err
			}
		}
		return nil
	})
	cmd.Flags().StringVar(&topic, "topic", "", "`topic` of a client's id")
	cmd.Flags().BoolVar(&raw, "raw", false, "print only the body, byte for byte")
	return completing(cmd, nil)
}

// rawBody is a body as it is, unless it would go to a terminal.
func rawBody(out io.Writer, m *adminclient.Message) string {
	if result.IsTerminal(out) {
		return result.Printable(m.Body, true) + "\n"
	}
	return m.Body
}

// showMessage prints all there is of a message.
func showMessage(out io.Writer, m *adminclient.Message) error {
	w := result.Table(out)
	fmt.Fprintf(w, "topic\t%s\n", m.Topic)
	fmt.Fprintf(w, "queue, offset\t%s, %d\n", inGroup(m.Broker, m.Queue), m.Offset)
	fmt.Fprintf(w, "id\t%s\n", m.ID)
	fmt.Fprintf(w, "stored\t%s\n", timeText(m.Stored))
	fmt.Fprintf(w, "sent\t%s from %s\n", timeText(m.Born), m.BornHost)
	if m.Reconsumed > 0 {
		fmt.Fprintf(w, "sent back\t%s\n", result.Counted(m.Reconsumed, "time"))
	}
	for _, name := range slices.Sorted(maps.Keys(m.Properties)) {
		fmt.Fprintf(w, "%s\t%s\n", result.Printable(name, false), result.Printable(m.Properties[name], false))
	}
	kind, text := bodyText(m.Body)
	if m.Compression != "" {
		kind += ", compressed with " + m.Compression
	}
	fmt.Fprintf(w, "body\t%s, %s\n", kind, result.Counted(len(m.Body), "byte"))
	if m.Problem != "" {
		fmt.Fprintf(w, "\tmarked as compressed, and cannot be decompressed (%s)\n", m.Problem)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := io.WriteString(out, strings.TrimSuffix(text, "\n")+"\n")
	return err
}

func timeText(t time.Time) string { return t.Format("2006-01-02T15:04:05.000Z07:00") }

// findOptions are the flags of "message find".
type findOptions struct {
	topic, from, to string
	filter          adminclient.Filter
	max             int
	begin, end      time.Time
}

// found is what "message find" finds.
type found struct {
	messages []adminclient.Message
	more     bool
	warning  string
}

// MarshalJSON is the list of messages.
func (f found) MarshalJSON() ([]byte, error) { return json.Marshal(f.messages) }

func newMessageFindCommand() *cobra.Command {
	var o findOptions
	cmd := cli.Reads(&cobra.Command{
		Use:   "find",
		Short: "Find messages by key, time, tag or text",
		Long: `Lists messages of a topic, oldest first. --key finds the newest messages with that key or client's
id. --from finds the first messages that were stored at or after a time. Times are written as for
"raftmq group reset".

--tag and --text keep only the messages that match. They use no index, so give --from in a large
topic. With --key, they choose among the newest 64 messages with that key.`,
		Example: `  raftmq message find --topic orders --key 4711
  raftmq message find --topic orders --from 18:30 --to 18:31 --max 10
  raftmq message find --topic orders --from 2h --tag 'paid || refunded' --text 4711
  raftmq message find --topic orders --from 5m --json | jq -r '.[].body'`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("unexpected %q: a key is given by --key, an id to \"raftmq message get\"", args[0])
			}
			return nil
		},
	}, func(ctx context.Context, a *adminclient.Client, _ []string) (f found, err error) {
		if err := o.validate(time.Now()); err != nil {
			return f, err
		}
		if o.filter.Key != "" {
			return o.byKey(ctx, a)
		}
		return o.byTime(ctx, a)
	}, func(out io.Writer, f found) error {
		if f.warning != "" {
			if err := result.Wrote(fmt.Fprintln(out, f.warning)); err != nil {
				return err
			}
		}
		if len(f.messages) == 0 && f.more {
			return result.Wrote(fmt.Fprintf(out, "no message found among the newest %d with this key; --to finds "+
				"older messages\n", adminclient.MaxByKey))
		}
		if len(f.messages) == 0 {
			return result.Wrote(fmt.Fprintln(out, "no message found"))
		}
		if err := listMessages(out, f.messages); err != nil || !f.more {
			return err
		}
		which := "the first"
		if o.filter.Key != "" {
			which = "the newest"
		}
		return result.Wrote(fmt.Fprintf(out, "%s %d; there may be more\n", which, len(f.messages)))
	})
	fs := cmd.Flags()
	fs.StringVar(&o.topic, "topic", "", "`topic` to search")
	filterFlags(fs, &o.filter)
	setting.NotFromEnv(fs, "tag", "text")
	fs.StringVar(&o.from, "from", "", "find messages stored at this `time` or later")
	fs.StringVar(&o.to, "to", "", "find messages stored before this `time`")
	fs.IntVar(&o.max, "max", 50, "list at most this `number` of messages; the limit with --key is 64")
	return completing(cmd, nil)
}

func (o *findOptions) byKey(ctx context.Context, a *adminclient.Client) (found, error) {
	content := adminclient.Filter{Tag: o.filter.Tag, Text: o.filter.Text}
	most := adminclient.MaxByKey
	if content == (adminclient.Filter{}) {
		most = min(most, o.max)
	}
	var reach adminclient.SearchReach
	list, err := a.Messages().Noting(&reach).SearchKey(ctx, o.topic, o.filter.Key, o.begin, o.end, most)
	more := len(list) == most
	list = slices.DeleteFunc(list, func(m adminclient.Message) bool { return !content.Matches(&m) })
	return found{list[max(0, len(list)-o.max):], more || len(list) > o.max, reach.Warning()}, err
}

// byTime searches until it has enough messages or the period ends.
func (o *findOptions) byTime(ctx context.Context, a *adminclient.Client) (found, error) {
	search := adminclient.TimeSearch{Topic: o.topic, From: o.begin, To: o.end}
	if o.filter != (adminclient.Filter{}) {
		search.Match = o.filter.Matches
	}
	f := found{messages: []adminclient.Message{}, more: true}
	for f.more && len(f.messages) < o.max {
		search.Most = o.max - len(f.messages)
		part, next, err := a.Messages().ByTime(ctx, search)
		if errors.Is(err, context.DeadlineExceeded) && search.After != nil {
			return f, fmt.Errorf("the search has reached only %s in time; narrow it with --from and --to, or raise "+
				"--timeout", timeText(time.UnixMilli(search.After.Stored)))
		} else if err != nil {
			return f, err
		}
		f.messages = append(f.messages, part...)
		f.more = next != nil
		search.After = next
	}
	return f, nil
}

func (o *findOptions) validate(now time.Time) (err error) {
	if err := checkTopic(o.topic); err != nil {
		return err
	}
	if o.filter == (adminclient.Filter{}) && o.from == "" && o.to == "" {
		return errors.New("say what to find: --key, --tag, --text, or a time with --from and --to")
	}
	if o.max < 1 || o.max > maxFound {
		return setting.FlagError("max", o.max, fmt.Sprintf("allowed: 1 to %d; \"raftmq consume\" reads all", maxFound))
	}
	o.begin, o.end, err = parsePeriod(o.from, o.to, now)
	return err
}

// maxFound is the most messages that are listed at once.
const maxFound = 10_000

// listMessages prints a line for each message.
func listMessages(out io.Writer, messages []adminclient.Message) error {
	w := result.Table(out)
	fmt.Fprintln(w, "STORED\tQUEUE\tOFFSET\tID\tTAG\tKEYS\tBODY")
	for i := range messages {
		m := &messages[i]
		fmt.Fprintf(w, "%s\t%s\t%d\t%s\t%s\t%s\t%s\n", m.Stored.Format("2006-01-02T15:04:05.000"),
			inGroup(m.Broker, m.Queue), m.Offset,
			cmp.Or(result.Printable(m.UniqueKey(), false), m.ID), cmp.Or(result.Printable(m.Tag, false), "-"),
			cmp.Or(result.Printable(m.Keys, false), "-"), beginning(m.Body))
	}
	return w.Flush()
}

func newMessageTraceCommand() *cobra.Command {
	topic := ""
	cmd := cli.Reads(&cobra.Command{
		Use:   "trace ID",
		Short: "Show a message's producer and its state in each consumer group",
		Long: `Shows a message's producer and its state in each consumer group that consumes the topic: consumed,
not reached yet (waiting), with a consumer (in flight), failed and to be redelivered (retrying), a
dead letter, skipped by a reset of the offsets, or filtered out by its tag. If clients write traces
(Java: enableMsgTrace; Go: WithTrace) and the servers run with --trace-topic-enable, it also shows
who sent and consumed the message, when, and how long that took.

` + idHelp,
		Example: "  raftmq message trace 7F0000010001EC4B7E2A5A0C3A960000",
		Args:    idArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (*adminclient.Trace, error) {
		t, err := a.Traces().Get(ctx, args[0], topic)
		return t, explained(err)
	}, writeTrace)
	cmd.Flags().StringVar(&topic, "topic", "", "`topic` of a client's id")
	return completing(cmd, nil)
}

func writeTrace(out io.Writer, t *adminclient.Trace) error {
	m := &t.Message
	fmt.Fprintf(out, "%s in queue %s of %s, offset %d\n", cmp.Or(result.Printable(m.UniqueKey(), false), m.ID),
		inGroup(m.Broker, m.Queue), m.Topic, m.Offset)
	fmt.Fprintf(out, "sent %s from %s", timeText(m.Born), m.BornHost)
	if group := cmp.Or(m.Properties[record.PropertyProducerGroup], sentBy(t.Sent)); group != "" {
		fmt.Fprintf(out, " by group %s", result.Printable(group, false))
	}
	if t.Sent != nil {
		fmt.Fprintf(out, ", took %d ms", t.Sent.TookMillis)
	}
	fmt.Fprintf(out, "\nstored %s\n", timeText(m.Stored))
	writeInterventions(out, t.Groups)
	if t.RecordsRefused {
		fmt.Fprintln(out, "the clients' trace records are not shown: they need sub on topic RMQ_SYS_TRACE_TOPIC")
	}
	for _, g := range t.Groups {
		if g.DeadLettersRefused {
			fmt.Fprintf(out, "the dead letters of %s were not searched: that needs sub on topic %%DLQ%%%[1]s\n",
				g.Group)
		}
	}
	if len(t.Groups) == 0 {
		return result.Wrote(fmt.Fprintln(out, "no group consumes the topic"))
	}
	w := result.Table(out)
	fmt.Fprintln(w, "\nGROUP\tSTATE\tRETRIES\tDELIVERED\tCONSUMER\tTOOK")
	for _, g := range t.Groups {
		fmt.Fprintf(w, "%s\t%s\t%d", g.Group, g.State, g.Retries)
		for i, d := range g.Deliveries {
			if i > 0 {
				fmt.Fprint(w, "\n\t\t")
			}
			took := "not done yet"
			if d.TookMillis >= 0 {
				took = fmt.Sprintf("%d ms", d.TookMillis)
				if !d.Success {
					took += ", failed"
				}
			}
			fmt.Fprintf(w, "\t%s\t%s\t%s", timeText(d.At), cmp.Or(result.Printable(d.Client, false), "-"), took)
		}
		if len(g.Deliveries) == 0 {
			fmt.Fprint(w, "\t-\t-\t-")
		}
		fmt.Fprintln(w)
	}
	if err := w.Flush(); err != nil || t.MoreGroups == 0 {
		return err
	}
	return result.Wrote(fmt.Fprintf(out, "and %s that were not asked\n", result.Counted(t.MoreGroups, "group")))
}

func sentBy(s *adminclient.TraceSend) string {
	if s == nil {
		return ""
	}
	return s.Group
}

// inGroup writes a queue id or an offset as in "b/3". broker is empty in a cluster of one broker group.
func inGroup[N int32 | int64](broker string, n N) string {
	return strings.TrimPrefix(fmt.Sprint(broker, "/", n), "/")
}
