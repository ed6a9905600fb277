package clustertool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/survey"

	"github.com/spf13/cobra"
)

// verified is one node's row of "cluster verify".
type verified struct {
	node   string
	answer api.ChecksumAnswer
	err    error
}

func newClusterVerifyCommand() *cobra.Command {
	var v verification
	var group scope
	var cmd *cobra.Command
	cmd, _ = cli.NodeCommand(&cobra.Command{
		Use:   "verify",
		Short: "Compare the data of all nodes",
		Long: `Writes a mark into the Raft log and compares the nodes' state at that mark: the checksums of the
replicated tables, of the queues' next offsets and of the commit log. The cluster keeps accepting
writes. The exit status is 1 if nodes differ or a node does not respond.`,
		Example: `  raftmq cluster verify
  raftmq cluster verify --last 1GiB`,
		Args: cobra.NoArgs,
	}, cli.NeedLeader, time.Hour, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		nodes, err := group.ask(ctx, addrs)
		if err != nil {
			return err
		}
		return eachGroup(out, nodes, func(out io.Writer, g survey.BrokerGroup) error {
			return v.run(ctx, out, g, result.NewBar(cmd.ErrOrStderr(), "verifying", api.FormatBytes))
		})
	})
	cmd.Flags().DurationVar(&v.wait, "wait", 30*time.Second, "how long a node may take to reach the mark")
	cmd.Flags().Var(&v.last, "last", "compare only this `size` at the end of the log; 0 compares the whole log")
	cmd.Flags().BoolVar(&v.tablesOnly, "tables-only", false, "do not compare the commit log")
	group.register(cmd, onlyOneGroup)
	return cmd
}

// verification has the flags of "cluster verify".
type verification struct {
	wait       time.Duration
	last       setting.SizeFlag
	tablesOnly bool
}

// run compares the nodes of one broker group. bar may be nil.
func (v *verification) run(ctx context.Context, out io.Writer, g survey.BrokerGroup, bar *result.Bar) error {
	nodes := g.Nodes
	if survey.FirstAnswer(nodes) == nil {
		return cli.NoLeader(nodes)
	}
	var mark api.MarkRequest
	if err := client.Operate(ctx, g.Addresses(), api.Mark, mark, &mark); err != nil {
		return err
	}
	rows := askChecksums(ctx, nodes, api.ChecksumRequest{ID: mark.ID, WaitMillis: v.wait.Milliseconds()})
	if !v.tablesOnly {
		request := api.ChecksumRequest{ID: mark.ID, WaitMillis: v.wait.Milliseconds(), Log: true}
		for _, r := range rows {
			if r.err == nil {
				request.From = max(request.From, r.answer.LogMin)
				if v.last > 0 {
					request.From = max(request.From, r.answer.LogEnd-int64(v.last))
				}
			}
		}
		if bar != nil {
			addLogChecksums(ctx, nodes, rows, request, bar)
		} else {
			rows = askChecksums(ctx, nodes, request)
		}
	}
	return writeVerified(out, rows)
}

// askChecksums asks all nodes at once.
func askChecksums(ctx context.Context, nodes []survey.Node, request api.ChecksumRequest) []verified {
	rows := make([]verified, len(nodes))
	done := make(chan struct{})
	for i, n := range nodes {
		go func() {
			defer func() { done <- struct{}{} }()
			rows[i].node = n.Address
			if n.Status == nil {
				rows[i].err = errors.New(n.Error)
				return
			}
			rows[i].node = n.Status.NodeID
			rows[i].err = client.Operate(ctx, []string{n.Address}, api.GetChecksum, request, &rows[i].answer)
		}()
	}
	for range nodes {
		<-done
	}
	return rows
}

// verifiedAtOnce is how much of its log a node reads between two steps of the progress bar.
const verifiedAtOnce = 16 << 20

// addLogChecksums completes the rows piece by piece, and shows how far the slowest node is.
func addLogChecksums(
	ctx context.Context, nodes []survey.Node, rows []verified, request api.ChecksumRequest, bar *result.Bar,
) {
	defer bar.Erase()
	var asking sync.WaitGroup
	var mu sync.Mutex
	reached := map[int]int64{}
	for i := range rows {
		r := &rows[i]
		if r.err != nil {
			continue
		}
		asking.Go(func() {
			ask := func(piece api.ChecksumRequest, a *api.ChecksumAnswer) error {
				mu.Lock()
				reached[i] = piece.From
				bar.Set(slices.Min(slices.Collect(maps.Values(reached)))-request.From, r.answer.LogEnd-request.From)
				mu.Unlock()
				return client.Operate(ctx, []string{nodes[i].Address}, api.GetChecksum, piece, a)
			}
			r.err = sumInPieces(&r.answer, request, ask)
			mu.Lock()
			defer mu.Unlock()
			delete(reached, i)
		})
	}
	asking.Wait()
}

// sumInPieces gives a node's answer the checksum of its log, as one request for the whole range would.
func sumInPieces(
	whole *api.ChecksumAnswer, request api.ChecksumRequest,
	ask func(api.ChecksumRequest, *api.ChecksumAnswer) error,
) error {
	sum := uint32(0)
	for piece := request; ; piece.From = piece.To {
		var a api.ChecksumAnswer
		piece.To = min(piece.From+verifiedAtOnce, whole.LogEnd)
		if err := ask(piece, &a); err != nil {
			return err
		}
		part, err := strconv.ParseUint(a.Log, 16, 32)
		if err != nil {
			return fmt.Errorf("answer without a checksum: %w", err)
		}
		if a.LogTo == 0 { // an older node has read up to the mark
			piece.To = whole.LogEnd
		}
		if sum = commitlog.CombineSums(sum, uint32(part), piece.To-piece.From); piece.To == whole.LogEnd {
			whole.LogFrom, whole.Log = request.From, fmt.Sprintf("%08x", sum)
			return nil
		}
	}
}

func writeVerified(out io.Writer, rows []verified) error {
	w := result.Table(out)
	fmt.Fprintln(w, "NODE\tAT INDEX\tTABLES\tQUEUES\tLOG RANGE\tLOG")
	kinds := map[string][]string{} // checksums → nodes
	var order []string
	failed := false
	answers, silent := []api.ChecksumAnswer{}, map[string]string{}
	for _, r := range rows {
		if r.err != nil {
			failed, silent[r.node] = true, r.err.Error()
			fmt.Fprintf(w, "%s\t-\t-\t-\t-\t-\n", r.node)
			continue
		}
		a := r.answer
		answers = append(answers, a)
		span := "-"
		if a.Log != "" {
			span = fmt.Sprintf("%d-%d", a.LogFrom, a.LogEnd)
		}
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\t%s\t%s\n", a.NodeID, a.Index, a.Tables, a.Queues, span, cmp.Or(a.Log, "-"))
		key := fmt.Sprintf("%d %s %s %d %s", a.Index, a.Tables, a.Queues, a.LogEnd, a.Log)
		if !slices.Contains(order, key) {
			order = append(order, key)
		}
		kinds[key] = append(kinds[key], a.NodeID)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	for _, r := range rows {
		if r.err != nil {
			fmt.Fprintf(out, "%s: %v\n", r.node, r.err)
		}
	}
	switch {
	case len(order) > 1:
		failed = true
		fmt.Fprintf(out, "THE NODES DIFFER:")
		for _, key := range order {
			fmt.Fprintf(out, " %v", kinds[key])
		}
		fmt.Fprintln(out)
	case len(order) == 1 && !failed:
		fmt.Fprintf(out, "all %d nodes hold the same data\n", len(kinds[order[0]]))
	case len(order) == 1:
		fmt.Fprintf(out, "%v hold the same data; the others could not be asked\n", kinds[order[0]])
	}
	result.Set(out, result.Fields{"differ": len(order) > 1, "nodes": answers, "errors": silent})
	return cli.Reported(nil, failed)
}
