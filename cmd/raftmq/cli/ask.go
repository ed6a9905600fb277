package cli

import (
	"cmp"
	"context"
	"io"
	"time"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"

	"github.com/spf13/cobra"
)

// AdminTime is how long commands about topics, groups and messages try.
const AdminTime = 10 * time.Second

// Asks makes cmd a command that asks the cluster for a T and shows it: as JSON with --json, otherwise by show.
func Asks[T any](
	cmd *cobra.Command, ask func(ctx context.Context, a *adminclient.Client, args []string) (T, error),
	show func(out io.Writer, answer T) error,
) *cobra.Command {
	return asks(cmd, false, ask, show)
}

// Reads is Asks for a command that changes nothing. While a broker group is down, the command shows what the other
// broker groups have, and then fails. It never prints partial JSON, because a pipe loses the exit status.
func Reads[T any](
	cmd *cobra.Command, ask func(ctx context.Context, a *adminclient.Client, args []string) (T, error),
	show func(out io.Writer, answer T) error,
) *cobra.Command {
	return asks(cmd, true, ask, show)
}

func asks[T any](
	cmd *cobra.Command, partial bool, ask func(ctx context.Context, a *adminclient.Client, args []string) (T, error),
	show func(out io.Writer, answer T) error,
) *cobra.Command {
	flags, asJSON := new(Flags), false
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var answer T
		answered := false
		coverage := &adminclient.Coverage{Persist: flags.timeoutGiven}
		err := flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
			if partial && !asJSON {
				ctx = coverage.Allow(ctx)
			}
			answer, err = ask(ctx, a, args)
			answered = err == nil
			return coverage.Explain(err)
		})
		switch {
		case !answered:
			return err
		case asJSON:
			return result.WriteJSON(cmd.OutOrStdout(), answer)
		}
		return cmp.Or(show(cmd.OutOrStdout(), answer), err)
	}
	flags.Register(cmd, AdminTime, "how long to keep trying")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// Administer is run for what package adminclient does.
func (f *Flags) Administer(cmd *cobra.Command, do func(ctx context.Context, a *adminclient.Client) error) error {
	return f.Run(cmd, func(ctx context.Context, cluster *client.Cluster) error {
		return do(ctx, adminclient.New(cluster))
	})
}

// NodeCommand is a command that asks one node for one thing.
func NodeCommand(
	cmd *cobra.Command, needs Need, timeout time.Duration,
	run func(ctx context.Context, addrs []string, out io.Writer, args []string) error,
) (*cobra.Command, *Flags) {
	flags := new(Flags)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		try, err := flags.Attempt(needs)
		if err != nil {
			return err
		}
		ctx, cancel := UntilSignal(cmd)
		defer cancel()
		if flags.Timeout > 0 {
			var end context.CancelFunc
			ctx, end = try.limit(ctx, flags.Timeout)
			defer end()
		}
		return try.Run(ctx, func(ctx context.Context) error { return run(ctx, try.Addrs, cmd.OutOrStdout(), args) })
	}
	flags.Register(cmd, timeout, "how long to wait for the response; 0 means no limit")
	return result.Flag(cmd), flags
}
