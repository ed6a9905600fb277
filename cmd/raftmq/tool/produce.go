package tool

import (
	"context"
	"strconv"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"
	"raftmq/transport/admin"

	"github.com/spf13/cobra"
)

// produceOptions are produce's flags.
type produceOptions struct {
	topic      string
	tag, key   string
	properties []string
	delay      time.Duration
	at         string
	verbose    bool
}

func newProduceCommand() *cobra.Command {
	var flags cli.Flags
	var o produceOptions
	cmd := &cobra.Command{
		Use:   "produce",
		Short: "Send each line of standard input as a message",
		Long: `Sends each line of standard input as a message, to the topic's queues in turn. Lines that go to the
same queue are stored in order, even when the leader changes. Lines that are ready at the same time
are sent as a batch. Empty lines are skipped, because a message needs a body. A send whose outcome
is unknown is repeated with the same UNIQ_KEY, as RocketMQ's clients do, so its messages may be
stored twice.

A byte-order mark is removed, and text with a UTF-16 byte-order mark is converted to UTF-8. All
other bytes are sent unchanged.`,
		Example: `  echo hello | raftmq produce --topic greetings --tag en
  raftmq produce --topic lines --verbose < file.txt
  echo "call back" | raftmq produce --topic reminders --delay 90m`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			properties, err := o.propertiesText()
			if err != nil {
				return err
			}
			return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
				p := newLineProducer(s, &o, properties, flags.Timeout, cmd.OutOrStdout())
				err := p.run(ctx, cmd.InOrStdin())
				p.report()
				return err
			})
		},
	}
	flags.Register(cmd, 30*time.Second, "how long to try to send a message")
	fs := cmd.Flags()
	fs.StringVar(&o.topic, "topic", "", "`topic` to send to")
	fs.StringVar(&o.tag, "tag", "", "`tag` of the messages")
	fs.StringVar(&o.key, "key", "", "`keys` of the messages, separated by spaces")
	fs.StringArrayVar(&o.properties, "property", nil,
		"additional property of the messages, as `name=value`; may be repeated")
	fs.DurationVar(&o.delay, "delay", 0, "deliver each message this long after it is stored")
	fs.StringVar(&o.at, "at", "", "deliver the messages at this `time`, such as 18:30 or 2027-03-01T08:00:00Z")
	cmd.MarkFlagsMutuallyExclusive("delay", "at")
	fs.BoolVarP(&o.verbose, "verbose", "v", false,
		"print where each message went: queue, offset, message id, and the recall handle of a timer message")
	return completing(result.Flag(cmd), nil)
}

// propertiesText puts the flags into the wire's form.
func (o *produceOptions) propertiesText() ([]byte, error) {
	if err := checkTopic(o.topic); err != nil {
		return nil, err
	}
	var text []byte
	add := func(flag, name, value string) error {
		if strings.ContainsAny(name+value, "\x01\x02") {
			return setting.FlagError(flag, value, "allowed: text without the separators \\x01 and \\x02")
		}
		text = record.AppendProperty(text, name, value)
		return nil
	}
	if o.tag != "" {
		if err := add("tag", record.PropertyTags, o.tag); err != nil {
			return nil, err
		}
	}
	if o.key != "" {
		if err := add("key", record.PropertyKeys, o.key); err != nil {
			return nil, err
		}
	}
	for _, p := range o.properties {
		name, value, ok := strings.Cut(p, "=")
		if !ok || name == "" || value == "" {
			return nil, setting.FlagError("property", p, "allowed: name=value")
		}
		if err := add("property", name, value); err != nil {
			return nil, err
		}
	}
	return o.appendTime(text, time.Now())
}

// appendTime adds the property that --delay or --at asks for.
func (o *produceOptions) appendTime(text []byte, now time.Time) ([]byte, error) {
	switch {
	case o.delay < 0:
		return nil, setting.FlagError("delay", o.delay, "allowed: a duration that is not negative")
	case o.delay > 0:
		millis := (o.delay + time.Millisecond - 1).Milliseconds()
		return record.AppendProperty(text, record.PropertyTimerDelayMillis, strconv.FormatInt(millis, 10)), nil
	case o.at == "":
		return text, nil
	}
	at, err := admin.ParseTime(o.at, now)
	if err != nil || !at.After(now) {
		return nil, setting.FlagError("at", o.at, "allowed: a time in the future, such as 18:30 (today), "+
			"2027-03-01 08:00 or 2027-03-01T08:00:00Z; for a duration use --delay")
	}
	return record.AppendProperty(text, record.PropertyTimerDeliverMillis, strconv.FormatInt(at.UnixMilli(), 10)), nil
}
