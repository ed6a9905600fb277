package tool

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// produceOptions are produce's flags.
type produceOptions struct {
	topic      string
	liteTopic  string
	tag, key   string
	properties []string
	delay      time.Duration
	at         string
	priority   string
	verbose    bool
	input      string // lines or json
	file       string // "" for standard input
	keepIDs    bool
}

// Values of --input.
const inputLines, inputJSON = "lines", "json"

const produceHelp = `Sends each line of a file, or of standard input, as a message, to the topic's queues in turn. Lines
that go to the same queue are stored in order, even when the leader changes. Lines that are ready at
the same time are sent as a batch. Empty lines are skipped, because a message needs a body. A send
whose outcome is unknown is repeated with the same UNIQ_KEY, as RocketMQ's clients do, so its
messages may be stored twice.

A byte-order mark is removed, and text with a UTF-16 byte-order mark is converted to UTF-8. All
other bytes are sent unchanged.

With --input json each line is a JSON object, as "raftmq consume --json", "raftmq tail --json" and
"raftmq dlq export" write them. The new message has the same body, tag, keys, flag and properties,
byte for byte, and messages of one queue stay together and in order. Only body or bodyBase64 is
required. Flags take precedence over the lines. The command stops at the first line that is wrong.

The properties of an earlier retry, delay or transaction are left out. Each message gets a new
UNIQ_KEY; with --keep-ids it keeps the old one, and a topic's dedup window may then drop it.`

func newProduceCommand() *cobra.Command {
	var flags cli.Flags
	var o produceOptions
	cmd := &cobra.Command{
		Use:   "produce [FILE]",
		Short: "Send each line of standard input as a message",
		Long:  produceHelp,
		Example: `  echo hello | raftmq produce --topic greetings --tag en
  raftmq produce --topic lines --verbose < file.txt
  echo "call back" | raftmq produce --topic reminders --delay 90m
  echo hello | raftmq produce --topic sessions --lite-topic alice
  raftmq produce --topic orders --input json dead-letters.jsonl`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return o.run(cmd, &flags, args) },
	}
	flags.Register(cmd, 30*time.Second, "how long to try to send a message")
	fs := cmd.Flags()
	fs.StringVar(&o.topic, "topic", "", "`topic` to send to")
	liteTopicFlag(fs, &o.liteTopic, "send to the lite topic with this `name`, in a topic of type LITE")
	fs.StringVar(&o.tag, "tag", "", "`tag` of the messages")
	fs.StringVar(&o.key, "key", "", "`keys` of the messages, separated by spaces")
	fs.StringArrayVar(&o.properties, "property", nil,
		"additional property of the messages, as `name=value`; may be repeated")
	fs.DurationVar(&o.delay, "delay", 0, "deliver each message this long after it is stored")
	fs.StringVar(&o.at, "at", "", "deliver the messages at this `time`, such as 18:30 or 2027-03-01T08:00:00Z")
	fs.StringVar(&o.priority, "priority", "", "`level` of the messages in a priority topic; 0 is the lowest")
	fs.BoolVarP(&o.verbose, "verbose", "v", false,
		"print where each message went: queue, offset, message id, and the recall handle of a timer message")
	fs.StringVar(&o.input, "input", inputLines, "`format` of a line: lines (it is the body) or json")
	fs.BoolVar(&o.keepIDs, "keep-ids", false, "with --input json, keep each message's UNIQ_KEY")
	_ = cmd.RegisterFlagCompletionFunc("input", cobra.FixedCompletions([]string{inputLines, inputJSON},
		cobra.ShellCompDirectiveNoFileComp))
	completing(result.Flag(cmd), nil).ValidArgsFunction = nil // the shell completes files
	return cmd
}

func (o *produceOptions) run(cmd *cobra.Command, flags *cli.Flags, args []string) error {
	if o.topic == "" && len(args) > 0 && args[0] != "-" && record.ValidTopic(args[0]) {
		return fmt.Errorf("the argument is a file whose lines are sent; to send to topic %s, write --topic %s",
			args[0], suggest.Word(args[0]))
	}
	if err := setting.Exclusive(cmd, "delay", "at", "priority", "lite-topic"); err != nil {
		return err
	}
	properties, err := o.propertiesText()
	switch {
	case err != nil:
		return err
	case o.input != inputLines && o.input != inputJSON:
		return setting.FlagError("input", o.input, "allowed: lines and json")
	case o.keepIDs && o.input != inputJSON:
		return errors.New("--keep-ids needs --input json")
	}
	in := cmd.InOrStdin()
	if len(args) > 0 && args[0] != "-" {
		file, err := os.Open(args[0])
		if err != nil {
			return fmt.Errorf("%w; the argument is a file whose lines are sent", err)
		}
		defer file.Close()
		in, o.file = file, args[0]
	}
	return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
		p := newLineProducer(s, o, properties, flags.Timeout, cmd.OutOrStdout())
		err := p.run(ctx, in)
		p.report()
		return o.namingDelay(err)
	})
}

// namingDelay adds --delay or --at to the refusal of a message, because the broker knows only the property.
func (o *produceOptions) namingDelay(err error) error {
	if !cli.AnsweredWith(err, remoting.ResponseMessageIllegal) || o.delay == 0 && o.at == "" {
		return err
	}
	flag := "--at " + o.at
	if o.delay > 0 {
		flag = "--delay " + quantity.FormatDuration(o.delay)
	}
	return fmt.Errorf("%w\nthe message has %s; if that is too far ahead, choose an earlier time", err, flag)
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
	if _, ok := record.ParsePriority([]byte(o.priority)); !ok && o.priority != "" {
		return nil, setting.FlagError("priority", o.priority, "allowed: whole numbers from 0")
	}
	text = record.AppendProperty(text, record.PropertyPriority, o.priority)
	text = record.AppendProperty(text, record.PropertyLiteTopic, o.liteTopic)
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
	at, err := adminclient.ParseTime(o.at, now)
	if err != nil || !at.After(now) {
		return nil, setting.FlagError("at", o.at, "allowed: a time in the future, such as 18:30 (today), "+
			"2027-03-01 08:00 or 2027-03-01T08:00:00Z; for a duration use --delay")
	}
	return record.AppendProperty(text, record.PropertyTimerDeliverMillis, strconv.FormatInt(at.UnixMilli(), 10)), nil
}
