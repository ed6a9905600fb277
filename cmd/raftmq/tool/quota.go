package tool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

func newQuotaCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "quota",
		Short: "Limit what topics store, how fast they are sent to, and their queues",
		Long: `A quota is named after a topic, or after a prefix that ends in *. The topics of a prefix share the
quota, and every quota that matches a topic applies.`,
	}, newQuotaListCommand(), newQuotaSetCommand(), newQuotaDeleteCommand())
}

func quotaNames(ctx context.Context, a *adminclient.Client, _ string) (list []string, err error) {
	quotas, err := a.Quotas().List(ctx)
	for _, q := range quotas {
		list = append(list, q.Name)
	}
	return list, err
}

func newQuotaListCommand() *cobra.Command {
	return completing(cli.Reads(&cobra.Command{
		Use:   "list",
		Short: "List quotas and their use",
		Long: `Lists the quotas with what their topics use. The rate covers the last 10 seconds. SLOWED and REFUSED
count requests since the leader's process started.`,
		Example: "  raftmq quota list",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) ([]api.QuotaUse, error) {
		return a.Quotas().List(ctx)
	}, writeQuotas), nil)
}

func writeQuotas(out io.Writer, quotas []api.QuotaUse) error {
	w, note := result.Table(out), ""
	fmt.Fprintln(w, "QUOTA\tSTORED\tSEND RATE\tQUEUES\tSLOWED\tREFUSED\tSTATE")
	for _, q := range quotas {
		l := q.Limits()
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%d\t%s\n", q.Name, l[0], l[1], l[2], q.Slowed, q.Refused, q.StateText())
		if q.Counting {
			note = "The leader is still counting its log, so the stored bytes are not exact yet.\n"
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, q := range quotas {
		if q.MaxLiteTopics > 0 {
			note += fmt.Sprintf("Quota %s has %d of %d lite topics.\n", q.Name, q.LiteTopics, q.MaxLiteTopics)
		}
	}
	return result.Wrote(io.WriteString(out, note))
}

// quotaArgument checks the name, which is the only argument.
func quotaArgument(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cobra.ExactArgs(1)(cmd, args)
	}
	if len(args) > 1 {
		return fmt.Errorf("give one name, not %.80q; put a name with * in quotes", strings.Join(args, " "))
	}
	return command.Quota{Name: args[0], MaxQueues: 1}.Check()
}

// quotaUse adds its use to a quota that was set. It does not wait long for a broker group that is down.
func quotaUse(ctx context.Context, a *adminclient.Client, q command.Quota) (api.QuotaUse, error) {
	if a.Cluster().Several() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, cli.AdminTime/2)
		defer cancel()
	}
	all, err := a.Quotas().List(ctx)
	if i := slices.IndexFunc(all, func(u api.QuotaUse) bool { return u.Name == q.Name }); i >= 0 {
		return all[i], nil
	}
	return api.QuotaUse{Quota: q, Counting: true}, err
}

func newQuotaSetCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set NAME",
		Short: "Create or change a quota",
		Long: `Sets the limits that are given and keeps the others; 0 removes a limit. With access control, the
command needs an administrator.

Stored bytes are what the topics take in the commit log, with their timer messages, half messages,
retries and dead letters, until retention deletes their segment. At that limit producers are refused.
Above the rate they are first slowed down and then refused. Consuming, retries and dead letters go on.`,
		Example: `  raftmq quota set 'logs_*' --max-stored 50GiB --max-send-rate 5MiB --max-queues 256
  raftmq quota set orders --max-send-rate 0`,
		Args: quotaArgument,
	}
	cmd.Flags().String("max-stored", "", "`size` that the topics may take in the commit log")
	cmd.Flags().String("max-send-rate", "", "`size` that may be sent to the topics per second")
	queues := cmd.Flags().Uint32("max-queues", 0, "`number` of queues that the topics may have together")
	liteTopics := cmd.Flags().Uint32("max-lite-topics", 0, "`number` of lite topics that the topics may have together")
	return completing(cli.Asks(cmd,
		func(ctx context.Context, a *adminclient.Client, args []string) (api.QuotaUse, error) {
			limits, found, err := a.Quotas().Get(ctx, args[0])
			q := api.QuotaUse{Quota: limits}
			if err != nil {
				return q, err
			}
			for name, limit := range map[string]*int64{"max-stored": &q.MaxStored, "max-send-rate": &q.MaxSendRate} {
				if f := cmd.Flag(name); f.Changed {
					if *limit, err = quantity.ParseSize(f.Value.String()); err != nil {
						return q, setting.FlagError(name, f.Value, "allowed: a size such as 500MiB, or 0 for no limit")
					}
				}
			}
			if cmd.Flag("max-queues").Changed {
				q.MaxQueues = int64(*queues)
			}
			if cmd.Flag("max-lite-topics").Changed {
				q.MaxLiteTopics = int64(*liteTopics)
			}
			if q.Quota == (command.Quota{Name: q.Name}) && found {
				return q, errors.New("the quota would have no limit; use raftmq quota delete")
			} else if q.Quota == (command.Quota{Name: q.Name}) {
				return q, errors.New("give --max-stored, --max-send-rate, --max-queues or --max-lite-topics")
			}
			if err := a.Quotas().Change(ctx, command.QuotasChange{Set: []command.Quota{q.Quota}}); err != nil {
				return q, fmt.Errorf("set quota %s: %w", q.Name, err)
			}
			if q, err = quotaUse(ctx, a, q.Quota); err != nil {
				fmt.Fprintf(cmd.ErrOrStderr(), "raftmq: the quota is set, but its use is not known: %v\n", err)
			}
			return q, nil
		}, func(out io.Writer, q api.QuotaUse) error { return writeQuotas(out, []api.QuotaUse{q}) }), cli.TopicNames)
}

func newQuotaDeleteCommand() *cobra.Command {
	return completing(cli.Asks(&cobra.Command{
		Use:     "delete NAME",
		Short:   "Delete a quota",
		Long:    "Deletes a quota. Its topics and their messages stay. With access control, it needs an administrator.",
		Example: "  raftmq quota delete 'logs_*'",
		Args:    quotaArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (result.Fields, error) {
		_, found, err := a.Quotas().Get(ctx, args[0])
		if err == nil { // The leader refuses a user who may not delete quotas, even if the list hides this one.
			err = a.Quotas().Change(ctx, command.QuotasChange{Delete: args})
		}
		if err == nil && !found {
			err = fmt.Errorf("quota %s does not exist; see raftmq quota list", args[0])
		}
		return result.Fields{"deleted": args[0]}, err
	}, func(out io.Writer, f result.Fields) error {
		return result.Wrote(fmt.Fprintf(out, "quota %s deleted\n", f["deleted"]))
	}), quotaNames)
}
