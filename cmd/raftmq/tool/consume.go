package tool

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// consumeOptions are consume's flags.
type consumeOptions struct {
	topic, group string
	liteTopic    string
	from         string
	tag          string
	max          int
	noCommit     bool
	withoutGroup bool
	verbose      bool
	asJSON       bool
	terminal     bool // bodies must not change it
}

func newConsumeCommand() *cobra.Command {
	var flags cli.Flags
	var o consumeOptions
	cmd := &cobra.Command{
		Use:   "consume [TOPIC]",
		Short: "Print a topic's messages",
		Long: `Prints the bodies of a topic's messages as they arrive, one per line. It stops after --max messages,
when no message has arrived for --timeout, or when it is interrupted. It starts at the consumer
group's offsets and commits them for the messages that it has printed. It reads all queues and does
not share them with other consumers of the consumer group. Without --group it starts at --from, and
stores nothing.

In a topic of type LITE, --lite-topic reads one lite topic. A consumer group that is bound to the
topic continues and advances in that lite topic, or without the flag in all lite topics.

Bodies that a client compressed (zlib, LZ4, Zstandard) are printed decompressed. With --json, a body
that is not UTF-8 is also given byte for byte in the field bodyBase64; the field body then has
U+FFFD for each invalid byte. "raftmq produce --input json" reads these lines.`,
		Example: `  raftmq consume greetings
  raftmq consume --topic greetings --group readers --from first
  raftmq consume --topic greetings --group readers --tag 'en || fr' --max 10 --timeout 5s
  raftmq consume --topic greetings --group readers --json | jq -r .body
  raftmq consume sessions --lite-topic alice --group agents
  raftmq consume --topic images --group readers --json --max 1 | jq -r .bodyBase64 | base64 -d`,
		Args: o.topicOnce,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := o.complete(args); err != nil {
				return err
			}
			return flags.Open(cmd, func(ctx context.Context, s *cli.Session) error {
				s.Try.Persist = flags.Timeout >= cli.AdminTime // A short one is only about messages.
				o.terminal = result.IsTerminal(cmd.OutOrStdout())
				c := &printer{s: s, o: &o, idle: flags.Timeout, out: bufio.NewWriter(cmd.OutOrStdout())}
				return c.run(ctx)
			})
		},
	}
	flags.Register(cmd, 0, "stop when no message has arrived for this long; 0 means no limit")
	fs := cmd.Flags()
	fs.StringVar(&o.topic, "topic", "", "`topic` to read, instead of the argument")
	fs.StringVar(&o.group, "group", "", "consumer `group` whose offsets are used")
	fs.StringVar(&o.from, "from", cli.FromFirst,
		"where to begin in queues in which the consumer group has no offset: first (earliest) or last (latest)")
	fs.StringVar(&o.tag, "tag", "*", "`tags` to read, separated by ||; * reads all")
	fs.BoolVar(&o.noCommit, "no-commit", false, "don't commit offsets, and don't create the consumer group")
	o.outputFlags(fs)
	return completing(cmd, cli.TopicNames)
}

// outputFlags adds the flags that "tail" has too.
func (o *consumeOptions) outputFlags(fs *pflag.FlagSet) {
	liteTopicFlag(fs, &o.liteTopic, "read only the lite topic with this `name`, in a topic of type LITE")
	fs.IntVar(&o.max, "max", 0, "stop after this `number` of messages; 0 means no limit")
	fs.BoolVarP(&o.verbose, "verbose", "v", false, "print queue, offset, time, tag and key before each body")
	fs.BoolVar(&o.asJSON, "json", false, "print a JSON object for each message")
}

// topicOnce checks the arguments of a command that takes its topic as the argument or from --topic.
func (o *consumeOptions) topicOnce(cmd *cobra.Command, args []string) error {
	switch {
	case len(args) == 0:
		return nil // The environment may still give --topic.
	case o.topic != "":
		return fmt.Errorf("name the topic once: as the argument %q, or with --topic %q", args[0], o.topic)
	}
	return topicArgument(cmd, args)
}

// takeTopic follows topicOnce, when the environment has been read.
func (o *consumeOptions) takeTopic(args []string) error {
	if len(args) > 0 {
		o.topic = args[0]
	}
	if o.topic == "" {
		return errors.New("name one topic: give TOPIC as the argument, or with --topic")
	}
	return checkTopic(o.topic)
}

// complete checks the options, and fills in what follows from them.
func (o *consumeOptions) complete(args []string) error {
	errs := []error{o.takeTopic(args)}
	if o.group == "" {
		o.withoutGroup = true
		o.noCommit = true
		o.group = adminclient.PullGroup
	}
	if err := adminclient.CheckName(o.group, remoting.MaxGroupLen); err != nil {
		errs = append(errs, setting.FlagError("group", o.group, err.Error()))
	}
	from, err := cli.ParseFrom(o.from)
	o.from = from
	return errors.Join(append(errs, err, o.validateOutput())...)
}

func (o *consumeOptions) validateOutput() error {
	var errs []error
	if o.max < 0 {
		errs = append(errs, setting.FlagError("max", o.max, "allowed: 0 and more"))
	}
	if o.verbose && o.asJSON {
		errs = append(errs, errors.New("--verbose contradicts --json, which already prints every field"))
	}
	return errors.Join(errs...)
}

// printer reads all queues, a goroutine each, and prints under one lock.
type printer struct {
	s    *cli.Session
	o    *consumeOptions
	idle time.Duration
	// unreached names the broker groups that have not responded since the start. Only run and watch use it.
	unreached []string
	// readsLite says that prepare has made no readers of queues.
	readsLite bool

	mu      sync.Mutex // guards what follows
	out     *bufio.Writer
	printed int
	last    time.Time // when something was last printed
	failure error
	end     context.CancelFunc
}

// commitEvery is how long offsets of printed messages may wait to be committed.
const commitEvery = time.Second

func (p *printer) run(ctx context.Context) error {
	var readers []*queueReader
	if err := p.s.Try.Run(ctx, func(ctx context.Context) (err error) {
		readers, err = p.prepare(ctx)
		return err
	}); err != nil {
		return err
	}
	if p.readsLite {
		return p.consumeLite(ctx)
	}
	outer := ctx
	ctx, p.end = context.WithCancel(ctx)
	defer p.end()
	p.last = time.Now()
	var wg sync.WaitGroup
	for _, r := range readers {
		wg.Go(func() { r.run(ctx) })
	}
	wg.Go(func() { readers = p.watch(ctx, readers, &wg) })
	wg.Wait()
	// Also after an interrupt: what was printed is committed.
	commitAll(context.WithoutCancel(outer), readers, p.fail)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure == nil && len(p.unreached) > 0 && (p.o.max == 0 || p.printed < p.o.max) { // All-Or-Aloud
		return fmt.Errorf("the messages in broker group %s were not read, because it does not answer",
			strings.Join(p.unreached, ", "))
	}
	return p.failure
}

// commitAll commits in all broker groups side by side, for five seconds at most, so that one that is down holds up no
// other. It reports each result.
func commitAll(ctx context.Context, readers []*queueReader, report func(error)) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	byGroup := map[string][]*queueReader{}
	for _, r := range readers {
		byGroup[r.broker] = append(byGroup[r.broker], r)
	}
	var wg sync.WaitGroup
	for _, some := range byGroup {
		wg.Go(func() {
			for _, r := range some {
				report(r.commit(ctx))
			}
		})
	}
	wg.Wait()
}

// watch ends the run when nothing has come for long, and commits from time to time. It starts readers for new
// shares in wg, and returns all. Without wg it only ends the run.
func (p *printer) watch(ctx context.Context, readers []*queueReader, wg *sync.WaitGroup) []*queueReader {
	tick := time.NewTicker(commitEvery / 10)
	defer tick.Stop()
	committed := time.Now()
	for {
		select {
		case <-ctx.Done():
			return readers
		case <-tick.C:
		}
		p.mu.Lock()
		idle := time.Since(p.last)
		p.mu.Unlock()
		if p.idle > 0 && idle > p.idle {
			p.end()
			return readers
		}
		if time.Since(committed) < commitEvery || wg == nil {
			continue
		}
		commitAll(ctx, readers, func(error) {}) // An error shows again at the end, if it lasts.
		readers = slices.DeleteFunc(readers, func(r *queueReader) bool { return r.gone.Load() })
		for _, r := range p.newShares(ctx, readers) {
			readers = append(readers, r)
			wg.Go(func() { r.run(ctx) })
		}
		committed = time.Now()
	}
}

// fail notes the first error and ends the run.
func (p *printer) fail(err error) {
	if err == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failure == nil {
		p.failure = err
	}
	p.end()
}

// print prints a queue's messages until the limit, and returns how many.
func (p *printer) print(messages []adminclient.Message) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	n := 0
	for i := range messages {
		if p.o.max > 0 && p.printed >= p.o.max {
			break
		}
		m := &messages[i]
		if m.Problem != "" {
			p.s.Warn(fmt.Sprintf("queue %d offset %d: the body is marked as compressed and cannot be decompressed "+
				"(%s): it is printed as stored", m.Queue, m.Offset, m.Problem))
		}
		if err := writeMessage(p.out, m, p.o); err != nil {
			return n, err
		}
		p.printed++
		n++
	}
	if err := p.out.Flush(); err != nil {
		return 0, fmt.Errorf("standard output: %w", err)
	}
	if n > 0 {
		p.last = time.Now()
	}
	if p.o.max > 0 && p.printed >= p.o.max {
		p.end()
	}
	return n, nil
}
