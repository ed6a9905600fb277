package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// disasterBlocks returns the blocks of a section of a page on disasters, with the paths of the test's machines.
func (m *manual) disasterBlocks(page, heading string, count int) []string {
	blocks := m.blocks("operations/"+page, heading)
	if len(blocks) != count {
		m.t.Fatalf("%q has %d blocks, and the test follows %d", heading, len(blocks), count)
	}
	for i := range blocks {
		blocks[i] = strings.NewReplacer("/var/lib/raftmq", "data", " /etc/", " etc/", " /backup/", " ./").
			Replace(blocks[i])
	}
	return blocks
}

// configure gives machines a block of settings instead of bootstrap-expect and join.
func (m *manual) configure(block string, machines ...int) {
	block = strings.NewReplacer("yaml\n", "", "10.0.0.", "127.0.0.", ":9878", fmt.Sprint(":", m.port+2)).Replace(block)
	for _, n := range machines {
		name := m.machine(n) + "/etc/raftmq/raftmq.yaml"
		if err := os.RemoveAll(filepath.Join(m.dir, name)); err != nil {
			m.t.Fatal(err)
		}
		m.add(name, m.settings(n)+block)
	}
}

// cutPower kills the nodes of some machines.
func (m *manual) cutPower(machines ...int) {
	for _, n := range machines {
		m.run(fmt.Sprintf(`cd %s; kill -KILL "$(cat pid)"; flock log true; rm pid; cd -`, m.machine(n)))
	}
}

// followDeletedTopic follows the page on a deleted topic in a running cluster.
func (m *manual) followDeletedTopic() {
	m.run(`raftmq topic create orders --queues 1; printf 'a\nb\n' | raftmq produce --topic orders
raftmq topic delete orders; raftmq cluster verify`)
	m.follow(m.disasterBlocks("restore-topic.md", "Restore all messages", 1)...)
	m.follow(m.disasterBlocks("restore-topic.md", "Restore a time range", 1)...)
	for _, topic := range []string{"orders", "orders-replay"} {
		if out := m.run("raftmq consume --group g --from first --max 2 --timeout 2m --topic " + topic +
			" 2>/dev/null"); out != "a\nb\n" {
			m.t.Errorf("%s has %q", topic, out)
		}
	}
}

// TestManualOfDisasters follows the pages: a deleted topic, and a member in another site from its start until the old
// site has come back.
func TestManualOfDisasters(t *testing.T) {
	m := newManual(t)
	m.run(`for n in 1 2 3; do ssh root@10.0.0.$n systemctl start raftmq; done
export RAFTMQ_NAME_SERVERS=10.0.0.1:9876; raftmq cluster wait; raftmq topic create t --queues 1
echo before | raftmq produce --topic t`)
	setUp := m.disasterBlocks("disaster-recovery.md", "A member in another site", 2)
	m.configure(setUp[0], 4)
	m.run(setUp[1])
	m.run("echo copied | raftmq produce --topic t")
	m.followDeletedTopic()
	m.run("raftmq cluster verify")

	// The line is cut a moment before the old site loses its power.
	m.cutPower(4)
	m.run("echo lost | raftmq produce --topic t; raftmq cluster wait")
	eventually(t, func() string {
		var ends []int64
		for n := 1; n <= 3; n++ {
			if s := nodeStatusOf(fmt.Sprintf("127.0.0.%d:%d", n, m.port)); s != nil {
				ends = append(ends, s.LogMax)
			}
		}
		return fmt.Sprint(len(ends), " nodes, ends: ", len(slices.Compact(ends)))
	}, "3 nodes, ends: 1")
	m.cutPower(1, 2, 3)
	m.run("ssh root@10.0.0.4 systemctl start raftmq")

	steps := m.disasterBlocks("disaster-recovery.md", "The site is lost", 4)
	eventually(t, func() string {
		out, _ := m.try(steps[0])
		return out
	}, "n4 never votes", "0 of 3 voters answer.* raftmq cluster recover")
	if out := m.run(steps[1]); !strings.Contains(out, "last entry written") {
		t.Errorf("the recovery prints\n%s", out)
	}
	m.run("echo after | raftmq produce --topic t")
	m.configure(steps[2], 5, 6)
	m.run(steps[3])

	// One node alone cannot win an election, and finds out all the same.
	for _, machines := range [][]int{{3}, {1, 2}} {
		for _, n := range machines {
			m.run(fmt.Sprintf("ssh root@10.0.0.%d systemctl start raftmq", n))
		}
		for _, n := range machines {
			eventually(t, func() string { return m.run("cat " + m.machine(n) + "/log") }, "has replaced by")
			m.run(fmt.Sprintf(`cd %s; flock log true; rm pid; cd -`, m.machine(n)))
		}
	}
	back := m.disasterBlocks("disaster-recovery.md", "The old site comes back", 3)
	if out, err := m.try(back[0]); err == nil || strings.Count(out, "by id ") != 1 {
		t.Errorf("one message was lost, and the comparison says %v:\n%s", err, out)
	}
	m.configure(back[1], 1)
	m.run(back[2])
	if out := m.run("raftmq cluster peers"); strings.Count(out, " voter") != 3 ||
		strings.Count(out, "never votes") != 1 {
		t.Errorf("the members are\n%s", out)
	}
	m.cutPower(4)
	if out := m.run("raftmq consume --topic t --group g --from first --max 3 --timeout 2m " +
		"--name-servers 10.0.0.5:9876 2>/dev/null"); out != "before\ncopied\nafter\n" {
		t.Errorf("the topic has %q", out)
	}
}
