package tool

import (
	"context"
	"io"
	"time"

	"raftmq/transport/admin"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

// adminTime is how long commands about topics, groups and messages try.
const adminTime = 10 * time.Second

// asks makes cmd a command that asks the cluster for a T and shows it: as JSON with --json, otherwise by show.
func asks[T any](
	cmd *cobra.Command, ask func(ctx context.Context, a *admin.Admin, args []string) (T, error),
	show func(out io.Writer, answer T) error,
) *cobra.Command {
	flags, asJSON := new(toolFlags), false
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var answer T
		if err := flags.administer(cmd, func(ctx context.Context, a *admin.Admin) (err error) {
			answer, err = ask(ctx, a, args)
			return err
		}); err != nil {
			return err
		}
		if asJSON {
			return writeJSON(cmd.OutOrStdout(), answer)
		}
		return show(cmd.OutOrStdout(), answer)
	}
	flags.register(cmd, adminTime, "how long to keep trying")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// administer is run for what package admin does.
func (f *toolFlags) administer(cmd *cobra.Command, do func(ctx context.Context, a *admin.Admin) error) error {
	return f.run(cmd, func(ctx context.Context, cluster *client.Cluster) error { return do(ctx, admin.New(cluster)) })
}
