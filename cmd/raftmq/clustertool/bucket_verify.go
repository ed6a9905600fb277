package clustertool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

const (
	// A step of a verification is tried verifyTries times, so that a leader change does not end a run of hours.
	verifyTries = 5
	// verifyProgressEvery is how often the progress is printed without a terminal.
	verifyProgressEvery = 5 * time.Second
)

// bucketVerification is one run of "bucket verify".
type bucketVerification struct {
	cmd         *cobra.Command
	group       scope
	acceptLoss  bool
	lostObjects int
}

// tierReport is the result for one broker group.
type tierReport struct {
	Segments int              `json:"segments"`
	Objects  int              `json:"objects"`
	Bytes    int64            `json:"bytes"`
	Faults   []api.TierFault  `json:"faults"`
	GivenUp  map[string]int64 `json:"givenUp,omitempty"`
	OK       bool             `json:"ok"`
}

// NewBucketVerifyCommand returns "verify", a subcommand of "bucket".
func NewBucketVerifyCommand() *cobra.Command {
	v := new(bucketVerification)
	v.cmd, _ = cli.NodeCommand(&cobra.Command{
		Use:   "verify",
		Short: "Read the tiered messages, and name missing or damaged objects",
		Long: `Makes the leader of each broker group read all objects of tiered storage that consumers can still
need, and compare their checksums. The command fails if an object is missing, damaged or archived.
Consumers wait at such an object until it is back.

--accept-loss gives up the messages of lost objects for good, so that consumers continue behind
them. On a terminal, the command asks first. A bucket that is still being copied lacks objects too.
So nothing is given up unless the backup works, all voters have the same bucket, and exactly
--lost-objects objects are lost.`,
		Example: `  raftmq bucket verify
  raftmq bucket verify --accept-loss --lost-objects 3`,
		Args: cobra.NoArgs,
	}, cli.NeedLeader, 0, v.run)
	flags := v.cmd.Flags()
	flags.BoolVar(&v.acceptLoss, "accept-loss", false, "give up the messages of missing and damaged objects")
	flags.IntVar(&v.lostObjects, "lost-objects", 1, "the `number` of objects that --accept-loss is meant for")
	setting.NotFromEnv(flags, "accept-loss")
	v.group.register(v.cmd, onlyOneGroup)
	return cli.Confirming(v.cmd)
}

func (v *bucketVerification) run(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
	if v.lostObjects < 1 {
		return setting.FlagError("lost-objects", fmt.Sprint(v.lostObjects), "must be at least 1")
	}
	nodes, err := v.group.ask(ctx, addrs)
	if err != nil {
		return err
	}
	if v.acceptLoss && len(survey.Split(nodes)) > 1 {
		return errors.New("--accept-loss concerns one broker group: name it with --broker-group")
	}
	return eachGroup(out, nodes, func(out io.Writer, g survey.BrokerGroup) error {
		if survey.Leader(g.Nodes) == nil {
			return cli.NoLeader(g.Nodes)
		}
		report, err := v.read(ctx, out, g)
		if err != nil {
			return fmt.Errorf("the tiered messages could not be verified: %w", err)
		}
		fmt.Fprintf(out, "checked %s with %s in %s\n", result.Counted(report.Objects, "object"),
			api.FormatBytes(report.Bytes), result.Counted(report.Segments, "tiered segment"))
		err = v.conclude(ctx, out, g, &report)
		report.OK = err == nil
		result.Set(out, report)
		return err
	})
}

// read prints each fault as soon as it is found.
func (v *bucketVerification) read(ctx context.Context, out io.Writer, g survey.BrokerGroup) (tierReport, error) {
	bar := result.NewBar(v.cmd.ErrOrStderr(), "verifying", func(n int64) string { return result.Counted(n, "segment") })
	defer bar.Erase()
	report, printed := tierReport{Faults: []api.TierFault{}}, time.Now()
	for cursor := (api.TierCursor{}); ; {
		step, err := verifyStep(ctx, g.Addresses(), cursor)
		if err != nil {
			return report, err
		}
		cursor, report.Segments = step.Next, step.Segments
		report.Objects += step.Objects
		report.Bytes += step.Bytes
		report.Faults = append(report.Faults, step.Faults...)
		for _, fault := range step.Faults {
			fmt.Fprintln(bar.Above(out), fault.Object, fault.Problem)
		}
		if step.SegmentsLeft == 0 {
			return report, nil
		}
		done := step.Segments - step.SegmentsLeft
		bar.Set(int64(done), int64(step.Segments))
		if bar == nil && time.Since(printed) >= verifyProgressEvery {
			printed = time.Now()
			fmt.Fprintf(out, "checked %d of %d segments, %s\n", done, step.Segments, api.FormatBytes(report.Bytes))
		}
	}
}

func verifyStep(ctx context.Context, addrs []string, cursor api.TierCursor) (step api.TierVerified, err error) {
	for try := 1; ; try++ {
		err = client.Operate(ctx, addrs, api.VerifyTier, cursor, &step)
		if err == nil || try == verifyTries || errors.Is(err, client.ErrUnknownRequest) {
			return step, err
		}
		select {
		case <-ctx.Done():
			return step, err
		case <-time.After(time.Second):
		}
	}
}

// conclude returns an error if any fault remains.
func (v *bucketVerification) conclude(ctx context.Context, out io.Writer, g survey.BrokerGroup, r *tierReport) error {
	if len(r.Faults) == 0 {
		return result.Wrote(fmt.Fprintln(out, "all tiered messages can be read"))
	}
	var lost []string
	for _, fault := range r.Faults {
		if fault.Lost {
			lost = append(lost, fault.Object)
		}
	}
	var lostErr, otherErr error
	if len(lost) > 0 {
		r.GivenUp, lostErr = v.giveUp(ctx, out, g, lost)
	}
	if others := len(r.Faults) - len(lost); others > 0 {
		otherErr = fmt.Errorf("the messages of %s still exist, and cannot be given up: put readable copies back",
			result.Counted(others, "faulty object"))
	}
	return errors.Join(lostErr, otherErr)
}

// giveUp gives up lost objects if the operator has asked for exactly that.
func (v *bucketVerification) giveUp(
	ctx context.Context, out io.Writer, g survey.BrokerGroup, lost []string,
) (map[string]int64, error) {
	if !v.acceptLoss || v.lostObjects != len(lost) {
		return nil, fmt.Errorf("found %s, and gave nothing up. Mount the volume, finish copying the bucket, or put "+
			"copies back. If no copy exists, repeat the command with --accept-loss --lost-objects %d",
			result.Counted(len(lost), "lost object"), len(lost))
	}
	if differences := survey.BucketDifferences(g.Nodes, survey.Leader(g.Nodes)); differences != "" {
		return nil, errors.New(differences + "nothing was given up, because another bucket may have the objects")
	}
	var planned, accepted api.TierLossAccepted
	if cli.WillAsk(v.cmd) {
		dryRun := api.TierLoss{DryRun: true, Objects: lost}
		if err := client.Operate(ctx, g.Addresses(), api.AcceptTierLoss, dryRun, &planned); err != nil {
			return nil, err
		}
		question := cli.Question{Loss: lossLines("Topic %s would lose %s.", planned), Action: "Give up these messages"}
		if err := question.PutUntil(ctx, v.cmd, "for good"); err != nil {
			return nil, err
		}
	}
	err := client.Operate(ctx, g.Addresses(), api.AcceptTierLoss, api.TierLoss{Objects: lost}, &accepted)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(out, "gave up", result.Counted(len(lost), "lost object"))
	for _, line := range lossLines("topic %s has lost %s", accepted) {
		fmt.Fprintln(out, line)
	}
	return accepted.Messages, nil
}

func lossLines(format string, loss api.TierLossAccepted) (lines []string) {
	for _, topic := range slices.Sorted(maps.Keys(loss.Messages)) {
		lines = append(lines, fmt.Sprintf(format, topic, result.Counted(loss.Messages[topic], "message")))
	}
	return lines
}
