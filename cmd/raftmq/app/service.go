package app

import (
	"raftmq/cmd/raftmq/storetool"
	"raftmq/cmd/raftmq/systemd"
	"raftmq/commitlog/mistake"

	"github.com/spf13/cobra"
)

// isService reports whether a command runs a node or a gateway.
func isService(cmd *cobra.Command) bool {
	onlyChecks, _ := cmd.Flags().GetBool("check") // The gateway has no such flag.
	return cmd.Parent() == cmd.Root() && (cmd.Name() == "server" || cmd.Name() == "gateway") && !onlyChecks
}

// markUsageMistakes marks the errors that cobra finds in the command line of a service.
func markUsageMistakes(root *cobra.Command) {
	for _, cmd := range root.Commands() {
		if !isService(cmd) {
			continue
		}
		checkArgs, explainFlag := cmd.Args, cmd.FlagErrorFunc()
		cmd.Args = func(cmd *cobra.Command, args []string) error { return mistake.Mark(checkArgs(cmd, args)) }
		cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return mistake.Mark(explainFlag(cmd, err)) })
	}
}

// reportFailure tells systemd why a service has failed, and returns the exit status of any command. Only systemd gets
// a separate status for a mistake in the settings, because scripts rely on the status 1.
func reportFailure(cmd *cobra.Command, err error) (exitStatus int) {
	if !isService(cmd) || !systemd.Supervises() {
		return storetool.ExitStatus(err)
	}
	systemd.Status(err.Error())
	if mistake.Is(err) {
		return systemd.StatusNoRestart
	}
	return 1
}
