package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/metadata"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newConfigSetCommand(table SettingsTable) *cobra.Command {
	return changingSettings(&cobra.Command{
		Use:   "set SETTING VALUE | SETTING=VALUE...",
		Short: "Change settings on all nodes of a running cluster",
		Long: `Sets values for the whole cluster. They take effect without a restart, are stored with the cluster's
data, and override every node's flags, environment and file until "raftmq config unset" removes them.
"raftmq config get" lists the settings that can change in this way.

If the new values let messages be deleted sooner, the command says how much that is and who has not
read it, and on a terminal it asks first. To turn tiered-storage off, a script needs --yes.`,
		Example: `  raftmq config set file-reserved-time 36h --dry-run
  raftmq config set file-reserved-time=7d clean-file-forcibly-enable=false`,
	}, func(args []string) (changes []setting.Change, err error) {
		for len(args) > 0 {
			name, value, joined := strings.Cut(args[0], "=")
			if args = args[1:]; !joined && len(args) > 0 {
				value, args = args[0], args[1:]
			}
			change, err := table.Unset(name)
			if err == nil && value == "" {
				err = fmt.Errorf("%s needs a value; raftmq config unset %[1]s restores each node's own", change.Name)
			} else if err == nil {
				change, err = table.Set(name, value)
			}
			if err != nil {
				return nil, err
			}
			changes = append(changes, change)
		}
		return changes, nil
	})
}

func newConfigUnsetCommand(table SettingsTable) *cobra.Command {
	return changingSettings(&cobra.Command{
		Use:   "unset SETTING...",
		Short: "Return to the values of the nodes' own flags and files",
		Long: `Removes values that were set for the whole cluster, so that each node uses its flags, environment
and file again. If messages can then be deleted sooner, the command says how much that is, and on a
terminal it asks first.`,
		Example: "  raftmq config unset file-reserved-time",
	}, func(args []string) (changes []setting.Change, err error) {
		changes = make([]setting.Change, len(args))
		for i := 0; i < len(args) && err == nil; i++ {
			changes[i], err = table.Unset(args[i])
		}
		return changes, err
	})
}

// settingsChange is one run of "config set" or "config unset".
type settingsChange struct {
	names      []string
	properties map[string]string
	// deletions has what the change lets each broker group delete, and loss says it in sentences.
	deletions []api.Deletion
	loss      []string
	// endsTiering says that the change may turn tiered storage off.
	endsTiering bool
}

// changingSettings completes a command whose arguments are changes of settings.
func changingSettings(cmd *cobra.Command, parse func(args []string) ([]setting.Change, error)) *cobra.Command {
	var flags cli.Flags
	dryRun := false
	cmd.Args = cobra.MinimumNArgs(1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		changes, err := parse(args)
		if err != nil {
			return err
		}
		c := &settingsChange{properties: map[string]string{}}
		for _, change := range changes {
			if slices.Contains(c.names, change.Name) {
				return fmt.Errorf("%s is named twice", change.Name)
			}
			c.names, c.properties[change.Key] = append(c.names, change.Name), change.Property
		}
		if err := flags.Administer(cmd, c.preview); err != nil {
			return err
		}
		out := cmd.OutOrStdout()
		asks := len(c.loss) > 0 && !dryRun && cli.WillAsk(cmd)
		if c.endsTiering && !dryRun && !asks && cmd.Flag("yes").Value.String() != "true" {
			return fmt.Errorf("%s\nnothing was changed; --yes turns tiered storage off", strings.Join(c.loss, "\n"))
		}
		if asks {
			err = flags.Put(cmd, cli.Question{Loss: c.loss, Action: "Change " + strings.Join(c.names, " and ")})
		} else if len(c.loss) > 0 {
			fmt.Fprintln(out, strings.Join(c.loss, "\n"))
		}
		if dryRun {
			result.Set(out, result.Fields{"dryRun": true, "deletions": c.deletions})
			_, err = fmt.Fprintln(out, "nothing was changed (--dry-run)")
		}
		if dryRun || err != nil {
			return err
		}
		return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
			return c.apply(ctx, a, out)
		})
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check the values and say what would be deleted, but change nothing")
	return cli.Confirming(result.Flag(cmd))
}

// unseen reports whether settings could not be read although they may be changed.
func unseen(err error) bool {
	return errors.Is(err, adminclient.ErrOldNode) || cli.AnsweredWith(err, remoting.ResponseNoPermission)
}

func (c *settingsChange) preview(ctx context.Context, a *adminclient.Client) error {
	c.deletions, c.loss = []api.Deletion{}, nil
	groups, err := a.Settings().Preview(ctx, c.properties)
	if unseen(err) {
		c.loss = []string{"It is not known whether this deletes messages: " + cli.PlainError(err).Error()}
		value, named := c.properties[metadata.TieredStorageSetting]
		c.endsTiering = named && value != "true"
		return nil
	}
	if err == nil && c.properties[metadata.TieredStorageSetting] == "true" {
		c.loss = a.Lite().TieringNotes(ctx)
	}
	for _, g := range groups {
		if g.Deletion != nil {
			c.deletions = append(c.deletions, *g.Deletion)
			c.endsTiering = c.endsTiering || g.Deletion.EndsTiering
			c.loss = slices.Concat(c.loss, tieringText(g.Broker, g.Deletion), deletionText(g.Broker, g.Deletion))
		}
	}
	return err
}

func tieringText(broker string, d *api.Deletion) []string {
	if d.Tiered {
		return []string{"Topics without their own retention also expire sooner in the bucket. The following figures " +
			"count only the log on the disks."}
	}
	if !d.EndsTiering {
		return nil
	}
	lines := []string{"This turns tiered storage off in " + broker + ". Tiered messages stay readable, but the log " +
		"is deleted by age and for space again.",
		"Open transactions that have not moved to the bucket are given up once they are as old as " +
			"file-reserved-time; raftmq transaction list shows the open transactions."}
	if len(d.Unkept) > 0 {
		lines = append(lines, "These topics lose the guarantee of their retention or of keep-unread, with their "+
			"retries and dead letters: "+api.SomeNames(d.Unkept)+".")
	}
	return lines
}

func deletionText(broker string, d *api.Deletion) []string {
	if d.Bytes == 0 {
		return []string{fmt.Sprintf("Messages can be deleted sooner than before, read or not. None of the %s in %s is "+
			"affected yet.", api.FormatBytes(d.LogBytes), broker)}
	}
	begins := "within a minute"
	if d.BeginsMillis > 0 {
		begins = "at " + timeText(time.UnixMilli(d.BeginsMillis)) + " (delete-when)"
	}
	unread := "No group has unread messages among them."
	if d.Unread != nil {
		unread = "Unread among them: " + d.Unread.Describe(api.Loss.String) + "."
	}
	topics := "all topics"
	if d.Tiered {
		topics = "lite topics and of the topics without keep-unread or a longer retention"
	}
	return []string{fmt.Sprintf("This deletes %s of the %s in %s: the messages of %s up to %s.",
		api.FormatBytes(d.Bytes), api.FormatBytes(d.LogBytes), broker, topics,
		timeText(time.UnixMilli(d.NewestMillis))), unread, "The deletion begins " + begins + "."}
}

// apply makes the change, and shows the values that are in effect afterwards.
func (c *settingsChange) apply(ctx context.Context, a *adminclient.Client, out io.Writer) error {
	if err := a.Settings().Change(ctx, c.properties); err != nil {
		return fmt.Errorf("change %s: %w", strings.Join(c.names, " and "), err)
	}
	groups, err := a.Settings().List(ctx)
	rows := settingRows(groups, func(s api.NodeSetting) bool { return slices.Contains(c.names, s.Name) })
	result.Set(out, result.Fields{"changed": c.names, "settings": rows, "deletions": c.deletions})
	if err != nil { // The change was made all the same.
		_, err = fmt.Fprintf(out, "changed %s on all nodes\n", strings.Join(c.names, " and "))
		return err
	}
	for _, r := range rows {
		if r.Source == "cluster" {
			fmt.Fprintf(out, "%s is %s on all nodes of %s; raftmq config unset %[1]s restores their own (%[4]s)\n",
				r.Name, r.Value, r.Broker, r.ownText())
		} else {
			fmt.Fprintf(out, "the nodes of %s use their own value of %s (%s)\n", r.Broker, r.Name, r.ownText())
		}
	}
	return nil
}
