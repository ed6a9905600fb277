// Package applytool has the commands that write a cluster's topics, groups, quotas and permissions to a file, and that
// make a cluster match such a file.
//
// It keeps no state of its own: each run compares the file with what the leader has then, so a run that was interrupted
// is simply repeated. Package settings has the keys of topics and consumer groups, and kinds.go the other keys.
package applytool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/commitlog/suggest"
	"raftmq/fsm/command"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"

	"github.com/spf13/cobra"
)

// detailed is of how many topics and groups the question says what they would lose.
const detailed = 10

// Commands returns the commands of this package.
func Commands() []*cobra.Command { return []*cobra.Command{newExportCommand(), newApplyCommand()} }

// load reads what the cluster has and the user may see.
func load(ctx context.Context, a *adminclient.Client, withPermissions bool) (*state, error) {
	all, err := a.Catalog(ctx)
	if err != nil {
		return nil, fmt.Errorf("read topics and groups: %w", err)
	}
	s := newState(all)
	if s.placement, err = a.Placement(ctx, ""); err != nil {
		return nil, err
	}
	uses, err := a.Quotas().List(ctx)
	if err != nil {
		return nil, fmt.Errorf("read quotas: %w", err)
	}
	for _, q := range uses {
		s.quotas = append(s.quotas, q.Quota)
	}
	if !withPermissions {
		return s, nil
	}
	users, err := a.Users().List(ctx)
	if err == nil {
		s.permissions, err = a.Users().Permissions(ctx, "")
	}
	if err != nil {
		return s, fmt.Errorf("read permissions: %w", err)
	}
	s.users = map[string]bool{}
	for _, u := range users {
		s.users[u.Name] = true
	}
	return s, nil
}

// hasNoUsers reports whether err comes from a cluster without a security folder.
func hasNoUsers(err error) bool {
	cause, _ := client.CauseOf(err)
	return cause == remoting.CauseNoUsers
}

func newExportCommand() *cobra.Command {
	var flags cli.Flags
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "export",
		Short: "Print topics, consumer groups, quotas and permissions as YAML",
		Long: `Prints the topics, consumer groups, quotas and permissions that the user may see, as YAML. Settings
that have their default are left out, and so are users, secrets, offsets and the broker's own topics.`,
		Example: "  raftmq export >raftmq-topics.yaml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) error {
				s, err := load(ctx, a, true)
				if s != nil && cli.AnsweredWith(err, remoting.ResponseNoPermission) {
					fmt.Fprintln(cmd.ErrOrStderr(), "Permissions are left out: only an administrator may read them.")
				} else if err != nil && !hasNoUsers(err) {
					return err
				}
				if !asJSON {
					return s.write(cmd.OutOrStdout())
				}
				var document any
				if err := s.document().Decode(&document); err != nil {
					return err
				}
				return result.WriteJSON(cmd.OutOrStdout(), document)
			})
		},
	}
	flags.Register(cmd, time.Minute, "how long to keep trying")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON, which apply reads too")
	return cmd
}

// applying is a run of apply.
type applying struct {
	flags         cli.Flags
	dryRun, prune bool
}

func newApplyCommand() *cobra.Command {
	var run applying
	cmd := &cobra.Command{
		Use:   "apply FILE",
		Short: "Make topics, consumer groups, quotas and permissions match a file",
		Long: `Creates and changes what a file describes; "raftmq export" writes such a file, and - reads standard
input. A setting that an entry leaves out gets its default. The whole file is checked before anything
is changed, and a run that was interrupted can be repeated. Users must exist already.

Only --prune deletes: what the file's sections do not list, and queues that hold messages. A section
that the file does not have is left alone. On a terminal, the command asks before it deletes, before
a retention removes messages, and before the keys of a FIFO, LITE or ordered topic move.`,
		Example: `  raftmq apply raftmq-topics.yaml --dry-run
  raftmq apply raftmq-topics.yaml --prune`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return run.run(cmd, args[0]) },
	}
	run.flags.Register(cmd, time.Minute, "how long to keep trying")
	cmd.Flags().BoolVar(&run.dryRun, "dry-run", false, "check the file and show the difference, but change nothing")
	cmd.Flags().BoolVar(&run.prune, "prune", false, "delete what the file's sections do not list")
	return cli.Confirming(result.Flag(cmd))
}

func read(cmd *cobra.Command, path string) (*file, error) {
	var text []byte
	var err error
	if path == "-" {
		path = "standard input"
		text, err = io.ReadAll(cmd.InOrStdin())
	} else {
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, err
	}
	return parse(path, text)
}

func (r *applying) run(cmd *cobra.Command, path string) error {
	var p *plan
	var question cli.Question
	f, err := read(cmd, path)
	if err == nil {
		err = r.flags.Administer(cmd, func(ctx context.Context, a *adminclient.Client) (err error) {
			if p, err = r.prepare(ctx, a, f); err == nil && r.prune && !r.dryRun && cli.WillAsk(cmd) {
				question = p.question(ctx, a)
			}
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing was changed", err)
	}
	out := cmd.OutOrStdout()
	result.Set(out, p)
	var lines strings.Builder
	for _, c := range p.Changes {
		lines.WriteString(result.Printable(c.String(), false) + "\n")
	}
	for _, note := range p.Notes {
		lines.WriteString(note + "\n")
	}
	if len(p.Cautions) > 0 && !r.dryRun && cli.WillAsk(cmd) {
		question.Loss = append(question.Loss, p.Cautions...)
		question.Action = cmp.Or(question.Action, "Apply the file")
	} else {
		for _, caution := range p.Cautions {
			lines.WriteString(caution + "\n")
		}
	}
	if _, err := io.WriteString(out, lines.String()); err != nil {
		return err
	}
	if err := r.flags.Put(cmd, question); err != nil {
		return err
	}
	if !r.dryRun && len(p.Changes) > 0 {
		err := r.flags.Administer(cmd,
			func(ctx context.Context, a *adminclient.Client) error { return p.apply(ctx, a, f) })
		if err != nil {
			return fmt.Errorf("%w\nsome changes may have been made; run the command again to make the others", err)
		}
	}
	p.Applied = !r.dryRun
	return result.Wrote(fmt.Fprintln(out, p.summary()))
}

// prepare returns a plan that the leader would accept.
func (r *applying) prepare(ctx context.Context, a *adminclient.Client, f *file) (*plan, error) {
	s, err := load(ctx, a, len(f.permissions) > 0 || f.permissions != nil && r.prune)
	if err != nil && !hasNoUsers(err) {
		return nil, err
	}
	f.problems = nil
	if err != nil && len(f.permissions) > 0 {
		f.wrong(f.permissions[0].line, "%v", cli.PlainError(err))
		return nil, f.err()
	}
	p := newPlan(f, s, r.prune)
	planned, err := a.PlanCatalog(ctx, p.catalog)
	if err != nil {
		return nil, err
	}
	refusals, err := planned.Check(ctx)
	f.refused(refusals)
	if err == nil && p.changesQuotas() {
		err = changeQuotas(ctx, a, command.QuotasChange{})
	}
	if err != nil || len(f.problems) > 0 {
		return nil, errors.Join(f.err(), err)
	}
	p.Warnings = planned.Warnings(ctx)
	return p, nil
}

func (p *plan) changesQuotas() bool { return len(p.quotas.Set)+len(p.quotas.Delete) > 0 }

// changeQuotas only checks the permission and the feature level if the change is empty.
func changeQuotas(ctx context.Context, a *adminclient.Client, c command.QuotasChange) error {
	if err := a.Quotas().Change(ctx, c); err != nil {
		return fmt.Errorf("change quotas: %w", cli.PlainError(err))
	}
	return nil
}

// apply begins with the quotas, which decide how many queues the topics may get.
func (p *plan) apply(ctx context.Context, a *adminclient.Client, f *file) error {
	if p.changesQuotas() {
		if err := changeQuotas(ctx, a, p.quotas); err != nil {
			return err
		}
	}
	planned, err := a.PlanCatalog(ctx, p.catalog) // The cluster may have changed while a person was asked.
	if err != nil {
		return err
	}
	refusals, err := planned.Apply(ctx)
	f.refused(refusals)
	if err != nil || len(refusals) > 0 {
		return errors.Join(f.err(), err)
	}
	return a.Users().ChangePermissions(ctx, p.permissions.set, p.permissions.remove, p.permissions.keep)
}

func (p *plan) summary() string {
	n := map[string]int{}
	for _, c := range p.Changes {
		n[c.Action]++
	}
	format := "%d created, %d changed, %d deleted, %d unchanged"
	if !p.Applied {
		format = "dry run: %d to create, %d to change, %d to delete, %d unchanged"
	}
	return fmt.Sprintf(format, n[create], n[update], n[remove], p.Unchanged) +
		textIf(p.Unlisted > 0, fmt.Sprintf("; %d not in the file, which --prune would delete", p.Unlisted))
}

// question says what --prune would destroy. It leaves out the figures that cannot be read.
func (p *plan) question(ctx context.Context, a *adminclient.Client) (q cli.Question) {
	var parts []string
	count := func(n int, noun string) {
		if n > 0 {
			parts = append(parts, result.Counted(n, noun))
		}
	}
	count(len(p.catalog.DeleteTopics), topics.noun)
	count(len(p.catalog.DeleteGroups), groups.noun)
	count(len(p.quotas.Delete), quotas.noun)
	count(len(p.permissions.remove), permissions.noun)
	for _, name := range p.catalog.DeleteTopics[:min(detailed, len(p.catalog.DeleteTopics))] {
		if queues, err := a.Ranges(ctx, name); err == nil {
			var messages int64
			for _, r := range queues {
				messages += r.Max - r.Min
			}
			q.Loss = append(q.Loss, fmt.Sprintf("Topic %s holds %s.", name, result.Counted(messages, "message")))
		}
		if timers, err := a.Timers().List(ctx, name, 1); err == nil && len(timers.Messages) > 0 {
			q.Loss = append(q.Loss, "Timer messages wait for it: raftmq timer list --topic "+suggest.Word(name))
		}
	}
	for _, name := range p.catalog.DeleteGroups[:min(detailed, len(p.catalog.DeleteGroups))] {
		if g, err := a.Group(ctx, name); err == nil {
			q.Loss = append(q.Loss, fmt.Sprintf("Group %s is %s behind, and would lose its offsets, retries and %s.",
				name, result.Counted(g.Lag, "message"), result.Counted(g.DeadLetters, "dead letter")))
		}
	}
	if max(len(p.catalog.DeleteTopics), len(p.catalog.DeleteGroups)) > detailed {
		q.Loss = append(q.Loss, "The other topics and groups above would lose what they hold too.")
	}
	careful := p.catalog
	careful.DeleteTopics, careful.DeleteGroups, careful.Groups, careful.Hide = nil, nil, nil, false
	var hidden []api.CatalogRefusal
	planned, err := a.PlanCatalog(ctx, careful)
	if err == nil {
		hidden, err = planned.Check(ctx)
	}
	for _, r := range hidden {
		q.Loss = append(q.Loss, "Topic "+r.Topic+": "+r.Reason+".")
	}
	if len(hidden) > 0 || err != nil {
		parts = append(parts, "the queues that the file leaves out")
	}
	if parts != nil {
		q.Action = "Delete " + strings.Join(parts, ", ")
	}
	return q
}
