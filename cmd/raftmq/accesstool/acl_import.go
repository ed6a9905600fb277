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
	"raftmq/transport/auth/plainacl"
	"raftmq/transport/auth/policies"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

func newACLImportCommand() *cobra.Command {
	var flags cli.Flags
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Import RocketMQ's users and permissions: a plain_acl.yml, or the lists of ACL 2.0",
		Long: `FILE is a plain_acl.yml, or the output of "mqadmin listUser" and "mqadmin listAcl" of RocketMQ 5.3, in
one file or two. Each user gets its secret key and permissions. A user that exists loses all other
permissions. All users are checked before the first is imported.

No user gets more permissions than it had on RocketMQ. The command prints a note for each entry whose
meaning may surprise you, such as a pattern in a plain_acl.yml. It also lists the addresses that
bypassed access control, and does not import them.`,
		Example: `  raftmq acl import /opt/rocketmq/conf/plain_acl.yml
  raftmq acl import users.txt acls.txt`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			var files []policies.File
			for _, name := range args {
				text, err := os.ReadFile(name)
				if err != nil {
					return err
				}
				files = append(files, policies.File{Name: name, Text: text})
			}
			if len(files) > 1 || policies.IsTable(files[0].Text) {
				return importPolicies(cmd, &flags, files)
			}
			file, err := plainacl.Parse(args[0], files[0].Text)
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
	users, err := currentUsers(flags, cmd)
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
			return wouldLockOut(a.AccessKey)
		}
	}
	for i, a := range file.Accounts {
		if _, err := manage(flags, cmd, "import "+a.AccessKey, remoting.RequestUpdateAndCreateACLConfig, nil,
			a.Fields()...); err != nil {
			return importStopped(err, i)
		}
	}
	others := []string{}
	for _, u := range users {
		if !slices.ContainsFunc(file.Accounts, func(a plainacl.Account) bool { return a.AccessKey == u.Name }) {
			others = append(others, u.Name)
		}
	}
	return reportImport(cmd.OutOrStdout(), len(file.Accounts), file.Notes, others)
}

// importStopped adds to an error how far the import has come.
func importStopped(err error, imported int) error {
	return fmt.Errorf("%w; the command has imported %s, and can be repeated", err, result.Counted(imported, "user"))
}

func wouldLockOut(self string) error {
	return fmt.Errorf("nothing was imported: the file would take the rights or the secret key of %s, who runs this "+
		"command: run it as another administrator", self)
}

// reportImport says what was taken over, and what was not.
func reportImport(out io.Writer, imported int, notes, others []string) error {
	for _, note := range notes {
		fmt.Fprintln(out, note)
	}
	if len(others) > 0 {
		fmt.Fprintf(out, "users that are not in the file keep their access: %s\n", strings.Join(others, ", "))
	}
	result.Set(out, result.Fields{
		"imported":   imported,
		"notes":      append([]string{}, notes...),
		"otherUsers": others,
	})
	_, err := fmt.Fprintf(out, "%s imported\n", result.Counted(imported, "user"))
	return err
}
