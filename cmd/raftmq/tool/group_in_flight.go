package tool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/suggest"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

func inFlightCommands() []*cobra.Command {
	return []*cobra.Command{newGroupInFlightCommand(), newGroupReleaseCommand(), newGroupDeadLetterCommand()}
}

func newGroupInFlightCommand() *cobra.Command {
	client, from, most := "", "", 20
	cmd := cli.Reads(&cobra.Command{
		Use:   "in-flight GROUP",
		Short: "List the in-flight messages of a consumer group",
		Long: `Lists the in-flight messages of a consumer group that pops or consumes over gRPC, the oldest first.
CLIENT has the message until DEADLINE, or has failed it. BEHIND counts the later messages of its
message group, which wait for it. For an orderly consumer that pulls, the list has the first
uncommitted message of each queue. If the listener takes batches or hangs, a later message can be the
cause.`,
		Example: "  raftmq group in-flight billing --max 5",
		Args:    groupArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (adminclient.InFlightPage, error) {
		if most < 1 || most > api.MaxInFlightPage {
			return adminclient.InFlightPage{}, setting.FlagError("max", most,
				fmt.Sprint("allowed: 1 to ", api.MaxInFlightPage))
		}
		return a.InFlight().List(ctx, args[0], client, from, most)
	}, func(out io.Writer, list adminclient.InFlightPage) error { return writeInFlight(out, list, client) })
	cmd.Flags().StringVar(&client, "client", "", "list only the messages that the client with this `id` has")
	cmd.Flags().StringVar(&from, "from", "", "continue a list at this `page`")
	cmd.Flags().IntVar(&most, "max", most, "maximum `number` of messages to list")
	setting.NotFromEnv(cmd.Flags(), "client", "from")
	return completing(cmd, cli.GroupNames)
}

const pulledNote = `
Of a queue that is pulled in order, the cluster knows only the first uncommitted message.
If the listener takes batches or hangs, that message may be healthy, and a later message may be the cause.
Check the consumer's log before you make the message a dead letter.
`

func writeInFlight(out io.Writer, list adminclient.InFlightPage, client string) error {
	w := result.Table(out)
	if len(list.Messages) > 0 {
		fmt.Fprintln(w, "ID\tTOPIC\tKEYS\tMESSAGE GROUP\tSTATE\tCLIENT\tATTEMPT\tDEADLINE\tBEHIND")
	} else if list.Next == "" {
		fmt.Fprintf(w, "no message is popped, or blocks a queue that is pulled in order\n"+
			"%s counts what other consumers have pulled, and the retries\n",
			suggest.Command("group describe", list.Group))
	}
	shown := func(text string) string { return cmp.Or(result.Printable(text, false), "-") }
	for _, m := range list.Messages {
		attempt, deadline, behind := "-", "-", strconv.FormatInt(m.Behind, 10)
		if m.Attempt > 0 {
			attempt = strconv.Itoa(int(m.Attempt))
		}
		if m.DeadlineMillis > 0 {
			deadline = timeText(time.UnixMilli(m.DeadlineMillis))
		}
		if m.MoreBehind {
			behind += "+"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.ID, m.Topic, shown(m.Keys), shown(m.MessageGroup),
			m.State, shown(m.Client), attempt, deadline, behind)
	}
	if slices.ContainsFunc(list.Messages, func(m api.InFlightMessage) bool { return m.Pulled }) {
		fmt.Fprint(w, pulledNote)
	}
	if err := w.Flush(); err != nil || list.Next == "" {
		return err
	}
	flags := []string{"--from", suggest.Word(list.Next)}
	if client != "" {
		flags = append(flags, "--client", suggest.Word(client))
	}
	return result.Wrote(fmt.Fprintln(out, "more:", suggest.Command("group in-flight", list.Group, flags...)))
}

func newGroupReleaseCommand() *cobra.Command {
	var req api.InterventionRequest
	cmd := cli.Asks(&cobra.Command{
		Use:   "release GROUP",
		Short: "Take messages from their consumer, so that they are redelivered now",
		Long: `Ends the invisible time of a popped message, or of all that a client has. They are redelivered, to
any consumer, and use no attempt. Later messages of the same message group are released too, if they
were delivered together. The consumer is not stopped, but its acknowledgement no longer counts.`,
		Example: `  raftmq group release billing --id 7F00000100002A9F00000000000004D2
  raftmq group release billing --client worker-3@4711@0@h2k9`,
		Args: groupArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (api.Intervened, error) {
		req.Group = args[0]
		if (req.ID == "") == (req.Client == "") {
			return api.Intervened{}, errors.New("say what to release: either --id or --client")
		}
		return a.InFlight().Release(ctx, req)
	}, func(out io.Writer, done api.Intervened) error {
		return result.Wrote(fmt.Fprintln(out, result.Counted(done.Released, "message"), "released"))
	})
	cmd.Flags().StringVar(&req.ID, "id", "", idUsage)
	cmd.Flags().StringVar(&req.Client, "client", "", "release all messages that the client with this `id` has")
	setting.NotFromEnv(cmd.Flags(), "id", "client")
	return completing(cmd, cli.GroupNames)
}

const idUsage = "the message's `id`, as a client or \"raftmq group in-flight\" shows it"

func newGroupDeadLetterCommand() *cobra.Command {
	var req api.InterventionRequest
	cmd := cli.Asks(&cobra.Command{
		Use:   "dead-letter GROUP",
		Short: "Move an in-flight message to the dead letter queue",
		Long: `Moves one in-flight message to the consumer group's dead letters. Its message group continues, or
the queue if it is pulled in order. Later messages of its message group that a consumer has are
released. "raftmq dlq resend" delivers the message again, out of order.`,
		Example: "  raftmq group dead-letter billing --id 7F00000100002A9F00000000000004D2",
		Args:    groupArgument,
	}, func(ctx context.Context, a *adminclient.Client, args []string) (api.Intervened, error) {
		req.Group = args[0]
		if req.ID == "" {
			return api.Intervened{}, setting.Required("id", "an id that raftmq group in-flight shows")
		}
		return a.InFlight().DeadLetter(ctx, req)
	}, func(out io.Writer, done api.Intervened) error {
		if done.Released > 0 {
			fmt.Fprintln(out, result.Counted(done.Released, "message"), "behind it released")
		}
		show := suggest.Command("dlq show", req.Group)
		return result.Wrote(fmt.Fprintln(out, "the message is a dead letter; see", show))
	})
	cmd.Flags().StringVar(&req.ID, "id", "", idUsage)
	setting.NotFromEnv(cmd.Flags(), "id")
	return completing(cmd, cli.GroupNames)
}

// writeInterventions adds to a trace what operators have done with its message.
func writeInterventions(out io.Writer, groups []adminclient.TraceGroup) {
	for _, g := range groups {
		for _, was := range g.Interventions {
			did := "released it in group " + g.Group
			if was.Action == api.ActionDeadLetter {
				did = "made it a dead letter of group " + g.Group
			}
			if was.Client != "" {
				did += ", while " + result.Printable(was.Client, false) + " had it"
			}
			fmt.Fprintf(out, "at %s an operator %s\n", timeText(time.UnixMilli(was.Millis)), did)
		}
	}
}
