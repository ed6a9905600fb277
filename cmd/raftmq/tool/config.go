package tool

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

// SettingsTable is the table of the server's settings. Package setting describes its methods.
type SettingsTable interface {
	Names() []string
	Name(typed string) (string, error)
	Set(name, text string) (setting.Change, error)
	Unset(name string) (setting.Change, error)
}

// ConfigCommands returns the commands that read and change the settings of a running cluster.
func ConfigCommands(table SettingsTable) []*cobra.Command {
	get, set, unset := newConfigGetCommand(table), newConfigSetCommand(table), newConfigUnsetCommand(table)
	changing := slices.DeleteFunc(table.Names(), func(name string) bool {
		_, err := table.Unset(name)
		return err != nil
	})
	get.ValidArgsFunction = cobra.FixedCompletions(table.Names(), cobra.ShellCompDirectiveNoFileComp)
	set.ValidArgsFunction = cobra.FixedCompletions(changing, cobra.ShellCompDirectiveNoFileComp)
	unset.ValidArgsFunction = set.ValidArgsFunction
	return []*cobra.Command{get, set, unset}
}

// settingRow is a setting in one broker group.
type settingRow struct {
	Name   string `json:"name"`
	Broker string `json:"broker"`
	// Value is in effect on the leader. Source is "cluster" if it was set for all nodes, and otherwise "node".
	Value   string `json:"value"`
	Source  string `json:"source"`
	Changes string `json:"changes"`
	// Own has each node's own value, or null for a node that did not answer.
	Own map[string]*string `json:"own"`
}

func newConfigGetCommand(table SettingsTable) *cobra.Command {
	all := false
	var names []string
	cmd := cli.Reads(&cobra.Command{
		Use:   "get [SETTING...]",
		Short: "Show the settings of a running cluster",
		Long: `Shows the named settings, or all that can change while the cluster runs. VALUE is in effect on the
leader. SOURCE is "cluster" for a value of "raftmq config set", and "node" for one from the leader's
flags, environment, file or defaults. The last column has what the nodes use without a value for the
cluster.`,
		Example: `  raftmq config get
  raftmq config get file-reserved-time --json | jq -r '.[0].value'`,
		Args: func(_ *cobra.Command, args []string) error {
			for _, typed := range args {
				name, err := table.Name(typed)
				if err != nil {
					return err
				}
				names = append(names, name)
			}
			return nil
		},
	}, func(ctx context.Context, a *adminclient.Client, _ []string) ([]settingRow, error) {
		groups, err := a.Settings().List(ctx)
		return settingRows(groups, func(s api.NodeSetting) bool {
			return slices.Contains(names, s.Name) ||
				len(names) == 0 && (all || s.Changes == setting.WhileRunning.String())
		}), err
	}, writeSettings)
	cmd.Flags().BoolVar(&all, "all", false, "include the settings that need a restart")
	return cmd
}

func settingRows(groups []adminclient.Settings, wanted func(api.NodeSetting) bool) []settingRow {
	rows := []settingRow{}
	for _, g := range groups {
		for _, s := range g.Settings {
			if !wanted(s) {
				continue
			}
			row := settingRow{s.Name, g.Broker, s.Value, "node", s.Changes, map[string]*string{g.NodeID: &s.Own}}
			if s.ForCluster {
				row.Source = "cluster"
			}
			for _, f := range g.Followers {
				row.Own[f.NodeID] = nil
				i := slices.IndexFunc(f.Settings, func(o api.NodeSetting) bool { return o.Name == s.Name })
				if i >= 0 {
					row.Own[f.NodeID] = &f.Settings[i].Own
				}
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// ownText is the value that all nodes have, or each node's if they differ.
func (r settingRow) ownText() string {
	var each, values []string
	for _, node := range slices.Sorted(maps.Keys(r.Own)) {
		value := "unknown"
		if own := r.Own[node]; own != nil {
			value = cmp.Or(*own, "-")
		}
		each, values = append(each, node+": "+value), append(values, value)
	}
	if len(slices.Compact(values)) == 1 {
		return values[0]
	}
	return strings.Join(each, ", ")
}

func writeSettings(out io.Writer, rows []settingRow) error {
	several := slices.ContainsFunc(rows, func(r settingRow) bool { return r.Broker != rows[0].Broker })
	w := result.Table(out)
	fmt.Fprintln(w, "SETTING\tVALUE\tSOURCE\tCHANGES\tOWN VALUE OF THE NODES")
	for _, r := range rows {
		if several {
			r.Name = r.Broker + "/" + r.Name
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", r.Name, cmp.Or(r.Value, "-"), r.Source, r.Changes, r.ownText())
	}
	return w.Flush()
}
