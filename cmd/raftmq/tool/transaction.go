package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

func newTransactionCommand() *cobra.Command {
	return cli.Parent(&cobra.Command{
		Use:   "transaction",
		Short: "List and end transactions that their producers have not ended",
		Long: `A transaction is open until its producer commits it or rolls it back. After the last check without a
decision it is given up. In both states its message is not delivered.`,
	}, newTransactionListCommand(),
		changingTransaction(api.TransactionCommit, &cobra.Command{
			Short: "Deliver the message of a transaction",
			Long: `Commits a transaction that is open or given up. Its message is delivered once, and a later rollback
by its producer gets an error.`,
		}),
		changingTransaction(api.TransactionRollBack, &cobra.Command{
			Short: "Drop the message of a transaction",
			Long: `Rolls back a transaction that is open or given up. Its message is never delivered, and a later commit
by its producer gets an error. On a terminal, the command asks first.`,
		}),
		changingTransaction(api.TransactionCheck, &cobra.Command{
			Short: "Ask the producers about a transaction now",
			Long: `Asks a producer how a transaction has ended, and does not wait for the response. A transaction that
was given up is open again under a new id, and gets all its checks once more.`,
		}))
}

// transactionStates are the values of --state.
var transactionStates = map[string]string{"": "", "open": api.TransactionOpen, "given-up": api.TransactionGivenUp}

func newTransactionListCommand() *cobra.Command {
	var search adminclient.TransactionSearch
	state, most := "", 20
	cmd := cli.Reads(&cobra.Command{
		Use:   "list",
		Short: "List the transactions that are open or given up",
		Long: `Lists the transactions that are given up and then the open ones, each the oldest first. CHECKS counts
how often a producer was asked. "raftmq message get ID" shows the message.`,
		Example: "  raftmq transaction list --state given-up --topic orders",
		Args:    cobra.NoArgs,
	}, func(ctx context.Context, a *adminclient.Client, _ []string) (all adminclient.Transactions, _ error) {
		var known bool
		if search.State, known = transactionStates[state]; !known {
			return all, setting.FlagError("state", state, "allowed: open or given-up")
		} else if most < 1 {
			return all, setting.FlagError("max", most, "allowed: 1 and more")
		}
		all.Items = []api.Transaction{}
		for s := search; ; s.After = all.Next {
			s.Limit = min(most-len(all.Items), api.MaxTransactions)
			page, err := a.Transactions().List(ctx, s)
			all.Items = append(all.Items, page.Items...)
			all.Next, all.Totals = page.Next, page.Totals
			if err != nil || all.Next == "" || len(all.Items) == most {
				return all, err
			}
		}
	}, writeTransactions)
	fs := cmd.Flags()
	fs.StringVar(&search.Topic, "topic", "", "list only the transactions of this `topic`")
	fs.StringVar(&state, "state", "", "list only the transactions in this `state`: open or given-up")
	fs.IntVar(&most, "max", most, "maximum `number` of transactions to list")
	fs.StringVar(&search.After, "after", "", "continue at this `place`, which an earlier list has printed")
	setting.NotFromEnv(fs, "state")
	return completing(cmd, nil)
}

func writeTransactions(out io.Writer, list adminclient.Transactions) error {
	w := result.Table(out)
	if len(list.Items) > 0 {
		fmt.Fprintln(w, "ID\tSTATE\tTOPIC\tPRODUCER GROUP\tPRODUCER\tAGE\tCHECKS\tKEYS")
	}
	for _, t := range list.Items {
		if t.State == api.TransactionGivenUp {
			t.State = "given-up"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%d\t%s\n", t.ID, t.State, result.Printable(t.Topic, false),
			result.Printable(t.ProducerGroup, false), t.Producer, cmp.Or(durationText(t.AgeMillis), "0s"), t.Checks,
			result.Printable(t.Keys, false))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	text := fmt.Sprintf("%d listed", len(list.Items))
	if n := list.Totals; n != nil {
		text += fmt.Sprintf("; %d given up and %d open in all topics", n.GivenUp, n.Open)
	}
	if list.Next != "" {
		text += "; continue with --after " + suggest.Word(list.Next)
	}
	return result.Wrote(fmt.Fprintln(out, text))
}

// changingTransaction completes the command of an action.
func changingTransaction(action string, cmd *cobra.Command) *cobra.Command {
	var flags cli.Flags
	var asJSON bool
	change := api.TransactionChange{Action: action}
	cmd.Use = action + " ID"
	cmd.Args = cobra.ExactArgs(1)
	cli.NeedsTopic(cmd)
	cmd.Example = "  raftmq transaction " + action + " --topic orders C000020200002694000000000001F3A0"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := checkTopic(change.Topic); err != nil {
			return err
		}
		if change.ID = args[0]; action == api.TransactionRollBack {
			if err := flags.Put(cmd, cli.Question{
				Loss:   []string{"The message would never be delivered, even if its producer commits."},
				Action: "Roll back transaction " + change.ID,
			}); err != nil {
				return err
			}
		}
		return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
			done, err := a.Transactions().Change(ctx, change)
			if err != nil {
				if errors.Is(err, adminclient.ErrNoTransaction) {
					return fmt.Errorf("%w; raftmq transaction list shows the transactions", err)
				}
				return err
			} else if asJSON {
				return result.WriteJSON(cmd.OutOrStdout(), done)
			}
			return result.Wrote(fmt.Fprintln(cmd.OutOrStdout(), "transaction", done.ID, changeText(action, done)))
		})
	}
	flags.Register(cmd, cli.AdminTime, "how long to keep trying")
	cmd.Flags().StringVar(&change.Topic, "topic", "", "`topic` that the message is for")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	if action == api.TransactionRollBack {
		cli.Confirming(cmd)
	}
	return completing(cmd, nil)
}

func changeText(action string, done api.TransactionChanged) string {
	switch {
	case action == api.TransactionCommit:
		return "is committed"
	case action == api.TransactionRollBack:
		return "is rolled back"
	case done.Asked:
		return "is open, and a producer was asked"
	}
	return "is open; no producer is connected, so one is asked later"
}
