package app

import (
	"strings"

	"raftmq/commitlog/platform"

	"github.com/spf13/cobra"
)

// keepFilesPrivate lets only their owner read the files and folders that a command makes: data, backups and exports
// hold the messages of all users. Settings are left to the caller's umask, since another user's node may read them.
func keepFilesPrivate(root *cobra.Command, args []string) {
	if cmd, _, err := root.Find(args); err != nil || !strings.HasPrefix(cmd.CommandPath(), root.Name()+" config") {
		platform.KeepFilesPrivate()
	}
}
