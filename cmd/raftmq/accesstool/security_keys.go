package accesstool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/cli"
	"raftmq/cmd/raftmq/result"
	"raftmq/cmd/raftmq/setting"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/keys"

	"github.com/spf13/cobra"
)

func newKeysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "List and replace the gossip key and the cluster key of all nodes, without a restart",
		Long: `A key is replaced in three steps, which "rotate" takes one after the other: all nodes accept the new
key, they use it, and they drop the old one. Each node writes its keys to its security folder. DIR is the
folder that "raftmq security init" has made: it is changed too, so that further nodes get the right keys.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	list, _ := cli.NodeCommand(&cobra.Command{
		Use:     "list",
		Short:   "Show which keys the nodes have and use",
		Example: "  raftmq security keys list",
		Args:    cobra.NoArgs,
	}, cli.NeedNode, 30*time.Second, func(ctx context.Context, addrs []string, out io.Writer, _ []string) error {
		s, err := askSecured(ctx, addrs)
		if err != nil {
			return err
		}
		return errors.Join(s.writeKeys(out), s.silent)
	})
	var kinds []string
	add := keysCommand("add DIR", "Create new keys, which all nodes accept but do not use yet", "",
		func(ctx context.Context, k *keyring, _ []string) error {
			_, err := k.add(ctx, kinds)
			return err
		})
	rotate := keysCommand("rotate DIR", "Replace the keys: add, use, and remove all others", "",
		func(ctx context.Context, k *keyring, _ []string) error { return k.rotate(ctx, kinds) })
	for _, c := range []*cobra.Command{add, rotate} {
		setting.ListVar(c.Flags(), &kinds, "kind", "change only this `kind` of key: gossip, cluster")
	}
	cmd.AddCommand(list, add,
		keysCommand("use DIR ID…", "Make all nodes encrypt and sign with keys that they have", " 3f9a01c2",
			func(ctx context.Context, k *keyring, ids []string) error { return k.use(ctx, ids) }),
		keysCommand("remove DIR ID…", "Make all nodes refuse keys that none of them uses", " 77be40d5",
			func(ctx context.Context, k *keyring, ids []string) error { return k.remove(ctx, ids) }),
		rotate)
	return cmd
}

// keyring is the keys of all nodes and of the operator's folder.
type keyring struct {
	*securedNodes
	dir string
}

// keysCommand is a command that changes keys and then lists them. With an example's id it takes ids.
func keysCommand(use, short, id string, run func(ctx context.Context, k *keyring, ids []string) error) *cobra.Command {
	name, _, _ := strings.Cut(use, " ")
	args := cobra.ExactArgs(1)
	if id != "" {
		args = cobra.MinimumNArgs(2)
	}
	cmd, _ := cli.NodeCommand(&cobra.Command{
		Use:     use,
		Short:   short,
		Example: "  raftmq security keys " + name + " ./security" + id,
		Args:    args,
	}, cli.NeedNode, 2*time.Minute, func(ctx context.Context, addrs []string, out io.Writer, args []string) error {
		own, err := keys.KeysIn(args[0])
		if err != nil {
			return err
		}
		s, err := askAllSecured(ctx, addrs)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(s.rows(), func(r keyRow) bool {
			return slices.ContainsFunc(own, func(k api.KeyState) bool { return k.ID == r.ID })
		}) {
			return fmt.Errorf("%s has none of this cluster's keys: name the cluster's own folder, or copy "+
				"gossip.key and cluster.key of a node into it", args[0])
		}
		if err := run(ctx, &keyring{s, args[0]}, args[1:]); err != nil {
			return err
		}
		return s.writeKeys(out)
	})
	return cmd
}

// add stores new keys in the operator's folder first, so that no node has one that is not there.
func (k *keyring) add(ctx context.Context, kinds []string) (ids []string, err error) {
	if client.OptionsOf(ctx).TLS == nil {
		return nil, errors.New("keys are sent only over TLS: give --tls-ca")
	}
	all := []string{api.GossipKey, api.ClusterKey}
	var c api.SecurityChange
	for _, kind := range kinds {
		if !slices.Contains(all, kind) {
			return nil, setting.FlagError("kind", kind, "allowed: gossip, cluster")
		}
	}
	for _, kind := range all {
		if len(kinds) == 0 || slices.Contains(kinds, kind) {
			key := keys.NewKey(kind)
			c.Add, ids = append(c.Add, key), append(ids, api.KeyID(key.Key))
		}
	}
	if err := keys.ChangeKeys(k.dir, c); err != nil {
		return nil, err
	}
	return ids, k.change(ctx, c)
}

func (k *keyring) use(ctx context.Context, ids []string) error {
	for _, id := range ids {
		if row := k.row(id); len(row.Nodes) < len(k.states) {
			return fmt.Errorf(`only %d of %d nodes have key %s: see "raftmq security keys list"`, len(row.Nodes),
				len(k.states), id)
		}
	}
	c := api.SecurityChange{Use: ids}
	if err := keys.ChangeKeys(k.dir, c); err != nil {
		return err
	}
	return k.change(ctx, c)
}

// inFlight is how long requests and gossip that were made with a former key may still arrive.
const inFlight = 2 * time.Second

func (k *keyring) remove(ctx context.Context, ids []string) error {
	own, _ := keys.KeysIn(k.dir)
	for _, id := range ids {
		if row := k.row(id); len(row.InUse) > 0 {
			return fmt.Errorf("key %s is in use on %s: use another one first", id, strings.Join(row.InUse, ", "))
		} else if row.ID == "" && !slices.ContainsFunc(own, func(key api.KeyState) bool { return key.ID == id }) {
			return fmt.Errorf(`no node has a key %s: see "raftmq security keys list"`, id)
		}
	}
	select {
	case <-time.After(inFlight):
	case <-ctx.Done():
	}
	if err := k.await(ctx, func(s api.SecurityState) error {
		if s.ToReseal > 0 {
			return fmt.Errorf("the secrets of %d users are not yet sealed with the key in use here: the leader does "+
				"that, and further broker groups copy them from the home group", s.ToReseal)
		}
		return nil
	}); err != nil {
		return err
	}
	c := api.SecurityChange{Remove: ids}
	if err := keys.ChangeKeys(k.dir, c); err != nil {
		return err
	}
	return k.change(ctx, c)
}

func (k *keyring) rotate(ctx context.Context, kinds []string) error {
	fresh, err := k.add(ctx, kinds)
	if err != nil {
		return err
	}
	if err := k.use(ctx, fresh); err != nil {
		return err
	}
	listed, err := keys.KeysIn(k.dir)
	if err != nil {
		return err
	}
	for _, s := range k.states {
		listed = append(listed, s.Keys...)
	}
	var others []string
	for _, key := range listed {
		if !key.InUse && (len(kinds) == 0 || slices.Contains(kinds, key.Kind)) && !slices.Contains(others, key.ID) {
			others = append(others, key.ID)
		}
	}
	return k.remove(ctx, others)
}

// keyRow is what "security keys list --json" prints.
type keyRow struct {
	Kind  string   `json:"kind"`
	ID    string   `json:"id"`
	Nodes []string `json:"nodes"` // that accept it
	InUse []string `json:"inUse"` // that use it
}

func (s *securedNodes) rows() []keyRow {
	rows := []keyRow{}
	for _, state := range s.states {
		for _, key := range state.Keys {
			i := slices.IndexFunc(rows, func(r keyRow) bool { return r.ID == key.ID })
			if i < 0 {
				i, rows = len(rows), append(rows, keyRow{Kind: key.Kind, ID: key.ID, InUse: []string{}})
			}
			if rows[i].Nodes = append(rows[i].Nodes, state.NodeID); key.InUse {
				rows[i].InUse = append(rows[i].InUse, state.NodeID)
			}
		}
	}
	slices.SortStableFunc(rows, func(a, b keyRow) int { return cmp.Compare(a.Kind, b.Kind) })
	return rows
}

// row is empty for a key that no node has.
func (s *securedNodes) row(id string) keyRow {
	rows := s.rows()
	if i := slices.IndexFunc(rows, func(r keyRow) bool { return r.ID == id }); i >= 0 {
		return rows[i]
	}
	return keyRow{}
}

func (s *securedNodes) writeKeys(out io.Writer) error {
	rows := s.rows()
	result.Set(out, rows)
	w := result.Table(out)
	fmt.Fprintln(w, "KIND\tID\tACCEPTED BY\tUSED BY")
	for _, r := range rows {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", r.Kind, r.ID, strings.Join(r.Nodes, ","),
			cmp.Or(strings.Join(r.InUse, ","), "-"))
	}
	return w.Flush()
}
