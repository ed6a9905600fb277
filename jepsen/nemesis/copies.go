package nemesis

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// The faults of this file make copies of nodes. The run's own checks then judge Copy-Harms-Nothing.

// copyTimeout is how long a copy may take to start, and the backup to catch up.
const copyTimeout = time.Minute

// backupFolder is the place of the continuous backup that needsBackup calls for.
func backupFolder(n *cluster.Node) string { return filepath.Join(n.DataDir, "..", "..", "backup") }

// oldCopy takes a snapshot of the target's data folder, and puts the folder back to it when the fault ends.
func oldCopy(ctx context.Context, s *site) (*damage, error) {
	n, snapshot := s.target, s.target.DataDir+"-snapshot"
	w := &damage{nodes: []*cluster.Node{n}, proof: "its data folder is copied"}
	if err := n.Snapshot(ctx, snapshot); err != nil {
		return w, err
	}
	w.heal = func(ctx context.Context) (string, error) {
		if err := n.Kill(); err != nil {
			return "", err
		}
		// The node forgets entries and votes, which Raft survives only once the others have elected a leader.
		waiting, cancel := context.WithTimeout(ctx, caughtUpTimeout)
		defer cancel()
		if _, err := s.c.Leader(waiting); err != nil {
			return "", err
		}
		if err := errors.Join(n.RollBack(ctx, snapshot), n.Start()); err != nil {
			return "", err
		}
		return "started from the copy and caught up", caughtUp(ctx, s.c, n)
	}
	return w, nil
}

// spares returns the nodes that are no members and do not run.
func (s *site) spares() []*cluster.Node {
	return slices.DeleteFunc(slices.Clone(s.c.Nodes()), func(n *cluster.Node) bool {
		return n.Running() || slices.Contains(s.nodes, n)
	})
}

// drill restores the backup on another machine with the target's settings, and deletes the topics there.
func drill(ctx context.Context, s *site) (*damage, error) {
	w, spares := &damage{}, s.spares()
	if len(spares) == 0 {
		return w, errNoSpare
	}
	ctx, cancel := context.WithTimeout(ctx, 2*copyTimeout)
	defer cancel()
	leader, err := awaitBackup(ctx, s.c)
	if err != nil {
		return w, err
	}
	n := s.target.CopyAt(spares[0])
	n.Flags = append(n.Flags, "--leader-address", leader.Addrs.Client) // as if production had a load balancer
	w.heal = removeCopies(s, n)
	restore := append([]string{"cluster", "restore", backupFolder(n)}, n.Args()[1:]...)
	if out, err := s.c.LocalCommand(ctx, restore...).CombinedOutput(); err != nil {
		return w, fmt.Errorf("nemesis: cluster restore: %w: %s", err, out)
	}
	if err := n.Start(); err != nil {
		return w, err
	}
	if _, err := n.WaitStatus(ctx, "a leader", func(st api.NodeStatus) bool { return st.LeaderID != "" }); err != nil {
		return w, err
	}
	w.proof = deleteTopicAt(ctx, s.c, n)
	return w, nil
}

// clone starts snapshots of a majority on other machines, with the same settings, and deletes the topic there.
func clone(ctx context.Context, s *site) (*damage, error) {
	w, spares := &damage{}, s.spares()
	if len(spares) == 0 {
		return w, errNoSpare
	}
	ctx, cancel := context.WithTimeout(ctx, 2*copyTimeout)
	defer cancel()
	var copies []*cluster.Node
	for i, original := range append([]*cluster.Node{s.target}, s.others(len(spares)-1)...) {
		copies = append(copies, original.CopyAt(spares[i]))
		w.heal = removeCopies(s, copies...)
		if err := original.Snapshot(ctx, copies[i].DataDir); err != nil {
			return w, err
		}
	}
	if _, err := awaitBackup(ctx, s.c); err != nil {
		return w, err
	}
	ownJoin := s.rng.IntN(2) == 0 // as in another namespace of Kubernetes
	for i, n := range copies {
		if ownJoin {
			n.Join = []string{copies[(i+1)%len(copies)].Addrs.Gossip}
		}
		if err := n.Start(); err != nil {
			return w, err
		}
	}
	w.proof = fmt.Sprintf("own --join: %t; %s", ownJoin, deleteTopicAt(ctx, s.c, copies[0]))
	return w, nil
}

// deleteTopicAt tries to delete the workloads' topic through a copy's address. A refusal is as right as a success.
func deleteTopicAt(ctx context.Context, c *cluster.Cluster, n *cluster.Node) string {
	at := "--name-servers=" + n.Addrs.Client
	_ = c.LocalCommand(ctx, "cluster", "wait", "--timeout=10s", at).Run() // A copy may refuse to run.
	out, _ := c.LocalCommand(ctx, "topic", "delete", "jepsen", "--yes", at).CombinedOutput()
	return fmt.Sprintf("topic delete at a copy of %s says %.200q", n.ID, strings.TrimSpace(string(out)))
}

// removeCopies returns what ends the copies, and checks that the original's backup continues.
func removeCopies(s *site, copies ...*cluster.Node) func(context.Context) (string, error) {
	return func(ctx context.Context) (_ string, err error) {
		for _, n := range copies {
			_ = n.Kill() // It may have refused to run.
			err = errors.Join(err, os.RemoveAll(n.DataDir))
		}
		_, failed := awaitBackup(ctx, s.c)
		return "the original's backup is healthy", errors.Join(err, failed)
	}
}

// awaitBackup waits until the leader calls its backup healthy, and a restore would give the present state. It returns
// the leader.
func awaitBackup(ctx context.Context, c *cluster.Cluster) (*cluster.Node, error) {
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	var st api.NodeStatus
	for since := time.Now(); wait(ctx, 100*time.Millisecond); {
		leader, err := c.Leader(ctx)
		if err == nil {
			st, err = leader.Status(ctx)
		}
		if err != nil || st.Backup.Error != "" || st.Backup.AgeMillis < 0 ||
			st.Backup.AgeMillis >= time.Since(since).Milliseconds() {
			continue
		}
		list, err := c.LocalCommand(ctx, "cluster", "restore", st.Backup.Place, "--list").Output()
		if err == nil && strings.HasSuffix(strings.TrimSpace(string(list)), st.Backup.Point) {
			return leader, nil
		}
	}
	return nil, fmt.Errorf("nemesis: the original's backup does not catch up: %+v", st.Backup)
}
