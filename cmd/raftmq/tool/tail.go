package tool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

const (
	// tailPause is how long "tail" waits when the topic has nothing new.
	tailPause = 100 * time.Millisecond
	// tailTry is how long one reading may take at first. It is short, so that a leader that hangs is noticed.
	tailTry = 2 * time.Second
	maxLast = 1000
)

// tailOptions are the flags of "tail".
type tailOptions struct {
	consumeOptions
	filter adminclient.Filter
	last   int
}

func newTailCommand() *cobra.Command {
	var flags cli.Flags
	var o tailOptions
	cmd := &cobra.Command{
		Use:   "tail TOPIC",
		Short: "Follow a topic's messages without a consumer group",
		Long: `Prints the last messages of a topic, and then each new one as it arrives, in the formats of "raftmq
consume". It creates no consumer group and stores no offset. It continues through a change of the
leader, and neither skips nor repeats a message. It stops after --max messages, when no message has
been printed for --timeout, or when it is interrupted.

A message must match all of --tag, --key and --text that are given. The last messages are looked for
among the newest 5000; "raftmq message find" searches older ones. With --lite-topic, the command
begins --last messages before the end of that lite topic, however old they are.`,
		Example: `  raftmq tail orders
  raftmq tail orders --tag 'paid || refunded' --text 4711 --verbose
  raftmq tail orders --last 0 --json | jq .keys`,
		Args: o.topicOnce,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.takeTopic(args); err != nil {
				return err
			}
			if o.last < 0 || o.last > maxLast {
				return setting.FlagError("last", o.last, fmt.Sprint("allowed: 0 to ", maxLast))
			}
			if err := o.validateOutput(); err != nil {
				return err
			}
			return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
				s.Try.Persist = false // --timeout is about messages
				o.terminal = result.IsTerminal(cmd.OutOrStdout())
				out := bufio.NewWriter(cmd.OutOrStdout())
				return o.run(ctx, &printer{s: s, o: &o.consumeOptions, idle: flags.Timeout, out: out})
			})
		},
	}
	flags.Register(cmd, 0, "stop when no message has been printed for this long; 0 means no limit")
	fs := cmd.Flags()
	fs.StringVar(&o.topic, "topic", "", "`topic` to follow, instead of the argument")
	fs.IntVar(&o.last, "last", 10, "begin with this `number` of messages that are stored already")
	filterFlags(fs, &o.filter)
	o.outputFlags(fs)
	return completing(cmd, cli.TopicNames)
}

func (o *tailOptions) run(ctx context.Context, p *printer) error {
	if o.liteTopic != "" {
		return o.tailLite(ctx, p)
	}
	a := adminclient.New(p.s.Cluster)
	var newest *adminclient.Newest
	if err := p.s.Begin(ctx, time.Minute, func(ctx context.Context) (err error) {
		newest, err = a.Messages().Newest(ctx, o.topic, nil, o.last, o.filter.Matches)
		return err
	}); err != nil {
		return err
	}
	ctx, p.end = context.WithCancel(ctx)
	defer p.end()
	p.last = time.Now()
	slices.Reverse(newest.Messages)
	if _, err := p.print(newest.Messages); err != nil {
		return err
	}
	var watching sync.WaitGroup
	watching.Go(func() { p.watch(ctx, nil, nil) })
	err := o.follow(ctx, p, a.Messages().Follow(o.topic, newest.Queues))
	p.end()
	watching.Wait()
	return err
}

// follow prints new messages until ctx ends.
func (o *tailOptions) follow(ctx context.Context, p *printer, f *adminclient.Follower) error {
	for limit := tailTry; ctx.Err() == nil; {
		try, cancel := client.WithPatience(ctx, limit)
		messages, gone, err := f.Next(try)
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, adminclient.ErrNoTopic), cli.AnsweredWith(err, remoting.ResponseNoPermission):
			return err
		case err != nil:
			limit = min(limit+tailTry, time.Minute) // the link may be slow
			p.s.Failed(ctx, err)
			cli.Sleep(ctx, cli.RetryPause)
			continue
		}
		p.s.Works()
		if gone > 0 {
			p.s.Warn(result.Counted(gone, "message") + " could not be read before being deleted")
		}
		if len(messages) == 0 {
			limit = tailTry
			cli.Sleep(ctx, tailPause)
		}
		messages = slices.DeleteFunc(messages, func(m adminclient.Message) bool { return !o.filter.Matches(&m) })
		if _, err := p.print(messages); err != nil {
			return err
		}
	}
	return nil
}
