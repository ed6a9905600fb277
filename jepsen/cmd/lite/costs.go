package main

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"raftmq/jepsen/cluster"
	"raftmq/transport/api"
)

// idleAfter is when the replicated state has forgotten the last changes.
const idleAfter = 5 * time.Second

// costs are in bytes, except for the files of the leader.
type costs struct {
	snapshot, restorePoint, files int64
	memory                        []int64 // by node
}

func (b *bench) costs(ctx context.Context) (c costs, _ error) {
	for _, n := range b.cluster.Nodes() {
		c.memory = append(c.memory, anonymousMemory(n))
	}
	leader, err := b.cluster.Leader(ctx)
	if err != nil {
		return c, err
	}
	var snapshot api.BackupStart
	if err := leader.Admin(ctx, api.StartBackup.Code, struct{}{}, &snapshot); err != nil {
		return c, err
	}
	c.snapshot = snapshot.StateBytes
	c.files, _ = filesIn(leader.DataDir)
	backup := filepath.Join(b.dir, "backup")
	if _, err := cluster.Output(b.cluster.Command(ctx, "cluster", "backup", backup)); err != nil {
		return c, err
	}
	_, c.restorePoint = filesIn(filepath.Join(backup, "points"))
	return c, os.RemoveAll(backup)
}

func (b *bench) reportGrowth(ctx context.Context, was costs) error {
	sleep(ctx, idleAfter)
	is, err := b.costs(ctx)
	if err != nil {
		return err
	}
	say("idle: the snapshot has grown by %d bytes to %d, the restore point by %d to %d, and the files by %d to %d",
		is.snapshot-was.snapshot, is.snapshot, is.restorePoint-was.restorePoint, is.restorePoint,
		is.files-was.files, is.files)
	return nil
}

// filesIn leaves out the files that vanish meanwhile.
func filesIn(dir string) (files, size int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files++
			size += info.Size()
		}
		return nil
	})
	return files, size
}

// anonymousMemory is a node's resident memory without mapped files, or 0 if the node does not run.
func anonymousMemory(n *cluster.Node) int64 {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
	_, rest, found := bytes.Cut(status, []byte("RssAnon:"))
	if !found {
		return 0
	}
	kib, _ := strconv.ParseInt(string(bytes.Fields(rest)[0]), 10, 64)
	return kib << 10
}

func (b *bench) memorySince(was costs) string {
	var each []string
	for i, n := range b.cluster.Nodes() {
		each = append(each, fmt.Sprintf("%s %d MB", n.ID, (anonymousMemory(n)-was.memory[i])/1e6))
	}
	return strings.Join(each, ", ")
}
