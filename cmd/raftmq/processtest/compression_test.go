package processtest

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TestBytesBetweenNodes counts what reaches a member that never votes: first by catching up, then as entries.
func TestBytesBetweenNodes(t *testing.T) {
	t.Parallel()
	for _, compress := range []bool{true, false} {
		t.Run(fmt.Sprint("compress=", compress), func(t *testing.T) {
			t.Parallel()
			bytesBetweenNodes(t, compress)
		})
	}
}

func bytesBetweenNodes(t *testing.T, compress bool) {
	port, farPort := freePorts(t, 3), freePorts(t, 3)
	var carried atomic.Int64
	args := serverArgs(filepath.Join(t.TempDir(), "d"), port, slices.Concat(anyDisk, []string{"--bootstrap-expect=1",
		"--mapped-file-size-commit-log=16MiB", "--raft-snapshot-bytes=1MiB", "--raft-trailing-bytes=0",
		"--client-advertise", delayedPort(t, port, 0, &carried), fmt.Sprint("--compress-replication=", compress)})...)
	startServer(t, args...).ready(port)
	near := shell{t, loopback(port)}
	producer, err := client.Dial(t.Context(), near.address)
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	produce := func(n, size int) (bytes int64) {
		for range n { // One at a time, each has an entry of its own.
			answer, err := producer.Invoke(t.Context(), sendRequest("t", "raftmq-a", 0, strings.Repeat("x", size), ""))
			if err != nil || answer.Code != remoting.ResponseSuccess {
				t.Fatalf("%+v, %v", answer, err)
			}
		}
		return int64(n * size)
	}
	check := func(what string, plain int64) {
		t.Helper()
		if n := carried.Swap(0); compress && n > plain/5 || !compress && n < plain {
			t.Errorf("%s: %d bytes were carried for %d", what, n, plain)
		}
	}
	near.run("", "topic create t --queues 1")

	// Entries that shrink a hundredfold lead to a snapshot as early as others.
	plain := produce(40, 100_000)
	eventually(t, pageOf(port, "/metrics"), "raftmq_raft_snapshots_total [1-9]")
	if saves := !strings.Contains(pageOf(port, "/metrics")(), "raft_saved_bytes_total 0\n"); saves != compress {
		t.Errorf("entries are compressed: %v", saves)
	}

	// A quarter or more comes from the commit log, and the entries after the newest snapshot bring the rest.
	carried.Store(0)
	startServer(t, serverArgs(filepath.Join(t.TempDir(), "d"), farPort, slices.Concat(anyDisk, []string{"--node-id=n2",
		"--mapped-file-size-commit-log=16MiB", "--never-vote", "--join", loopback(port + 2),
		"--raft-advertise", delayedPort(t, farPort+1, 0, &carried)})...)...)
	eventually(t, near.output("cluster verify"), "n2.*<nil>$")
	check("catching up", plain)

	plain = produce(100, 7000) // too small to be compressed as entries
	eventually(t, near.output("cluster verify"), "n2.*<nil>$")
	check("small entries", plain)
}
