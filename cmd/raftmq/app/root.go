// Package app assembles the command tree of raftmq. It has the table of the server's settings, and the commands that
// need that table: "server", and those that prepare a data folder. Package node builds a server from the result.
//
// The packages whose names end in "tool" have the other commands.
package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/accesstool"
	"raftmq/cmd/raftmq/applytool"
	"raftmq/cmd/raftmq/benchtool"
	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/clustertool"
	"raftmq/cmd/raftmq/importer"
	"raftmq/cmd/raftmq/restoretool"
	"raftmq/cmd/raftmq/storetool"
	"raftmq/cmd/raftmq/tool"

	"github.com/spf13/cobra"
)

// Main runs the command that the process was started with, and exits if the command fails.
func Main() {
	root := NewRoot()
	keepFilesPrivate(root, os.Args[1:])
	if cmd, err := root.ExecuteContextC(context.Background()); err != nil {
		if !errors.Is(err, cli.ErrReported) {
			printError(err)
		}
		os.Exit(reportFailure(cmd, err))
	}
}

// printError begins each line with the program's name, except for indented lines, which may be commands to copy.
func printError(err error) {
	for line := range strings.Lines(err.Error()) {
		if !strings.HasPrefix(line, "  ") {
			line = "raftmq: " + line
		}
		fmt.Fprintln(os.Stderr, strings.TrimSuffix(line, "\n"))
	}
	for _, path := range installedPages(err.Error()) {
		fmt.Fprintln(os.Stderr, "raftmq: the manual's page is", path)
	}
}

// NewRoot returns the command raftmq with all its subcommands.
func NewRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "raftmq",
		Short: "A RocketMQ-compatible message broker that replicates itself with Raft",
		Long: `RaftMQ is a message broker in one binary. It keeps RocketMQ's message store, speaks
RocketMQ's protocol, so that existing RocketMQ clients connect unchanged, and replicates
the store with Raft inside the broker. Each node is also a name server: give clients any or
all of the nodes' client addresses.

Every flag can also be set in the environment: --name-servers is RAFTMQ_NAME_SERVERS. "raftmq
context" saves the addresses and the user of a cluster.

Messages name pages of the manual, such as docs/operations/security.md. The folder docs is in
/usr/share/raftmq if you have installed a package, and beside this program in an archive.`,
		Example: `  # a cluster of one, to try things out
  raftmq server --bootstrap-expect 1 --data-dir /tmp/raftmq

  # in another terminal
  raftmq topic create hello --queues 4
  echo "first message" | raftmq produce --topic hello
  raftmq consume --topic hello --group readers --from first --max 1
  raftmq cluster status

  # how fast is it?
  raftmq bench --create --topic speed --size 1KiB --duration 10s`,
	}
	commands := slices.Concat(tool.Commands(restoretool.NewCommand()), applytool.Commands(), accesstool.Commands(),
		clustertool.Commands(importer.NewCommand(readBuildInfo().String(), table.Check), newClusterRestoreCommand(),
			newClusterFirstStartCommand(), newClusterRecoverCommand()))
	settings := cli.Parent(newLoader().NewConfigCommand(), tool.ConfigCommands(table)...)
	cli.AsRoot(root, append(commands, benchtool.NewCommand(), newServerCommand(), newGatewayCommand(), settings,
		accesstool.NewSecurityCommand(), storetool.NewCommand(), newVersionCommand(),
		cli.NewContextCommand(), newBucketCommand())...)
	groupByPurpose(root)
	markUsageMistakes(root)
	prepareServiceLogs(root)
	// Cobra would print this flag's text with a template. A binary that can run templates keeps every exported method
	// of every type, which costs each node about 4 MB of memory.
	version := root.Flags().Bool("version", false, "print the version")
	root.RunE = func(cmd *cobra.Command, _ []string) error {
		if !*version {
			return cmd.Help()
		}
		_, err := fmt.Fprintln(cmd.OutOrStdout(), readBuildInfo())
		return err
	}
	return root
}
