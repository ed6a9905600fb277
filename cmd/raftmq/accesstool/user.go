package accesstool

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// The commands for users and permissions send RocketMQ 5's requests to the leader of each broker group. All of them may
// be repeated.

func newUserCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "user",
		Short: "Create, list, change and delete the users of access control",
	}, newUserCreateCommand(), newUserListCommand(), newUserSetCommand(), newUserDeleteCommand())
}

// manage sends a request about users and returns the answer's body.
func manage(
	f *cli.Flags, cmd *cobra.Command, what string, code int32, body any, pairs ...string,
) (out []byte, err error) {
	err = f.Run(cmd, func(ctx context.Context, cluster *client.Cluster) error {
		resp, err := adminclient.New(cluster).Users().Manage(ctx, code, body, pairs...)
		if resp, err = cli.Invoked(what, resp, err); err != nil {
			return err
		}
		out = resp.Body
		if resp.Remark != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "note:", resp.Remark)
		}
		return nil
	})
	return out, err
}

// orNoUser replaces the refusal of a change if the user that it is about does not exist. RocketMQ's protocol has no
// code for that.
func orNoUser(f *cli.Flags, cmd *cobra.Command, name string, err error) error {
	if _, refused := errors.AsType[*client.ResponseError](err); !refused {
		return err
	}
	users, unknown := currentUsers(f, cmd)
	var names []string
	for _, u := range users {
		names = append(names, u.Name)
	}
	if unknown != nil || slices.Contains(names, name) {
		return err
	}
	if near := setting.Nearest(name, names); near != "" {
		return fmt.Errorf("user %s does not exist; did you mean %s?", name, near)
	}
	return fmt.Errorf("user %s does not exist; raftmq user list shows the users", name)
}

func newUserCreateCommand() *cobra.Command {
	var flags cli.Flags
	var secret secretFlags
	var administrator, asJSON bool
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a user",
		Long: `Creates a user, whose name is the access key of clients, and prints both keys in the form of
RocketMQ's tools.yml. A new user may do nothing until "raftmq acl set" permits it.`,
		Example: `  raftmq user create orders-app --output orders-app.yml
  raftmq user create anna --administrator`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, err := secret.read(cmd)
			if err != nil {
				return err
			}
			u := remoting.UserInfo{Username: args[0], Password: cmp.Or(key, rand.Text()), UserType: command.UserNormal}
			if administrator {
				u.UserType = command.UserSuper
			}
			return secret.hand(cmd, u, key == "" || asJSON, asJSON, "created", func() error {
				_, err := manage(&flags, cmd, "create user "+args[0], remoting.RequestAuthCreateUser, u)
				return err
			})
		},
	}
	flags.Register(cmd, 10*time.Second, "how long to keep trying")
	secret.register(cmd, "default: a new one")
	cmd.Flags().BoolVar(&administrator, "administrator", false, "make the user an administrator, who may do everything")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

func listUsers(ctx context.Context, a *adminclient.Client) ([]adminclient.User, error) {
	users, err := a.Users().List(ctx)
	if err != nil {
		return nil, fmt.Errorf("list users: %w", cli.PlainError(err))
	}
	return users, nil
}

// currentUsers returns the home group's list of users, for a command that changes users.
func currentUsers(f *cli.Flags, cmd *cobra.Command) (users []adminclient.User, err error) {
	err = f.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
		users, err = listUsers(ctx, a)
		return err
	})
	return users, err
}

func newUserListCommand() *cobra.Command {
	return cli.Reads(&cobra.Command{
		Use:     "list",
		Short:   "List users",
		Example: "  raftmq user list --json",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) ([]adminclient.User, error) {
		return listUsers(ctx, a)
	}, func(out io.Writer, users []adminclient.User) error {
		w := result.Table(out)
		fmt.Fprintln(w, "USER\tADMINISTRATOR\tENABLED\tOLD SECRET")
		for _, u := range users {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", u.Name, yesNo(u.Administrator), yesNo(u.Enabled), yesNo(u.OldSecret))
		}
		return w.Flush()
	})
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

// userChange is what the flags of "user set" ask for.
type userChange struct {
	secret                                              secretFlags
	administrator, enabled, newSecret, keepOld, dropOld bool
}

func (c *userChange) request(cmd *cobra.Command, name string) (u remoting.UserInfo, err error) {
	u.Username = name
	if u.Password, err = c.secret.read(cmd); err != nil {
		return u, err
	}
	if c.newSecret {
		if u.Password != "" {
			return u, errors.New("--new-secret makes a secret key and --secret-file gives one: use one of them")
		}
		u.Password = rand.Text()
	}
	switch {
	case c.keepOld && c.dropOld:
		return u, errors.New("give either --keep-old-secret or --drop-old-secret")
	case u.Password == "" && (c.keepOld || c.secret.output != ""):
		return u, errors.New("--keep-old-secret and --output need --new-secret or --secret-file")
	case c.keepOld || c.dropOld:
		u.OldSecret = &c.keepOld
	}
	if cmd.Flags().Changed("administrator") {
		u.UserType = choose(c.administrator, command.UserSuper, command.UserNormal)
	}
	if cmd.Flags().Changed("enabled") {
		u.UserStatus = choose(c.enabled, command.UserEnabled, command.UserDisabled)
	}
	if u == (remoting.UserInfo{Username: name}) {
		return u, errors.New("nothing to change: give --enabled, --administrator, --new-secret, --secret-file or " +
			"--drop-old-secret")
	}
	return u, nil
}

func newUserSetCommand() *cobra.Command {
	var flags cli.Flags
	var change userChange
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Change a user",
		Long: `Changes the given settings of a user and keeps the others. A new secret key takes effect at once,
and the connections of clients with the old key are closed. With --keep-old-secret both keys are
valid until --drop-old-secret, so no send fails while clients switch.`,
		Example: `  raftmq user set orders-app --enabled=false
  raftmq user set orders-app --new-secret --keep-old-secret --output orders-app.yml
  raftmq user set orders-app --drop-old-secret`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			u, err := change.request(cmd, args[0])
			if err != nil {
				return err
			}
			if change.keepOld { // a node of an earlier version would ignore the wish
				if leader, err := leaderStatus(&flags, cmd); err != nil {
					return err
				} else if leader.ClusterLevel < int(command.LevelOldSecret) {
					return fmt.Errorf(`--keep-old-secret needs feature level %d: run "raftmq cluster upgrade" when `+
						"all nodes have this version", command.LevelOldSecret)
				}
			}
			return change.secret.hand(cmd, u, change.newSecret, asJSON, "changed", func() error {
				_, err := manage(&flags, cmd, "change user "+args[0], remoting.RequestAuthUpdateUser, u)
				return orNoUser(&flags, cmd, args[0], err)
			})
		},
	}
	flags.Register(cmd, 10*time.Second, "how long to keep trying")
	change.secret.register(cmd, "default: unchanged")
	fs := cmd.Flags()
	fs.BoolVar(&change.newSecret, "new-secret", false, "make a new secret key and print it")
	fs.BoolVar(&change.keepOld, "keep-old-secret", false, "keep the current secret key valid beside the new one")
	fs.BoolVar(&change.dropOld, "drop-old-secret", false, "revoke the secret key that --keep-old-secret kept")
	fs.BoolVar(&change.administrator, "administrator", false, "make the user an administrator, who may do everything")
	fs.BoolVar(&change.enabled, "enabled", true, "serve the user's requests; =false disables the user")
	fs.BoolVar(&asJSON, "json", false, "print a new secret key as JSON")
	return cmd
}

// leaderStatus is the status of the node that carries out changes of users.
func leaderStatus(f *cli.Flags, cmd *cobra.Command) (status api.NodeStatus, err error) {
	body, err := manage(f, cmd, "ask the leader", api.GetStatus.Code, nil)
	if err == nil {
		err = json.Unmarshal(body, &status)
	}
	return status, err
}

func choose(yes bool, ifYes, ifNo string) string {
	if yes {
		return ifYes
	}
	return ifNo
}

func newUserDeleteCommand() *cobra.Command {
	var flags cli.Flags
	cmd := &cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a user and its permissions",
		Example: "  raftmq user delete orders-app",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := flags.Put(cmd, cli.Question{
				Loss:   []string{"The user's secret key and permissions would be deleted, and its clients refused."},
				Action: "Delete user " + args[0],
			}); err != nil {
				return err
			}
			if _, err := manage(&flags, cmd, "delete user "+args[0], remoting.RequestAuthDeleteUser, nil,
				"username", args[0]); err != nil {
				return err
			}
			result.Set(cmd.OutOrStdout(), result.Fields{"deleted": args[0]})
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "there is no user %s now\n", args[0])
			return err
		},
	}
	flags.Register(cmd, 10*time.Second, "how long to keep trying")
	return cli.Confirming(result.Flag(cmd))
}
