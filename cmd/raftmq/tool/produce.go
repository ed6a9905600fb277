package tool

import (
	"context"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/record"

	"github.com/spf13/cobra"
)

// produceOptions are produce's flags.
type produceOptions struct {
	topic      string
	tag, key   string
	properties []string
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
  raftmq produce --topic lines --verbose < file.txt`,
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
	fs.BoolVarP(&o.verbose, "verbose", "v", false, "print where each message went: queue, offset, message id")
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
	return text, nil
}
