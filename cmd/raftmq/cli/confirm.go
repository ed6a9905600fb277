package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"raftmq/cmd/raftmq/result"
	"raftmq/transport/adminclient"

	"github.com/spf13/cobra"
)

// ErrDeclined ends a command whose question was not answered with yes.
var ErrDeclined = errors.New("nothing was changed")

// Question is what a command asks before it destroys data or skips messages. The zero value asks nothing.
type Question struct {
	// Loss says in whole sentences, one per line, how much is lost.
	Loss []string
	// Action is an imperative without a full stop: "Delete topic orders".
	Action string
}

// Confirming adds --yes to a command that calls Confirm.
func Confirming(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation on a terminal")
	return cmd
}

// WillAsk reports whether a person can answer the command's question, and has not done so with --yes.
func WillAsk(cmd *cobra.Command) bool {
	in := cmd.InOrStdin()
	return cmd.Flag("yes").Value.String() != "true" && result.IsTerminal(in) &&
		result.IsTerminal(cmd.ErrOrStderr()) && inForeground(in)
}

// Confirm returns nil if the command may go on. On a terminal it lets look find out what would be lost, and asks.
// Elsewhere, and with --yes, it does not call look. Call it before Administer, Run or Open, so that the time that a
// person takes does not count against --timeout.
func (f *Flags) Confirm(
	cmd *cobra.Command, look func(ctx context.Context, a *adminclient.Client) (Question, error),
) error {
	if !WillAsk(cmd) {
		return nil
	}
	var q Question
	if err := f.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
		q, err = look(ctx, a)
		return err
	}); err != nil {
		return err
	}
	return f.Put(cmd, q)
}

// ConfirmFirst makes a command that has its RunE confirm before it runs, and adds --yes.
func (f *Flags) ConfirmFirst(
	cmd *cobra.Command, look func(ctx context.Context, a *adminclient.Client, args []string) (Question, error),
) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := f.Confirm(cmd, func(ctx context.Context, a *adminclient.Client) (Question, error) {
			return look(ctx, a, args)
		}); err != nil {
			return err
		}
		return run(cmd, args)
	}
	return Confirming(cmd)
}

// Put is Confirm for a question that is known already.
func (f *Flags) Put(cmd *cobra.Command, q Question) error { return q.put(cmd, f.where()) }

// PutUntil is Put for a command that works on files, and has begun to catch signals: they end ctx. The command must end
// after an error, because its input may still be read.
func (q Question) PutUntil(ctx context.Context, cmd *cobra.Command, where string) error {
	answer := make(chan error, 1)
	go func() { answer <- q.put(cmd, where) }()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ErrDeclined
	}
}

// put asks the question, if a person can answer it. where names the place of the action, as in "at ADDRESS".
func (q Question) put(cmd *cobra.Command, where string) error {
	if q.Action == "" || !WillAsk(cmd) {
		return nil
	}
	out := cmd.ErrOrStderr()
	for _, line := range q.Loss {
		fmt.Fprintln(out, result.Printable(line, true))
	}
	for {
		fmt.Fprint(out, result.Printable(q.Action+" "+where+"? [y/N] ", false))
		answer, err := readLine(cmd.InOrStdin())
		if err != nil {
			fmt.Fprintln(out)
			return ErrDeclined
		}
		switch strings.ToLower(strings.TrimSpace(answer)) {
		case "y", "yes":
			return nil
		case "", "n", "no":
			return ErrDeclined
		}
		fmt.Fprintln(out, "Answer y or n.")
	}
}

// where names the cluster in a question.
func (f *Flags) where() string {
	if f.context != "" {
		return "in context " + f.context + " (" + f.NameServers + ")"
	}
	return "at " + f.NameServers
}

// readLine reads no byte beyond the line: what was typed ahead belongs to the shell.
func readLine(in io.Reader) (string, error) {
	var line []byte
	for b := make([]byte, 1); ; line = append(line, b[0]) {
		if _, err := io.ReadFull(in, b); err != nil || b[0] == '\n' {
			return string(line), err
		}
	}
}
