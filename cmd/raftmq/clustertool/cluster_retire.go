package clustertool

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

func newClusterRetireCommand() *cobra.Command {
	var flags cli.Flags
	var force, undo bool
	cmd := &cobra.Command{
		Use:   "retire BROKER-GROUP",
		Short: "Take a broker group out of the cluster",
		Long: `Closes a broker group for new topics, and lists what it still holds. Move its topics away with
"raftmq topic set --on" and "raftmq topic delete --on", and repeat the command. Once the broker
group is empty, the command removes it permanently, and its nodes shut down. The home group cannot
be retired.

--force removes a broker group without asking it, as after the loss of all its machines. On a
terminal, the command asks first.`,
		Example: "  raftmq cluster retire b",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := setting.Exclusive(cmd, "force", "undo"); err != nil {
				return err
			}
			return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
				place := bucketOf(ctx, &flags, args[0])
				state, err := retire(ctx, a, args[0], force, undo)
				if err != nil {
					return err
				}
				fields := result.Fields{"brokerGroup": args[0], "state": state}
				text := fmt.Sprintf("broker group %s is %s\n", args[0], state)
				if place != "" && !undo {
					fields["place"] = place
					text += "its backup and its tiered messages stay in " + place +
						"/; delete that prefix when you no longer want to restore from it\n"
				}
				result.Set(cmd.OutOrStdout(), fields)
				return result.Wrote(fmt.Fprint(cmd.OutOrStdout(), text))
			})
		},
	}
	flags.Register(cmd, 30*time.Second, "how long to keep trying")
	cmd.Flags().BoolVar(&force, "force", false, "remove the broker group with all that it holds, even if it is down")
	cmd.Flags().BoolVar(&undo, "undo", false, "reopen a broker group that has not been removed yet")
	result.Flag(cmd)
	return flags.ConfirmFirst(cmd, func(_ context.Context, _ *adminclient.Client, args []string) (cli.Question, error) {
		if !force || undo {
			return cli.Question{}, nil
		}
		return cli.Question{
			Loss:   []string{"The cluster would lose all messages and offsets that this broker group holds."},
			Action: "Retire broker group " + args[0] + " for good",
		}, nil
	})
}

// retire returns the group's new state.
func retire(ctx context.Context, a *adminclient.Client, name string, force, undo bool) (string, error) {
	if undo {
		if err := a.Retirement().SetBrokerGroup(ctx, name, command.BrokerGroupOpen); err != nil {
			return "", err
		}
		return "open", a.Retirement().Reopen(ctx, name)
	}
	p, err := a.Placement(ctx, "")
	if err != nil {
		return "", err
	}
	if p.Group(name) != nil && !force { // Otherwise the home group says whether it was retired before.
		if err := a.Retirement().SetBrokerGroup(ctx, name, command.BrokerGroupRetiring); err != nil {
			return "", err
		}
		if held, err := a.Retirement().Vacate(ctx, name); err != nil {
			return "", fmt.Errorf("%w\nbroker group %s takes no new topics, but what it holds is not known", err, name)
		} else if len(held) > 0 {
			return "", errors.New("broker group " + name + " takes no new topics, and still holds\n  " +
				strings.Join(held, "\n  ") + "\nrepeat the command when that is gone")
		}
	}
	return string(command.BrokerGroupRetired), a.Retirement().SetBrokerGroup(ctx, name, command.BrokerGroupRetired)
}

// bucketOf returns the place of a further broker group in the bucket, or "". If no node of that broker group responds,
// the place follows from the bucket of the home group.
func bucketOf(ctx context.Context, flags *cli.Flags, name string) (place string) {
	addrs, _ := flags.Addresses() // The command has connected to them.
	for _, n := range survey.AskGroup(ctx, addrs, cli.AskTime, "") {
		switch s := n.Status; {
		case s == nil || s.Backup == nil:
		case s.BrokerGroup == name:
			return strings.TrimSuffix(s.Backup.Place, "/")
		case s.HomeGroup == "" || s.HomeGroup == s.BrokerGroup:
			place = backup.GroupPlace(s.Backup.Place, name)
		}
	}
	return place
}
