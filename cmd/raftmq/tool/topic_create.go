package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/commitlog/record"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

func newTopicCreateCommand() *cobra.Command {
	cmd := topicChange(&cobra.Command{
		Use:   "create TOPIC",
		Short: "Create a topic, or change its queues and permissions",
		Long: `Creates a topic. If it exists, the command changes the given settings and keeps the others. Removing
queues that hold messages needs --yes, because consumers can no longer read them.`,
		Example: `  raftmq topic create orders --queues 16
  raftmq topic create orders --perm r      # make the topic read-only`,
	}, &adminclient.TopicChange{})
	return completing(cmd, nil)
}

func newTopicSetCommand() *cobra.Command {
	spec := &adminclient.TopicChange{Exists: true}
	cmd := topicChange(&cobra.Command{
		Use:   "set TOPIC",
		Short: "Change a topic's queues, permissions and type",
		Long: `Changes the given settings of a topic and keeps the others. Removing queues that hold messages needs
--yes, because consumers can no longer read them. To shrink a topic safely, lower --write-queue-nums
first, and lower --read-queue-nums when the remaining messages have been consumed. Another number of
queues moves keys, so new messages of a key can overtake those that are not consumed yet. --pause
prevents that: it refuses sends until all messages are consumed, and changes the queues then.

--on opens the topic in the named broker groups and closes it in the others, where it can still be
read. That moves hashed keys, so FIFO and ordered topics, and those with a dedup window, need --pause.
With --yes it also closes the share of a broker group that is down. A command that was interrupted
can be repeated.`,
		Example: `  raftmq topic set orders --perm r                # make the topic read-only
  raftmq topic set orders --write-queue-nums 4    # then, once the others are consumed:
  raftmq topic set orders --read-queue-nums 4
  raftmq topic set orders --on a,b --pause`,
	}, spec)
	fs := cmd.Flags()
	fs.IntVar(&spec.ReadQueues, "read-queue-nums", 0, "`number` of queues that consumers read")
	fs.IntVar(&spec.WriteQueues, "write-queue-nums", 0, "`number` of queues that producers write")
	return completing(cmd, topicNames)
}

// topicChange makes cmd a command that creates or changes a topic.
func topicChange(cmd *cobra.Command, spec *adminclient.TopicChange) *cobra.Command {
	var flags cli.Flags
	var perm string
	var order bool
	var queues int
	var on string
	var move adminclient.MoveOptions
	cmd.Args = cobra.ExactArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		spec.Topic = args[0]
		var err error
		given := cmd.Flags().Changed
		if given("perm") {
			if spec.Perm, err = parsePerm(perm); err != nil {
				return err
			}
		}
		if given("order") {
			spec.Order = &order
		}
		if err := parseTexts(spec, given); err != nil {
			return err
		}
		if err := takeQueues(spec, queues, given); err != nil {
			return err
		}
		if err := takeOn(spec, &move, on, given("on")); err != nil {
			return err
		}
		if on == "" && !move.Pause && !changesSettings(spec) {
			return fmt.Errorf("say what to change: %s %s --help lists it", cmd.CommandPath(), spec.Topic)
		}
		return changeTopicAsking(cmd, &flags, spec, move)
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	fs := cmd.Flags()
	fs.StringVar(&spec.DedupWindow, "dedup-window", "",
		"`duration` for which a retried send is stored only once: 1s to 1h, or 0 for off (default 0, or unchanged)")
	fs.StringVar(&spec.Retention, "retention", "", "`duration` after which messages expire, even unread ones: at "+
		"most file-reserved-time, or off; this frees no disk (default off, or unchanged)")
	fs.IntVar(&queues, "queues", 0,
		fmt.Sprintf("`number` of queues to write and read (default %d, or unchanged)", adminclient.DefaultTopicQueues))
	fs.StringVar(&spec.MessageType, "message-type", "", "the only `type` of message that gRPC clients may send: "+
		"NORMAL, FIFO, DELAY, TRANSACTION or PRIORITY; UNSPECIFIED allows the first four (default, or unchanged)")
	fs.StringVar(&perm, "perm", "", "`permission`: rw, r or w (default rw, or unchanged)")
	fs.BoolVar(&order, "order", false,
		"mark the topic as ordered: clients then see the same queues while a broker is away")
	standbyFlag(fs, &spec.Standby)
	fs.StringVar(&on, "on", "", "broker `groups` in which the topic takes sends, with commas, or all (default the one "+
		"with the fewest queues, or unchanged)")
	if spec.Exists {
		fs.BoolVar(&move.Pause, "pause", false,
			"with --on or --queues: refuse sends until all is consumed, so that keys keep their order")
	}
	fs.BoolVarP(&spec.Anyway, "yes", "y", false, "make the change even if it leaves messages unreadable")
	_ = cmd.RegisterFlagCompletionFunc("perm", cobra.FixedCompletions([]string{"rw", "r", "w"},
		cobra.ShellCompDirectiveNoFileComp))
	return result.Flag(cmd)
}

// changesSettings reports whether a change has more than the broker groups of a topic that exists.
func changesSettings(spec *adminclient.TopicChange) bool {
	unchanged := adminclient.TopicChange{Topic: spec.Topic, Exists: true, Anyway: spec.Anyway, On: spec.On}
	return !reflect.DeepEqual(*spec, unchanged)
}

// parseTexts checks the flags that the change has as texts, and gives them the form that brokers read.
func parseTexts(spec *adminclient.TopicChange, given func(flag string) bool) (err error) {
	if given("standby") {
		spec.Standby, err = parseStandby(spec.Standby)
	}
	if given("dedup-window") && err == nil {
		spec.DedupWindow, err = parseDedupWindow(spec.DedupWindow)
	}
	if given("retention") && err == nil {
		spec.Retention, err = parseRetention(spec.Retention)
	}
	return err
}

// takeOn checks --on and --pause.
func takeOn(spec *adminclient.TopicChange, move *adminclient.MoveOptions, on string, given bool) error {
	spec.On = quantity.SplitList(on)
	move.New, move.Anyway, move.Hide = !spec.Exists, spec.Anyway, spec.Anyway
	if given && len(spec.On) == 0 {
		return setting.FlagError("on", on, "allowed: names of broker groups with commas, or all")
	}
	if !move.Pause {
		return nil
	}
	if len(spec.On) == 0 && spec.ReadQueues+spec.WriteQueues == 0 {
		return errors.New("--pause needs --on or a number of queues")
	}
	// The queues change when the pause ends.
	move.ReadQueues, move.WriteQueues = spec.ReadQueues, spec.WriteQueues
	spec.ReadQueues, spec.WriteQueues = 0, 0
	return nil
}

// takeQueues checks the flags that give numbers of queues, and applies --queues.
func takeQueues(spec *adminclient.TopicChange, queues int, given func(flag string) bool) error {
	if given("queues") && (given("read-queue-nums") || given("write-queue-nums")) {
		return errors.New("--queues contradicts --read-queue-nums and --write-queue-nums")
	}
	for name, n := range map[string]int{
		"queues":           queues,
		"read-queue-nums":  spec.ReadQueues,
		"write-queue-nums": spec.WriteQueues,
	} {
		if given(name) && (n < 1 || n > cli.MaxTopicQueues) {
			return setting.FlagError(name, n, fmt.Sprintf("allowed: 1 to %d", cli.MaxTopicQueues))
		}
	}
	if given("queues") {
		spec.ReadQueues, spec.WriteQueues = queues, queues
	}
	return nil
}

func standbyFlag(fs *pflag.FlagSet, choice *string) {
	fs.StringVar(choice, "standby", "", "give the topic a standby name for quick failover; --standby=false gives it "+
		"none, --standby=auto follows the servers' --standby-names")
	fs.Lookup("standby").NoOptDefVal = "true"
}

// dedupCaution says what no rule can tell from a retry.
const dedupCaution = "Within the window, an unchanged message object that a remoting producer sends twice on purpose " +
	"is stored once,\nand so are equal messages to which it gives the same key (docs/dedup.md)."

func parseDedupWindow(text string) (string, error) {
	if strings.EqualFold(text, "off") {
		text = "0"
	}
	window, err := quantity.ParseDuration(text)
	if err == nil {
		_, err = record.ParseDedupWindow(window.String())
	}
	if err != nil {
		return "", setting.FlagError("dedup-window", text, err.Error())
	}
	return window.String(), nil
}

func parseStandby(text string) (string, error) {
	choice, err := setting.BoolOrAuto().Read(text)
	if err != nil {
		return "", setting.FlagError("standby", text, err.Error())
	}
	return choice.(string), nil
}

// changeTopicAsking makes the change. If that leaves messages unreadable, a person at a terminal is asked.
func changeTopicAsking(
	cmd *cobra.Command, flags *cli.Flags, spec *adminclient.TopicChange, move adminclient.MoveOptions,
) error {
	if retention, _ := record.ParseRetention(spec.Retention); retention > 0 || spec.WriteQueues > 0 {
		if err := flags.Confirm(cmd, func(ctx context.Context, a *adminclient.Client) (q cli.Question, _ error) {
			losses := []string{a.Expiring(ctx, spec.Topic, retention), a.Reordering(ctx, spec.Topic, spec.WriteQueues)}
			q.Loss = slices.DeleteFunc(losses, func(loss string) bool { return loss == "" })
			if len(q.Loss) > 0 {
				q.Action = "Change topic " + spec.Topic
			}
			return q, nil
		}); err != nil {
			return err
		}
	}
	change := func(ctx context.Context, s *cli.Session) error {
		return changeTopic(ctx, cmd.OutOrStdout(), stepper{s, adminclient.New(s.Cluster), flags.Timeout}, spec, move)
	}
	err := flags.Open(cmd, change)
	if !errors.Is(err, adminclient.ErrHidden) {
		return err
	}
	if !cli.WillAsk(cmd) {
		return fmt.Errorf("%w; --yes makes the change anyway", err)
	}
	question := cli.Question{Loss: []string{err.Error()}, Action: "Change topic " + spec.Topic}
	if err := flags.Put(cmd, question); err != nil {
		return err
	}
	spec.Anyway = true
	move.Hide = true
	return flags.Open(cmd, change)
}

func changeTopic(
	ctx context.Context, out io.Writer, s stepper, spec *adminclient.TopicChange, move adminclient.MoveOptions,
) error {
	is, moved, err := s.changeAndMove(ctx, spec, move)
	switch {
	case errors.Is(err, adminclient.ErrNoTopic):
		return fmt.Errorf("%w; raftmq topic create creates it", err)
	case err != nil:
		return err
	}
	changed := struct {
		adminclient.TopicSettings
		StandbyName string `json:"standbyName,omitempty"`
	}{TopicSettings: is}
	text := settingsText(is)
	if is.On != "" {
		text += ", on " + is.On
	}
	if spec.DedupWindow != "" {
		text += ", dedup window " + spec.DedupWindow
	}
	retention, _ := record.ParseRetention(spec.Retention)
	if spec.Retention != "" {
		text += ", " + retentionText(retention)
	}
	if spec.Standby != "" {
		if err := s.step(ctx, func(ctx context.Context) (err error) {
			changed.StandbyName, err = s.admin.AwaitStandby(ctx, spec.Topic, spec.Standby)
			return err
		}); err != nil {
			return fmt.Errorf("topic %s was changed, but its route is not known: %w", spec.Topic, err)
		}
		text += ", " + standbyText(changed.StandbyName, spec.Standby)
	}
	if window, _ := record.ParseDedupWindow(spec.DedupWindow); window > 0 {
		text += "\n" + dedupCaution
	}
	if retention > 0 {
		text += "\n" + freesNoDisk
	}
	if is.WriteQueues > is.ReadQueues {
		text += fmt.Sprintf("\nConsumers do not read the messages of queues %d to %d until --read-queue-nums is %d.",
			is.ReadQueues, is.WriteQueues-1, is.WriteQueues)
	}
	result.Set(out, changed)
	return result.Wrote(fmt.Fprintf(out, "topic %s: %s\n", spec.Topic, text+moved))
}

func standbyText(name, choice string) string {
	switch {
	case name != "":
		return "standby name " + name
	case choice != "true":
		return "no standby name"
	}
	return "no standby name for now: it needs a writable topic of several queues that is neither ordered nor FIFO, " +
		"several nodes, and a standby port (raftmq cluster status)"
}

func settingsText(t adminclient.TopicSettings) string {
	if t.ReadQueues != t.WriteQueues {
		return fmt.Sprintf("%d write and %d read queues, %s", t.WriteQueues, t.ReadQueues, cli.PermText(t.Perm))
	}
	return result.Counted(t.WriteQueues, "queue") + ", " + cli.PermText(t.Perm)
}
