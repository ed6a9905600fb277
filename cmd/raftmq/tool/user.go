package tool

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/fsm/command"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// The commands for users and permissions send RocketMQ 5's requests to the leader of each broker group. All of them may
// be repeated.

func newUserCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Create, list, change and delete the users of access control",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newUserCreateCommand(), newUserListCommand(), newUserSetCommand(), newUserDeleteCommand())
	return cmd
}

// manage sends a request about users and returns the answer's body.
func (f *toolFlags) manage(
	cmd *cobra.Command, what string, code int32, body any, pairs ...string,
) (out []byte, err error) {
	request := &remoting.Command{Code: code}
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i+1] != "" {
			request.Set(pairs[i], pairs[i+1])
		}
	}
	if body != nil {
		if request.Body, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	err = f.run(cmd, func(ctx context.Context, cluster *client.Cluster) error {
		brokers, err := cluster.BrokerNames(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		for _, broker := range brokers { // each has its own tables
			resp, err := cluster.InvokeBroker(ctx, broker, request)
			if resp, err = cli.Invoked(what, resp, err); err != nil {
				return err
			}
			if out = resp.Body; resp.Remark != "" {
				fmt.Fprintln(cmd.ErrOrStderr(), "note:", resp.Remark)
			}
		}
		return nil
	})
	return out, err
}

// secretFlags say where a user's secret comes from: never from the command line, which others can read.
type secretFlags struct{ file string }

func (s *secretFlags) register(cmd *cobra.Command, otherwise string) {
	cmd.Flags().StringVar(&s.file, "secret-file", "", "read the secret key from this `file`, - for standard input ("+
		otherwise+")")
}

// read returns the secret in the file, "" without one.
func (s *secretFlags) read(cmd *cobra.Command) (string, error) {
	if s.file == "" {
		return "", nil
	}
	var text []byte
	var err error
	if s.file == "-" {
		text, err = io.ReadAll(cmd.InOrStdin())
	} else {
		text, err = os.ReadFile(s.file)
	}
	secret := strings.TrimSpace(string(text))
	if err == nil && secret == "" {
		err = errors.New("it is empty")
	}
	if err != nil {
		return "", fmt.Errorf("--secret-file: %w", err)
	}
	return secret, nil
}

// credentials are what a client needs, in the form of RocketMQ's tools.yml.
type credentials struct {
	AccessKey string `json:"accessKey"`
	SecretKey string `json:"secretKey"`
}

func (c credentials) write(out io.Writer, asJSON bool) error {
	if asJSON {
		return writeJSON(out, c)
	}
	_, err := fmt.Fprintf(out, "accessKey: %s\nsecretKey: %s\n", c.AccessKey, c.SecretKey)
	return err
}

func newUserCreateCommand() *cobra.Command {
	var flags toolFlags
	var secret secretFlags
	var administrator, asJSON bool
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a user",
		Long: `Creates a user, whose name is the access key of clients, and prints both keys in the form of
RocketMQ's tools.yml. A new user may do nothing until "raftmq acl set" permits it.`,
		Example: `  (umask 077; raftmq user create orders-app > orders-app.yml)
  raftmq user create anna --administrator`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := secret.read(cmd)
			if err != nil {
				return err
			}
			generated := key == ""
			if generated {
				key = rand.Text()
			}
			u := remoting.UserInfo{Username: args[0], Password: key, UserType: command.UserNormal}
			if administrator {
				u.UserType = command.UserSuper
			}
			if _, err := flags.manage(cmd, "create user "+args[0], remoting.RequestAuthCreateUser, u); err != nil {
				return err
			}
			if !generated && !asJSON {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "user %s was created\n", args[0])
				return err
			}
			return credentials{args[0], key}.write(cmd.OutOrStdout(), asJSON)
		},
	}
	flags.register(cmd, 10*time.Second, "how long to try")
	secret.register(cmd, "default: a new one")
	cmd.Flags().BoolVar(&administrator, "administrator", false, "it may do everything")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// userRow is what "user list --json" prints.
type userRow struct {
	Name          string `json:"name"`
	Administrator bool   `json:"administrator"`
	Enabled       bool   `json:"enabled"`
}

func newUserListCommand() *cobra.Command {
	var flags toolFlags
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List users",
		Example: "  raftmq user list --json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			body, err := flags.manage(cmd, "list users", remoting.RequestAuthListUser, nil)
			if err != nil {
				return err
			}
			var users []remoting.UserInfo
			if err := json.Unmarshal(body, &users); err != nil {
				return fmt.Errorf("list users: %w", err)
			}
			rows := make([]userRow, len(users))
			for i, u := range users {
				rows[i] = userRow{u.Username, u.UserType == command.UserSuper, u.UserStatus == command.UserEnabled}
			}
			if asJSON {
				return writeJSON(cmd.OutOrStdout(), rows)
			}
			w := tabwriter.NewWriter(cmd.OutOrStdout(), 0, 0, 2, ' ', 0)
			fmt.Fprintln(w, "USER\tADMINISTRATOR\tENABLED")
			for _, r := range rows {
				fmt.Fprintf(w, "%s\t%s\t%s\n", r.Name, yesNo(r.Administrator), yesNo(r.Enabled))
			}
			return w.Flush()
		},
	}
	flags.register(cmd, 10*time.Second, "how long to try")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func newUserSetCommand() *cobra.Command {
	var flags toolFlags
	var secret secretFlags
	var administrator, enabled, newSecret, asJSON bool
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a user",
		Long: `Changes what is given by flags and keeps the rest. A new secret key counts at once: clients with
the old one are refused.`,
		Example: `  raftmq user set orders-app --enabled=false
  (umask 077; raftmq user set orders-app --new-secret > orders-app.yml)`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := secret.read(cmd)
			if err != nil {
				return err
			}
			if newSecret {
				if key != "" {
					return errors.New("--new-secret makes a secret key and --secret-file gives one: use one of them")
				}
				key = rand.Text()
			}
			u := remoting.UserInfo{Username: args[0], Password: key}
			if cmd.Flags().Changed("administrator") {
				u.UserType = choose(administrator, command.UserSuper, command.UserNormal)
			}
			if cmd.Flags().Changed("enabled") {
				u.UserStatus = choose(enabled, command.UserEnabled, command.UserDisabled)
			}
			if u == (remoting.UserInfo{Username: args[0]}) {
				return errors.New("nothing to change: give --enabled, --administrator, --new-secret or --secret-file")
			}
			if _, err := flags.manage(cmd, "change user "+args[0], remoting.RequestAuthUpdateUser, u); err != nil {
				return err
			}
			if newSecret {
				return credentials{args[0], key}.write(cmd.OutOrStdout(), asJSON)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "user %s was changed\n", args[0])
			return err
		},
	}
	flags.register(cmd, 10*time.Second, "how long to try")
	secret.register(cmd, "default: unchanged")
	fs := cmd.Flags()
	fs.BoolVar(&newSecret, "new-secret", false, "make a new secret key and print it")
	fs.BoolVar(&administrator, "administrator", false, "it may do everything")
	fs.BoolVar(&enabled, "enabled", true, "its requests are served")
	fs.BoolVar(&asJSON, "json", false, "print a new secret key as JSON")
	return cmd
}

func choose(yes bool, ifYes, ifNo string) string {
	if yes {
		return ifYes
	}
	return ifNo
}

func newUserDeleteCommand() *cobra.Command {
	var flags toolFlags
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a user and its permissions",
		Example: "  raftmq user delete orders-app",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := flags.manage(cmd, "delete user "+args[0], remoting.RequestAuthDeleteUser, nil,
				"username", args[0]); err != nil {
				return err
			}
			result.Set(cmd.OutOrStdout(), result.Fields{"deleted": args[0]})
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "there is no user %s now\n", args[0])
			return err
		},
	}
	flags.register(cmd, 10*time.Second, "how long to try")
	return result.Flag(cmd)
}
