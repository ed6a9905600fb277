package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Snapshot copies the node's data folder as a volume snapshot would: at one moment, and without telling the process.
func (n *Node) Snapshot(ctx context.Context, to string) error {
	if err := n.Pause(); err != nil {
		return err
	}
	return errors.Join(copyFolder(ctx, n.DataDir, to), n.Resume())
}

// RollBack replaces the content of a stopped node's data folder by a Snapshot, which it deletes.
func (n *Node) RollBack(ctx context.Context, snapshot string) error {
	entries, err := os.ReadDir(n.DataDir) // The folder itself may be a mount.
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(n.DataDir, e.Name())))
	}
	if err != nil {
		return err
	}
	return errors.Join(copyFolder(ctx, snapshot, n.DataDir), os.RemoveAll(snapshot))
}

// copyFolder uses cp, which leaves out the unwritten parts of allocated files.
func copyFolder(ctx context.Context, from, to string) error {
	out, err := exec.CommandContext(ctx, "cp", "-a", "--sparse=always", from+"/.", to).CombinedOutput()
	if err != nil {
		return fmt.Errorf("cluster: copy %s: %w: %s", from, err, out)
	}
	return nil
}

// CopyAt returns a node with n's id and settings on the machine of a spare node that does not run. The copy has no data
// yet and is no member of the cluster, so the caller must end it.
func (n *Node) CopyAt(spare *Node) *Node {
	return &Node{
		ID:      n.ID,
		Index:   spare.Index,
		Addrs:   spare.Addrs,
		DataDir: spare.DataDir + "-copy",
		LogPath: spare.LogPath + "-copy",
		Binary:  n.Binary,
		Flags:   slices.Clone(n.Flags),
		cluster: n.cluster,
	}
}
