// Package cli is what raftmq's commands share: the root command, signals, the flags with which they reach a cluster,
// and the explanation when it does not answer.
package cli

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"raftmq/cmd/raftmq/setting"

	"github.com/spf13/cobra"
)

// EnvPrefix begins the environment's names of all flags.
const EnvPrefix = "RAFTMQ"

// ErrReported ends a command with status 1 after it has said itself what went wrong.
var ErrReported = errors.New("reported")

// AsRoot makes cmd the root of commands.
func AsRoot(cmd *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	cmd.SilenceUsage, cmd.SilenceErrors = true, true
	setting.Adopt(Parent(cmd, commands...))
	adviseOnPaths(cmd)
	help := cmd.HelpFunc()
	cmd.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		// The help of a command that does not exist is not that of the one above it.
		if err := cmd.ValidateArgs(cmd.Flags().Args()); err != nil && cmd.HasSubCommands() {
			cmd.PrintErrln(cmd.Root().Name() + ": " + err.Error())
			return
		}
		help(cmd, args)
	})
	return cmd
}

// UntilSignal returns a context that ends with the first SIGINT or SIGTERM; the next one has its
// usual effect.
func UntilSignal(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	ctx, cancel := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, cancel)
	return ctx, cancel
}

// Reported is err, or ErrReported when a command has said itself what failed.
func Reported(err error, failed bool) error {
	if err == nil && failed {
		return ErrReported
	}
	return err
}

// Parent makes cmd a command that only has subcommands, and prints its help.
func Parent(cmd *cobra.Command, commands ...*cobra.Command) *cobra.Command {
	cmd.Args = cobra.NoArgs
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return cmd.Help() }
	cmd.AddCommand(commands...)
	return cmd
}
