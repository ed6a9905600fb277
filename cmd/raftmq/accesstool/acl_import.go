package accesstool

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/fsm/command"
	"raftmq/transport/admin"
	"raftmq/transport/auth/plainacl"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newACLImportCommand() *cobra.Command {
	var flags cli.Flags
	cmd := &cobra.Command{
		Use:   "import FILE",
		Short: "Import the accounts of a RocketMQ 4.x plain_acl.yml",
		Long: `Makes a user of each account in FILE, with its secret key and permissions. A user that exists gets
the permissions of the file and loses all others. All accounts are checked before the first is imported.

No account gets more than it had on RocketMQ. Each entry that means something else than it seems to,
such as a pattern or a permission in lower case, is named, and so are addresses that bypassed access
control: they are not taken over.`,
		Example: `  raftmq acl import /opt/rocketmq/conf/plain_acl.yml`,
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			text, err := os.ReadFile(args[0])
			if err != nil {
				return err
			}
			file, err := plainacl.Parse(args[0], text)
			if err != nil {
				return fmt.Errorf("nothing was imported:\n%w", err)
			}
			return importAccounts(cmd, &flags, file)
		},
	}
	flags.Register(cmd, 10*time.Second, "how long to keep trying for each account")
	return result.Flag(cmd)
}

func importAccounts(cmd *cobra.Command, flags *cli.Flags, file plainacl.File) error {
	users, err := listed(flags, cmd, "list users", (*admin.Admin).Users)
	if err != nil {
		return err
	}
	if leader, err := leaderStatus(flags, cmd); err != nil {
		return err
	} else if leader.Level < int(command.LevelExclusive) {
		return fmt.Errorf("nothing was imported: the leader %s runs an earlier raftmq, which gives some accounts more "+
			"than they had: upgrade it first", leader.NodeID)
	}
	self := client.OptionsOf(cmd.Context()).Credentials
	for _, a := range file.Accounts {
		if u, _ := a.Translate(nil); a.AccessKey == self.AccessKey && (!u.Super || a.SecretKey != self.SecretKey) {
			return fmt.Errorf("nothing was imported: the file would take the rights or the secret key of %s, who runs "+
				"this command: run it as another administrator", a.AccessKey)
		}
	}
	for i, a := range file.Accounts {
		if _, err := manage(flags, cmd, "import "+a.AccessKey, remoting.RequestUpdateAndCreateACLConfig, nil,
			a.Fields()...); err != nil {
			return fmt.Errorf("%w; the %d accounts before it were imported, and the command can be repeated", err, i)
		}
	}
	others := []string{}
	for _, u := range users {
		if !slices.ContainsFunc(file.Accounts, func(a plainacl.Account) bool { return a.AccessKey == u.Name }) {
			others = append(others, u.Name)
		}
	}
	return reportImport(cmd.OutOrStdout(), file, others)
}

// reportImport says what was taken over, and what was not.
func reportImport(out io.Writer, file plainacl.File, others []string) error {
	for _, note := range file.Notes {
		fmt.Fprintln(out, note)
	}
	if len(others) > 0 {
		fmt.Fprintf(out, "users that are not in the file keep their access: %s\n", strings.Join(others, ", "))
	}
	result.Set(out, result.Fields{
		"imported":   len(file.Accounts),
		"notes":      append([]string{}, file.Notes...),
		"otherUsers": others,
	})
	_, err := fmt.Fprintf(out, "%d users were imported\n", len(file.Accounts))
	return err
}
