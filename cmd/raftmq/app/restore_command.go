package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/config"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/commitlog/quantity"
	"raftmq/fsm/backup"
	"raftmq/fsm/clusterid"
	"raftmq/fsm/datadir"
	"raftmq/fsm/objects"
	"raftmq/fsm/raftnode"
	"raftmq/transport/adminclient"
	"raftmq/transport/api"

	"github.com/spf13/cobra"
)

// restoreFlags are the flags of cluster restore beside the server's.
type restoreFlags struct {
	at, point, token     string
	extendRetention      string
	members              []string
	list, check, replace bool
	acceptLoss           bool
}

func newClusterRestoreCommand() *cobra.Command { return result.Flag(restoreCommand(newLoader())) }

func restoreCommand(loader *setting.Loader[config.Node]) *cobra.Command {
	var f restoreFlags
	cmd := &cobra.Command{
		Use:   "restore PLACE",
		Short: "Create a node's data folder from a backup",
		Long: `Creates the data folder of a node of a new cluster from a backup in a folder or in s3://NAME/PREFIX:
messages at the same offsets, topics, consumer groups, consumer offsets and all other state. It
takes the newest restore point, or the one that --at or --point selects. If that restore point is
damaged, it names the object and the newest intact restore point.

It only writes files; start the node afterwards with the same flags. The new cluster has its own id,
so its nodes never mix with those of the original cluster. With --replace it takes the original's
place: it continues the original's backups, and nodes of the original that come back stop when they
meet it, and keep their data.

Without --members, the node forms a cluster of one; other nodes join it empty and receive the data
from it. To start all members with the data, use the same restore point on each with the same
--members and --token. The token is any text that no other restore has used. Never use this command
to bring back one node of a running cluster: start that node with an empty folder.

Messages keep their age. If retention would delete unread messages of an old restore point, the
command names their topics first, and on a terminal it asks. --extend-retention keeps these messages.

Tiered messages are not downloaded. The node reads them from its --bucket, so the command checks
that this bucket has their objects.

Each broker group is restored by itself, with its --broker-name and --home-group; with --replace it
returns into the running cluster. --list and --check cover all broker groups, unless those flags
name a further broker group or --point is given.

The command takes the server's flags, environment and configuration file. It uses --data-dir,
--raft-dir, --node-id, --raft-advertise, the file sizes and --bucket-*. When root runs it, the files
are given to the owner of the data folder.`,
		Example: `  raftmq cluster restore /backup/raftmq --check
  raftmq cluster restore /backup/raftmq --data-dir /var/lib/raftmq --node-id n1
  raftmq cluster restore s3://backups/mq --config /etc/raftmq.yaml --list
  raftmq cluster restore s3://backups/mq --config /etc/raftmq.yaml --at "2026-05-07 14:30" --replace
  raftmq cluster restore /backup/raftmq --config /etc/raftmq.yaml --token may-7 \
    --members n1=10.0.0.1:9877,n2=10.0.0.2:9877,n3=10.0.0.3:9877`,
		Args: loader.ArgsBeside(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel := cli.UntilSignal(cmd)
			defer cancel()
			err := f.run(ctx, cmd, loader, args[0])
			if damage := (*backup.Damage)(nil); errors.As(err, &damage) {
				cmd.PrintErrln("the point is not whole; looking for one that is")
			}
			return backup.WithOffer(ctx, err)
		},
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.list, "list", false, "only list the restore points")
	fs.StringVar(&f.at, "at", "", "take the newest restore point up to this `time`, such as 2026-05-07T14:30:00Z")
	fs.StringVar(&f.point, "point", "", "take the restore point with this `name`")
	fs.BoolVar(&f.check, "check", false, "only check that the restore point is complete and undamaged")
	setting.ListVar(fs, &f.members, "members",
		"all first members of the new cluster, `id=host:port,…` of their Raft ports (default: this node alone)")
	fs.StringVar(&f.token, "token", "",
		"`text` that identifies this restore; required with --members, and the same on all members")
	fs.BoolVar(&f.replace, "replace", false,
		"take the place of the original cluster, whose nodes stop when they meet this one; the same on all members")
	fs.StringVar(&f.extendRetention, "extend-retention", "",
		"add this `duration` to file-reserved-time and to the retention of each topic; the same on all members")
	fs.BoolVar(&f.acceptLoss, "accept-loss", false, "continue although --bucket lacks tiered messages")
	loader.Register(cmd)
	return cli.Confirming(cmd)
}

func (f *restoreFlags) run(
	ctx context.Context, cmd *cobra.Command, loader *setting.Loader[config.Node], place string,
) error {
	var cfg config.Node
	if err := setting.FromEnv(cmd.Flags(), cli.EnvPrefix); err != nil {
		return err
	}
	onlyReads := f.check || f.list
	if err := loader.Load(&cfg); err != nil && (!onlyReads || bucketRefused(loader, place)) {
		return err
	}
	if onlyReads && cfg.FurtherTo() == "" && f.point == "" {
		return f.readAll(ctx, cmd, &cfg, place)
	}
	return f.runFor(ctx, cmd, cmd.OutOrStdout(), &cfg, placeOfGroup(ctx, &cfg, place))
}

// placeOfGroup returns where the backup of a node's broker group is. That of an import is not below that of a cluster.
func placeOfGroup(ctx context.Context, cfg *config.Node, place string) string {
	if top, err := cfg.BucketConfig().Open(place); err == nil && cfg.FurtherTo() != "" {
		for _, name := range []string{backup.ClusterFile, backup.ManifestFile} {
			if m, err := backup.ReadManifest(ctx, top, name); err == nil && m.BrokerName == cfg.BrokerName {
				return place
			}
		}
	}
	return backup.PlaceOf(place, cfg.BrokerName, cfg.HomeGroup)
}

// readAll lists or checks the backups of all broker groups (All-Or-Aloud). The result is the home group's, with those
// of the others beside it.
func (f *restoreFlags) readAll(ctx context.Context, cmd *cobra.Command, cfg *config.Node, place string) error {
	top, err := cfg.BucketConfig().Open(place)
	if err != nil {
		return err
	}
	out := cmd.OutOrStdout()
	names, err := backup.FurtherGroups(ctx, top)
	if err != nil || len(names) == 0 {
		return cmp.Or(f.runFor(ctx, cmd, out, cfg, place), err)
	}
	further := result.Fields{}
	all, _ := result.Part(out, func(out io.Writer) { err = f.runFor(ctx, cmd, out, cfg, place) }).(result.Fields)
	for _, name := range names {
		fmt.Fprintf(out, "\n== broker group %s\n", name)
		further[name] = result.Part(out, func(out io.Writer) {
			if failed := f.runFor(ctx, cmd, out, cfg, backup.GroupPlace(place, name)); failed != nil {
				err = errors.Join(err, fmt.Errorf("broker group %s: %w", name, failed))
			}
		})
	}
	fields := result.Fields{"brokerGroups": further}
	maps.Copy(fields, all)
	result.Set(out, fields)
	return err
}

// runFor lists, checks or restores the backup of one broker group.
func (f *restoreFlags) runFor(
	ctx context.Context, cmd *cobra.Command, out io.Writer, cfg *config.Node, place string,
) error {
	from, err := cfg.BucketConfig().Open(place)
	if err != nil {
		return err
	} else if f.list {
		return listPoints(ctx, out, from)
	}
	choice, err := f.choice()
	if err != nil {
		return err
	}
	r := datadir.Restoration{Token: f.token, Replace: f.replace, HomeGroup: cfg.FurtherTo(), RaftDir: cfg.RaftDir}
	if r.Members, err = parseMembers(cfg, f.members, f.token); err != nil && !f.check {
		return err
	}
	extension, err := quantity.ParseDuration(cmp.Or(f.extendRetention, "0s"))
	if err != nil || extension < 0 {
		return setting.FlagError("extend-retention", f.extendRetention, "allowed: a duration such as 12h or 7d")
	}
	r.Backup, err = backup.Open(ctx, from, choice)
	if err != nil {
		return err
	}
	warnings, err := f.checkTier(ctx, cfg, place, r.Backup)
	if err != nil {
		return err
	}
	expiring := warnOfExpiry(cmd.ErrOrStderr(), cfg, r.Backup, extension)
	if f.check {
		return checkBackup(ctx, cmd, out, place, r.Backup, warnings)
	}
	for _, warning := range warnings {
		cmd.PrintErrln("warning:", warning)
	}
	if expiring {
		question := cli.Question{Action: "Restore without keeping them"}
		if err := question.PutUntil(ctx, cmd, "in "+cfg.DataDir); err != nil {
			return err
		}
	}
	var undo []string
	r.Overrides, undo, err = extendRetention(cfg, r.Backup.Saved, extension)
	if err != nil {
		return err
	}
	err = keepOwners(cfg.DataDir, cfg.RaftDir, func() error { return restoreNode(ctx, cmd, cfg, r) })
	if err == nil && len(undo) > 0 {
		fmt.Fprintf(out, "retention is extended; when the consumers have caught up, set it back:\n  %s\n",
			strings.Join(undo, "\n  "))
	}
	return err
}

func (f *restoreFlags) choice() (c backup.Choice, err error) {
	c.Point = f.point
	if f.at == "" {
		return c, nil
	} else if f.point != "" {
		return c, setting.FlagError("at", f.at, "contradicts --point: give one of them")
	}
	if c.At, err = adminclient.ParseTime(f.at, time.Now()); err != nil {
		return c, setting.FlagError("at", f.at, err.Error())
	}
	return c, nil
}

func listPoints(ctx context.Context, out io.Writer, from objects.Target) error {
	points, err := backup.Points(ctx, from)
	if err != nil {
		return err
	}
	result.Set(out, result.Fields{"points": points})
	table := result.Table(out)
	fmt.Fprintln(table, "GENERATION\tTIME\tMESSAGES\tPOINT")
	for _, p := range points {
		fmt.Fprintf(table, "%d\t%s\t%s\t%s\n", clusterid.Generation(p.BrokerGroupID), p.Time.Format(backup.TimeLayout),
			api.FormatBytes(p.LogEnd-p.LogMin), p.Name)
	}
	return table.Flush()
}

// parseMembers reads --members; this node must be among them.
func parseMembers(cfg *config.Node, members []string, token string) ([]raftnode.Server, error) {
	if len(members) == 0 {
		return []raftnode.Server{{ID: cfg.NodeID, RaftAddr: cfg.RaftAdvertise, Voter: true}}, nil
	}
	if token == "" {
		return nil, setting.FlagError("token", token,
			"is required with --members: any text, the same for all of them, and another one for each restore")
	}
	var list []raftnode.Server
	for _, m := range members {
		id, addr, ok := strings.Cut(m, "=")
		if _, _, err := net.SplitHostPort(addr); !ok || id == "" || err != nil {
			return nil, setting.FlagError("members", m, "allowed: id=host:port, joined by commas")
		}
		if slices.ContainsFunc(list, func(s raftnode.Server) bool { return s.ID == id || s.RaftAddr == addr }) {
			return nil, setting.FlagError("members", m, "names a node or an address twice")
		}
		list = append(list, raftnode.Server{ID: id, RaftAddr: addr, Voter: true})
	}
	slices.SortFunc(list, func(a, b raftnode.Server) int { return strings.Compare(a.ID, b.ID) })
	if !slices.ContainsFunc(list, func(s raftnode.Server) bool { return s.ID == cfg.NodeID }) {
		return nil, setting.FlagError("members", strings.Join(members, ","),
			"must name this node, --node-id "+cfg.NodeID)
	}
	return list, nil
}

// checkBackup reads all of one restore point, and compares the other restore points with a list of the objects.
func checkBackup(
	ctx context.Context, cmd *cobra.Command, out io.Writer, place string, b *backup.Backup, tierWarnings []string,
) error {
	bar := result.NewBar(cmd.ErrOrStderr(), "checking", api.FormatBytes)
	err := b.CopyLog(ctx, b.LogMin, b.LogEnd, &backup.Counter{Total: b.LogEnd - b.LogMin, Progress: bar.Set})
	bar.Erase()
	if err != nil {
		return err
	}
	findings, err := b.Examine(ctx)
	if err != nil {
		return err
	}
	warnings := append([]string{}, findings.Notes...)
	verdict := "is whole"
	if findings.Damage != "" {
		verdict = "is damaged, but this restore point can be restored"
		warnings = append(warnings, findings.Damage)
	}
	if len(tierWarnings) > 0 {
		verdict = "can be restored, but not with all tiered messages"
		warnings = append(warnings, tierWarnings...)
	}
	result.Set(out, result.Fields{"backup": b.Manifest, "warnings": warnings})
	text := fmt.Sprintf("%s %s: %s\n", place, verdict, describeBackup(b.Manifest))
	for _, warning := range warnings {
		text += "warning: " + warning + "\n"
	}
	return result.Wrote(io.WriteString(out, text))
}

// restoreNode makes a node's data folder. It completes r from the node's settings.
func restoreNode(ctx context.Context, cmd *cobra.Command, cfg *config.Node, r datadir.Restoration) error {
	out, bar := cmd.OutOrStdout(), result.NewBar(cmd.ErrOrStderr(), "restoring", api.FormatBytes)
	r.NodeID, r.Store, r.Check, r.Progress = cfg.NodeID, cfg.Store(), cfg.CheckCluster, bar.Set
	m := r.Backup.Manifest
	clusterID, err := cfg.Dir().Restore(ctx, r)
	bar.Erase()
	if err != nil {
		return err
	}
	result.Set(out, result.Fields{"backup": m, "nodeId": cfg.NodeID, "clusterId": clusterID})
	_, err = fmt.Fprintf(out, "%s holds %s\nas node %s of the new cluster %s, members: %s\n", cfg.DataDir,
		describeBackup(m), cfg.NodeID, clusterID, describeServers(r.Members))
	if names := r.Backup.Saved.Tables.Directory().Names(); len(names) > 1 && err == nil {
		_, err = fmt.Fprintf(out, "the cluster had the broker groups %s: restore each one that does not run\n",
			strings.Join(names, ", "))
	}
	return err
}

// describeBackup says whose backup it is, and from when.
func describeBackup(m *backup.Manifest) string {
	return fmt.Sprintf("cluster %s (%s), broker group %s, of %s by %s, Raft index %d, log [%d, %d), %s", m.ClusterName,
		m.BrokerGroupID, m.BrokerName, m.Time.Format(backup.TimeLayout), m.Node, m.RaftIndex, m.LogMin,
		m.LogEnd, api.FormatBytes(m.LogEnd-m.LogMin))
}
