package tool

import (
	"context"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
)

// completionTime is how long the shell waits for names.
const completionTime = time.Second

// names lists names that contain a text.
type names func(ctx context.Context, a *adminclient.Client, match string) ([]string, error)

// completing has the shell complete the command's argument with names of the cluster, and its flags --topic and
// --group.
func completing(cmd *cobra.Command, argument names) *cobra.Command {
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	if argument != nil {
		cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, text string) ([]string,
			cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return complete(cmd, argument, text)
		}
	}
	for flag, list := range map[string]names{"topic": cli.TopicNames, "group": cli.GroupNames} {
		if cmd.Flags().Lookup(flag) != nil {
			_ = cmd.RegisterFlagCompletionFunc(flag, func(cmd *cobra.Command, _ []string, text string) ([]string,
				cobra.ShellCompDirective) {
				return complete(cmd, list, text)
			})
		}
	}
	return cmd
}

func complete(cmd *cobra.Command, list names, text string) ([]string, cobra.ShellCompDirective) {
	if cmd.PreRunE(cmd, nil) != nil { // reads the environment
		return nil, cobra.ShellCompDirectiveError
	}
	addrs := cli.Flags{NameServers: cmd.Flag("name-servers").Value.String()}
	cluster, err := addrs.Connect()
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	defer cluster.Close()
	ctx, cancel := context.WithTimeout(cmd.Context(), completionTime)
	defer cancel()
	found, err := list(ctx, adminclient.New(cluster), text)
	if err != nil {
		return nil, cobra.ShellCompDirectiveError
	}
	var fit []string
	for _, name := range found {
		if strings.HasPrefix(name, text) {
			fit = append(fit, name)
		}
	}
	return fit, cobra.ShellCompDirectiveNoFileComp
}
