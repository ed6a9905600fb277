package tool

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/fsm/settings"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
)

func newTopicCreateCommand() *cobra.Command {
	cmd := topicChange(&cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic, or change its settings",
		Long: `Creates a topic. If it exists, the command changes the given settings and keeps the others. Removing
queues that hold messages needs --yes, because consumers can no longer read them.`,
		Example: `  raftmq topic create orders --queues 16
  raftmq topic create orders --perm r      # make the topic read-only`,
	}, adminclient.TopicChange{})
	return completing(cmd, nil)
}

func newTopicSetCommand() *cobra.Command {
	cmd := topicChange(&cobra.Command{
		Use:   "set TOPIC",
		Short: "Change a topic's settings",
		Long: `Changes the given settings of a topic and keeps the others. Removing queues that hold messages needs
--yes, because consumers can no longer read them. To shrink a topic safely, lower --write-queue-nums
first, and lower --read-queue-nums when the remaining messages have been consumed. Another number of
queues moves keys, so new messages of a key can overtake those that are not consumed yet. --pause
prevents that: it refuses sends until all messages are consumed, and changes the queues then.

--on opens the topic in the named broker groups and closes it in the others, where it can still be
read. That moves hashed keys, so FIFO, LITE and ordered topics, and those with a dedup window, need
--pause. A LITE topic with several open shares also needs --pause for another number of queues.
With --yes it also closes the share of a broker group that is down. A command that was interrupted
can be repeated.`,
		Example: `  raftmq topic set orders --perm r                # make the topic read-only
  raftmq topic set orders --write-queue-nums 4    # then, once the others are consumed:
  raftmq topic set orders --read-queue-nums 4
  raftmq topic set orders --on a,b --pause`,
	}, adminclient.TopicChange{Exists: true})
	return completing(cmd, cli.TopicNames)
}

// changingTopic is a run of topic create or topic set.
type changingTopic struct {
	flags    cli.Flags
	settings *settingFlags[settings.Topic]
	change   adminclient.TopicChange
	move     adminclient.MoveOptions
}

// changedTopic is the result of the commands.
type changedTopic struct {
	adminclient.TopicSettings
	StandbyName string `json:"standbyName,omitempty"`
	adminclient.Warnings
}

// topicChange makes cmd a command that creates or changes a topic.
func topicChange(cmd *cobra.Command, change adminclient.TopicChange) *cobra.Command {
	c := &changingTopic{change: change, settings: addSettingFlags(cmd, settings.OfTopics, settings.NewTopic(""))}
	cmd.Args = topicArgument
	cmd.RunE = c.run
	c.flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	if change.Exists {
		cmd.Flags().BoolVar(&c.move.Pause, "pause", false,
			"with --on or --queues: refuse sends until all is consumed, so that keys keep their order")
	}
	cmd.Flags().BoolVarP(&c.change.Anyway, "yes", "y", false, "make the change even if it leaves messages unreadable")
	return result.Flag(cmd)
}

func (c *changingTopic) run(cmd *cobra.Command, args []string) error {
	if err := c.settings.check(); err != nil {
		return err
	}
	c.change.Topic = args[0]
	c.change.Values = maps.Clone(c.settings.given)
	c.move.New, c.move.Anyway, c.move.Hide = !c.change.Exists, c.change.Anyway, c.change.Anyway
	if c.move.Pause {
		if err := c.resizeDuringPause(); err != nil {
			return err
		}
	}
	if !c.moves() && !c.changesSettings() {
		return fmt.Errorf("say what to change: %s %s --help lists it", cmd.CommandPath(), c.change.Topic)
	}
	if c.changesSettings() {
		if err := c.flags.Confirm(cmd, c.question); err != nil {
			return err
		}
	}
	err := c.carryOut(cmd)
	if !errors.Is(err, settings.ErrHidden) {
		return err
	}
	if !cli.WillAsk(cmd) {
		return fmt.Errorf("%w; --yes makes the change anyway", err)
	}
	if err := c.flags.Put(cmd, cli.Question{Loss: []string{err.Error()}, Action: c.action()}); err != nil {
		return err
	}
	c.change.Anyway = true
	c.move.Hide = true
	return c.carryOut(cmd)
}

func (c *changingTopic) action() string { return "Change topic " + c.change.Topic }

func (c *changingTopic) moves() bool { return c.change.Values.Has(settings.On) || c.move.Pause }

// changesSettings reports whether there is more to do than to move a topic that exists.
func (c *changingTopic) changesSettings() bool {
	others := maps.Clone(c.change.Values)
	delete(others, settings.On)
	return !c.change.Exists || len(others) > 0
}

// resizeDuringPause hands the numbers of queues over to the move, which changes them when the pause ends.
func (c *changingTopic) resizeDuringPause() error {
	given, parsed := c.settings.given, c.settings.parsed
	if !given.Has(settings.On, settings.Queues, settings.ReadQueues, settings.WriteQueues) {
		return errors.New("--pause needs --on or a number of queues")
	}
	if parsed.ReadQueueNums == 0 || parsed.WriteQueueNums == 0 {
		return errors.New("--pause needs at least 1 queue; leave it out to remove all queues")
	}
	if given.Has(settings.Queues, settings.ReadQueues) {
		c.move.ReadQueues = int(parsed.ReadQueueNums)
	}
	if given.Has(settings.Queues, settings.WriteQueues) {
		c.move.WriteQueues = int(parsed.WriteQueueNums)
	}
	for _, key := range []string{settings.Queues, settings.ReadQueues, settings.WriteQueues} {
		delete(c.change.Values, key)
	}
	return nil
}

func (c *changingTopic) question(ctx context.Context, a *adminclient.Client) (cli.Question, error) {
	plan, err := a.PlanTopic(ctx, c.change)
	if err != nil {
		return cli.Question{}, c.failed(err)
	}
	if cautions := plan.Warnings(ctx).Cautions; len(cautions) > 0 {
		return cli.Question{Loss: cautions, Action: c.action()}, nil
	}
	return cli.Question{}, nil
}

// store makes the change, except for a move.
func (c *changingTopic) store(ctx context.Context, a *adminclient.Client) (changedTopic, error) {
	plan, err := a.PlanTopic(ctx, c.change)
	if err != nil {
		return changedTopic{}, c.failed(err)
	}
	is := changedTopic{TopicSettings: plan.Result(), Warnings: plan.Warnings(ctx)}
	if err := plan.Apply(ctx); err != nil {
		return changedTopic{}, c.failed(err)
	}
	return is, nil
}

// failed says what has failed, and which flag is the cause.
func (c *changingTopic) failed(err error) error {
	err = orReserved(c.change.Topic, err)
	switch {
	case errors.Is(err, adminclient.ErrNoTopic), errors.Is(err, adminclient.ErrPlacement):
		return err // It names the topic.
	case c.change.Exists:
		return fmt.Errorf("change topic %s: %w", c.change.Topic, c.settings.blame(err))
	}
	return fmt.Errorf("create topic %s: %w", c.change.Topic, c.settings.blame(err))
}

func (c *changingTopic) carryOut(cmd *cobra.Command) error {
	return c.flags.Open(cmd, func(ctx context.Context, session *cli.Session) error {
		s := stepper{session, adminclient.New(session.Cluster), c.flags.Timeout}
		is, moved, err := c.storeAndMove(ctx, s)
		if err != nil {
			return err
		}
		if c.settings.given.Has(settings.Standby) {
			if err := s.step(ctx, func(ctx context.Context) (err error) {
				is.StandbyName, err = s.admin.AwaitStandby(ctx, c.change.Topic, c.settings.parsed.Standby)
				return err
			}); err != nil {
				return fmt.Errorf("topic %s was changed, but its route is not known: %w", c.change.Topic, err)
			}
		}
		result.Set(cmd.OutOrStdout(), is)
		return result.Wrote(fmt.Fprintf(cmd.OutOrStdout(), "topic %s: %s\n", c.change.Topic, c.text(is)+moved))
	})
}

func (c *changingTopic) text(is changedTopic) string {
	text := settingsText(is.TopicSettings)
	if is.On != "" {
		text += ", on " + is.On
	}
	text += c.settings.text(settings.Queues, settings.ReadQueues, settings.WriteQueues, settings.On, settings.Perm,
		settings.Order, settings.MessageType, settings.Retention, settings.Standby)
	if c.settings.given.Has(settings.Retention) {
		text += ", " + retentionText(c.settings.parsed.Retention)
	}
	if c.settings.given.Has(settings.Standby) {
		text += ", " + standbyText(is.StandbyName, c.settings.parsed.Standby)
	}
	for _, note := range is.Notes {
		text += "\n" + note
	}
	return text
}

func standbyText(name, choice string) string {
	switch {
	case name != "":
		return "standby name " + name
	case choice != "true":
		return "no standby name"
	}
	return "no standby name for now: it needs a writable topic of several queues that is not ordered, FIFO or LITE, " +
		"several nodes, and a standby port (raftmq cluster status)"
}

func settingsText(t adminclient.TopicSettings) string {
	if t.ReadQueues != t.WriteQueues {
		return fmt.Sprintf("%d write and %d read queues, %s", t.WriteQueues, t.ReadQueues, cli.PermText(t.Perm))
	}
	return result.Counted(t.WriteQueues, "queue") + ", " + cli.PermText(t.Perm)
}
