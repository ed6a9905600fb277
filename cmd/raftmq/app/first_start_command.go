package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/importer"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/membership"
	"raftmq/transport/keys"
	"raftmq/transport/survey"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/cobra"
)

// newClusterFirstStartCommand returns "cluster restore" with the conditions under which an orchestrator can run it
// before every start of every node.
func newClusterFirstStartCommand() *cobra.Command {
	loader := newLoader()
	cmd := restoreCommand(loader)
	cmd.Use = "first-start SOURCE [-- FLAGS OF IMPORT]"
	cmd.Short = "Restore or import before a node starts, if its cluster has no data yet"
	cmd.Long = `Does what "raftmq cluster restore" does, but only for a cluster that has no data. So it can run before
every start of every node, with the server's flags, as the Helm chart's init container does.

Node ids must end in -0, -1 and so on, and --cluster-size-file must give their number. Only node 0
restores; the others then receive the data from it. It first waits until each of them responds that
it has no data, at --client-advertise with that node's id in place of its own. If any node has data,
the command changes nothing and succeeds, so a lost volume never brings an old backup back.

With --import, SOURCE is the store of a stopped RocketMQ broker. It is imported into a folder beside
--data-dir, which is deleted after the restore. Flags after -- are those of "raftmq cluster import".`
	cmd.Example = `  raftmq cluster first-start /backup/raftmq --config /etc/raftmq.yaml --replace
  raftmq cluster first-start /root/store --config /etc/raftmq.yaml --import -- --broker-conf broker.conf`
	imports := cmd.Flags().Bool("import", false, "SOURCE is the store of a RocketMQ broker, not a backup")
	// With these the command would succeed without making a folder that the other nodes can join.
	unfit := []string{"list", "check", "members"}
	for _, name := range unfit {
		cmd.Flags().Lookup(name).Hidden = true
	}
	cmd.Args = loader.ArgsBeside(func(cmd *cobra.Command, args []string) error {
		if i := slices.IndexFunc(unfit, cmd.Flags().Changed); i >= 0 {
			return fmt.Errorf("--%s is only for raftmq cluster restore", unfit[i])
		}
		if *imports && cmd.ArgsLenAtDash() == 1 {
			return nil
		}
		return cobra.ExactArgs(1)(cmd, args)
	})
	restore := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var cfg config.Node
		if err := loader.Load(&cfg); err != nil {
			return err
		}
		reason, err := reasonNotToRestore(cmd, loader, &cfg)
		imported := cfg.DataDir + ".import"
		switch {
		case err != nil:
			return err
		case reason != "":
			result.Set(cmd.OutOrStdout(), result.Fields{"skipped": reason})
			fmt.Fprintln(cmd.OutOrStdout(), "nothing is restored:", reason)
		case *imports:
			if err = importStore(cmd, args[0], imported, args[1:]); err == nil {
				err = restore(cmd, []string{imported})
			}
		default:
			err = restore(cmd, args)
		}
		if err != nil || !*imports {
			return err
		}
		return os.RemoveAll(imported)
	}
	return result.Flag(cmd)
}

// importStore runs "cluster import" with its flags.
func importStore(parent *cobra.Command, store, dir string, flags []string) error {
	cmd := importer.NewCommand(readBuildInfo().String(), table.Check)
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetArgs(append([]string{store, dir}, flags...))
	cmd.SetOut(parent.ErrOrStderr())
	cmd.SetErr(parent.ErrOrStderr())
	return cmd.ExecuteContext(parent.Context())
}

// reasonNotToRestore returns "" if this node is the first of a cluster in which no node has data.
func reasonNotToRestore(cmd *cobra.Command, loader *setting.Loader[config.Node], cfg *config.Node) (string, error) {
	if cfg.ClusterSizeFile == "" {
		return "", loader.Refuse("cluster-size-file", cfg, "is required, to know which nodes must be without data")
	}
	set, ordinal, _ := membership.Ordinal(cfg.NodeID)
	switch {
	case ordinal != 0:
		return "only " + set + "-0 restores", nil
	case cfg.Dir().BelongsToNode():
		return cfg.DataDir + " is a node's folder already", nil
	}
	size, err := membership.SizeFile(cfg.ClusterSizeFile).Read()
	secrets, refused := readSecurity(loader, cfg)
	if err = errors.Join(err, refused); err != nil {
		return "", err
	}
	var others []string
	for i := 1; i < size; i++ {
		address := strings.Replace(cfg.ClientAdvertise, cfg.NodeID, fmt.Sprintf("%s-%d", set, i), 1)
		if address == cfg.ClientAdvertise {
			return "", loader.Refuse("client-advertise", cfg, "must contain the node's id, to find the other nodes")
		}
		others = append(others, address)
	}
	ctx, cancel := cli.UntilSignal(cmd)
	defer cancel()
	if secrets != nil {
		ctx = keys.NewKeyring(secrets, cfg.SecurityModes(), cfg.TLSClientAuth, hclog.NewNullLogger()).With(ctx)
	}
	holder, err := awaitAnswers(ctx, cmd.ErrOrStderr(), len(others), func() []survey.Node {
		return survey.Ask(ctx, others, cli.AskTime, false)
	})
	if holder != "" {
		return holder + " has the cluster's data", nil
	}
	return "", err
}

// awaitAnswers asks until one node has data, and returns its id, or until a number of nodes say that they have none.
func awaitAnswers(ctx context.Context, out io.Writer, count int, ask func() []survey.Node) (string, error) {
	for printed := ""; ; {
		empty, silent := 0, ""
		for _, n := range ask() {
			switch s := n.Status; {
			case s == nil:
				silent = max(silent, n.Address+": "+n.Error)
			case s.BrokerGroupID != "" || s.LastRaftIndex > 0 || s.SnapshotIndex > 0:
				return s.NodeID, nil
			default:
				empty++
			}
		}
		if empty == count {
			return "", nil
		}
		waiting := fmt.Sprintf("%d of the %d other nodes have answered that they have no data", empty, count)
		if waiting != printed {
			printed = waiting
			fmt.Fprintln(out, strings.TrimSuffix("waiting: "+waiting+"; "+silent, "; "))
		}
		select {
		case <-ctx.Done():
			return "", errors.New("nothing is restored: only " + waiting)
		case <-time.After(time.Second):
		}
	}
}
