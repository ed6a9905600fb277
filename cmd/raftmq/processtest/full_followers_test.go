package processtest

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// Retention must not wait for a write that the full disks refuse. The oldest segment holds everything that waits for
// one: a timer, a delayed message, an open transaction and a popped message.
func TestWaitingMessagesDoNotKeepDisksFull(t *testing.T) {
	t.Parallel()
	// Each node's other files, in MiB of 64. The leader's come first.
	for name, ballast := range map[string][3]int{"full leader": {0, 0, 0}, "full followers": {0, 4, 4}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fillBehindWaitingMessages(t, ballast)
		})
	}
}

func fillBehindWaitingMessages(t *testing.T, ballast [3]int) {
	var dirs [3]string
	for i := range dirs {
		disk := t.TempDir()
		testkit.SmallDisk(t, disk, 64)
		dirs[i] = filepath.Join(disk, "data")
	}
	c := startTrio(t, dirs, "--mapped-file-size-commit-log=2MiB", "--max-hash-slot-num=1000",
		"--max-index-num=10000", "--clean-resource-interval=100ms", "--transaction-timeout=1h",
		"--clean-file-forcibly-enable=false")
	leader := c.healthy()
	for i, mib := range ballast {
		path := filepath.Join(dirs[(leader+i)%3], "..", "ballast")
		if err := os.WriteFile(path, make([]byte, mib*setting.MiB), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := shell{t, strings.TrimPrefix(c.nameServers(), "--name-servers=")}
	s.run("later\n", "produce --topic timed --delay 24h")
	s.run("popped\n", "produce --topic t")
	s.run("", "topic create filler --queues 1")
	for _, properties := range []string{"DELAY\x0118\x02", "TRAN_MSG\x01true\x02PGROUP\x01pg\x02"} {
		cmd := sendCommand("t", "waits")
		cmd.Set("properties", properties)
		c.call(leader, cmd)
	}
	pop := &remoting.Command{Code: remoting.RequestPopMessage}
	for _, field := range strings.Fields("consumerGroup=g topic=t queueId=-1 maxMsgNums=1 invisibleTime=5000 " +
		fmt.Sprint("pollTime=20000 initMode=0 bornTime=", time.Now().UnixMilli())) {
		key, value, _ := strings.Cut(field, "=")
		pop.Set(key, value)
	}
	c.call(leader, pop)

	send := sendCommand("filler", strings.Repeat("x", 512*setting.KiB))
	for refused := 0; refused < 15; refused++ { // A compaction of the Raft log may end a refusal.
		for c.ask(leader, send).Code == remoting.ResponseSuccess {
			refused = 0
		}
		time.Sleep(100 * time.Millisecond)
	}
	s.run("", "config set clean-file-forcibly-enable true")
	c.await("the first segment is deleted", func(s [3]*api.NodeStatus) bool { return s[0].LogMin > 0 })
	for range 8 {
		c.call(c.healthy(), send)
	}
	s.run("", "timer list --topic timed", "timed")
	for _, server := range c.servers {
		if log := server.stderr.String(); strings.Contains(log, "the node is down") {
			t.Error(tail(log))
		}
	}
}
