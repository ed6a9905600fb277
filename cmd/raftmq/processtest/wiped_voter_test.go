package processtest

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// One of two voters loses its data beside a non-voter. A leader that keeps running takes it back. After a restart that
// node cannot know what it has missed, so it asks the operator, whose steps bring the cluster back with its messages.
func TestOneOfTwoVotersIsWipedBesideANonvoter(t *testing.T) {
	t.Parallel()
	base := t.TempDir()
	ports := map[string]int{"n1": freePorts(t, 3), "n2": freePorts(t, 3), "n3": freePorts(t, 3)}
	nodes := map[string]*server{}
	start := func(id string, flags ...string) {
		join := []string{"--node-id", id, "--join", loopback(ports["n1"]+2) + "," + loopback(ports["n2"]+2)}
		nodes[id] = startServer(t, serverArgs(filepath.Join(base, id), ports[id],
			slices.Concat(anyDisk, steady, join, flags)...)...)
	}
	kill := func(id string) {
		_ = nodes[id].cmd.Process.Kill()
		<-nodes[id].done
	}
	wipe := func(id string) {
		kill(id)
		if err := os.RemoveAll(filepath.Join(base, id)); err != nil {
			t.Fatal(err)
		}
	}
	survivor := shell{t, loopback(ports["n2"])}
	start("n1", "--bootstrap-expect=2")
	start("n2", "--bootstrap-expect=2")
	start("n3", "--never-vote")
	survivor.run("", "cluster wait --nodes n1,n2,n3 --timeout 2m")
	survivor.run("acknowledged\n", "produce --topic t --timeout 1m")

	survivor.run("", "cluster transfer --to n2")
	wipe("n1")
	eventually(t, survivor.output("cluster status"), "no leader")
	start("n1")
	survivor.run("", "cluster wait --nodes n1,n2,n3 --timeout 2m")

	kill("n2")
	wipe("n1")
	start("n1")
	start("n2")
	eventually(t, survivor.output("cluster status"), "n1 came back without data, which is at least half")

	kill("n1")
	kill("n2")
	wipe("n3")
	mustRunRaftmq(t, "", "cluster", "recover", "--data-dir", filepath.Join(base, "n2"), "--yes")
	start("n2")
	start("n1")
	start("n3", "--never-vote")
	survivor.run("", "cluster wait --nodes n1,n2,n3 --timeout 2m")
	if got := consumeAll(t, "t", "--name-servers="+survivor.address); got != "acknowledged\n" {
		t.Errorf("the consumer got %q after the recovery", got)
	}
}
