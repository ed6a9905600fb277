package tool

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const selectionHelp = `

The flags --id, --offset, --topic, --tag, --key, --text, --from, --to and --broker-group select dead
letters. A dead letter must match all that are given. They are not read from the environment.`

// filterFlags adds the flags that select messages by their content.
func filterFlags(fs *pflag.FlagSet, f *adminclient.Filter) {
	fs.StringVar(&f.Tag, "tag", "", "select messages with one of these `tags`, separated by ||")
	fs.StringVar(&f.Key, "key", "", "select messages with this `key` or client's id")
	fs.StringVar(&f.Text, "text", "", "select messages whose body contains this `text`, in upper or lower case")
}

// selectionFlags select dead letters.
type selectionFlags struct {
	adminclient.Selection
	offsets  []string
	from, to string
}

var selectionFlagNames = []string{"id", "offset", "topic", "tag", "key", "text", "from", "to", "broker-group"}

func (o *selectionFlags) register(cmd *cobra.Command) {
	fs := cmd.Flags()
	filterFlags(fs, &o.Filter)
	setting.ListVar(fs, &o.IDs, "id", "select the dead letters with these `ids`, as \"raftmq dlq show\" prints them")
	setting.ListVar(fs, &o.offsets, "offset", "select the dead letters at these `offsets`, such as 3,10-19")
	fs.StringVar(&o.Topic, "topic", "", "select messages that were sent to this `topic`")
	fs.StringVar(&o.from, "from", "", "select messages that became dead letters at this `time` or later")
	fs.StringVar(&o.to, "to", "", "select messages that became dead letters before this `time`")
	fs.StringVar(&o.Broker, "broker-group", "", "select the dead letters in the broker group with this `name`")
	setting.NotFromEnv(fs, selectionFlagNames...)
	cmd.Long += selectionHelp
}

// read checks the flags and completes the selection.
func (o *selectionFlags) read(cmd *cobra.Command, now time.Time) (err error) {
	for _, name := range selectionFlagNames {
		// A script's variable that is empty by mistake must not select everything.
		if f := cmd.Flag(name); f.Changed && strings.TrimSpace(f.Value.String()) == "" {
			return setting.FlagError(name, "", "needs a value")
		}
	}
	if o.Topic != "" {
		if err := checkTopic(o.Topic); err != nil {
			return err
		}
	}
	for _, text := range o.offsets {
		r, err := parseStretch(text)
		if err != nil {
			return setting.FlagError("offset", text, err.Error())
		}
		o.Offsets = o.Offsets.With(command.Stretches{r})
	}
	o.From, o.To, err = parsePeriod(o.from, o.to, now)
	return err
}

// checkBrokerGroup returns an error if --broker-group names a broker group that the cluster does not have.
func (o *selectionFlags) checkBrokerGroup(ctx context.Context, a *adminclient.Client) error {
	if o.Broker == "" {
		return nil
	}
	names, err := a.BrokerNames(ctx)
	if err != nil || slices.Contains(names, o.Broker) {
		return err
	}
	return setting.FlagError("broker-group", o.Broker,
		"the cluster has no such broker group; allowed: "+strings.Join(names, ", "))
}

// parseStretch reads an offset, or the first and the last one with a hyphen between them.
func parseStretch(text string) (command.Stretch, error) {
	first, last, several := strings.Cut(text, "-")
	if !several {
		last = first
	}
	from, err := strconv.ParseInt(first, 10, 64)
	to, errTo := strconv.ParseInt(last, 10, 64)
	if err != nil || errTo != nil || to < from || to == math.MaxInt64 {
		return command.Stretch{}, errors.New("allowed: offsets such as 3, and ascending ranges such as 10-19")
	}
	return command.Stretch{From: from, To: to + 1}, nil
}

// parsePeriod reads --from and --to. An empty text gives the zero time.
func parsePeriod(from, to string, now time.Time) (begin, end time.Time, err error) {
	for _, f := range []struct {
		name, text string
		into       *time.Time
	}{{"from", from, &begin}, {"to", to, &end}} {
		if f.text != "" {
			if *f.into, err = adminclient.ParseTime(f.text, now); err != nil {
				return begin, end, setting.FlagError(f.name, f.text, "allowed: "+err.Error())
			}
		}
	}
	if !end.IsZero() && begin.After(end) {
		err = fmt.Errorf("--from %s is after --to %s", timeText(begin), timeText(end))
	}
	return begin, end, err
}

var letterStates = []string{adminclient.LetterWaiting, adminclient.LetterResent, adminclient.LetterDiscarded}

// searchFlags are selectionFlags for commands that also read dead letters that do not wait.
type searchFlags struct {
	selectionFlags
	states []string
}

func (o *searchFlags) register(cmd *cobra.Command) {
	o.selectionFlags.register(cmd)
	setting.ListVar(cmd.Flags(), &o.states, "state",
		"select dead letters in these `states`: waiting, resent, discarded (default waiting,resent)")
	setting.NotFromEnv(cmd.Flags(), "state")
	_ = cmd.RegisterFlagCompletionFunc("state", cobra.FixedCompletions(letterStates,
		cobra.ShellCompDirectiveNoFileComp))
}

func (o *searchFlags) search(cmd *cobra.Command) (*adminclient.LetterSearch, error) {
	for _, state := range o.states {
		if !slices.Contains(letterStates, state) {
			return nil, setting.FlagError("state", state, "allowed: "+strings.Join(letterStates, ", "))
		}
	}
	if len(o.states) == 0 {
		o.states = []string{adminclient.LetterWaiting, adminclient.LetterResent}
	}
	err := o.read(cmd, time.Now())
	return &adminclient.LetterSearch{Selection: o.Selection, States: o.states}, err
}
