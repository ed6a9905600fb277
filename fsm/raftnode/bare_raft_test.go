package raftnode

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// startBareRaft runs three nodes of hashicorp/raft with raft-wal, and nothing of this package. It returns the leader.
func startBareRaft(b *testing.B) *raft.Raft {
	var nodes []*raft.Raft
	var servers []raft.Server
	for i := range 3 {
		logs, walErr := wal.Open(b.TempDir())
		cached, cacheErr := raft.NewLogCache(64, logs)
		transport, err := raft.NewTCPTransport("127.0.0.1:0", nil, 3, 10*time.Second, io.Discard)
		if err := errors.Join(walErr, cacheErr, err); err != nil {
			b.Fatal(err)
		}
		cfg := raft.DefaultConfig()
		cfg.LocalID, cfg.Logger, cfg.BatchApplyCh = raft.ServerID(fmt.Sprint(i)), hclog.NewNullLogger(), true
		r, err := raft.NewRaft(cfg, &logFSM{}, cached, logs, raft.NewDiscardSnapshotStore(), transport)
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(func() {
			if err := errors.Join(r.Shutdown().Error(), logs.Close()); err != nil {
				b.Error(err)
			}
		})
		nodes = append(nodes, r)
		servers = append(servers, raft.Server{ID: cfg.LocalID, Address: transport.LocalAddr()})
	}
	if err := nodes[0].BootstrapCluster(raft.Configuration{Servers: servers}).Error(); err != nil {
		b.Fatal(err)
	}
	leader := -1
	eventually(b, "a node leads", func() bool {
		leader = slices.IndexFunc(nodes, func(r *raft.Raft) bool { return r.State() == raft.Leader })
		return leader >= 0
	})
	return nodes[leader]
}

// BenchmarkBareRaft is the yardstick: three nodes in this process over loopback TCP, fsync on each, a fixed number of
// 1 KiB messages in an entry, four entries in flight.
func BenchmarkBareRaft(b *testing.B) {
	for _, perEntry := range []int{1, 64, 256, 1024} {
		b.Run(fmt.Sprintf("size=1KiB/batch=%d", perEntry), func(b *testing.B) {
			leader := startBareRaft(b)
			entry := make([]byte, perEntry*messageSize)
			_, _ = rand.Read(entry)
			b.SetBytes(int64(len(entry)))
			b.ReportAllocs()
			futures := make(chan raft.ApplyFuture, 2)
			var done sync.WaitGroup
			done.Go(func() {
				for f := range futures {
					if err := f.Error(); err != nil {
						b.Error(err)
					}
				}
			})
			for b.Loop() {
				futures <- leader.Apply(bytes.Clone(entry), 0)
			}
			close(futures)
			done.Wait()
			b.ReportMetric(float64(b.N*perEntry)/b.Elapsed().Seconds(), "msg/s")
		})
	}
}
