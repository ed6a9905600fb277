package processtest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/remoting"
)

// eventually waits until a text matches each pattern. All spaces of the text count as one.
func eventually(t *testing.T, text func() string, patterns ...string) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		got, missing := text(), ""
		for _, p := range patterns {
			if !regexp.MustCompile(p).MatchString(strings.Join(strings.Fields(got), " ")) {
				missing = p
			}
		}
		if missing == "" {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%q is missing:\n%s", missing, got)
		}
	}
}

// output returns a function that runs a command and returns all that it prints, even if it fails.
func (s shell) output(command string) func() string {
	return func() string {
		out, errOut, err := runRaftmq(s.t, "", s.args(command)...)
		return fmt.Sprint(out, errOut, err)
	}
}

// crowded is a cluster whose nodes share one small disk.
type crowded struct {
	*trio
	shell shell
	disk  string
}

func startCrowded(t *testing.T) *crowded {
	disk := filepath.Join(t.TempDir(), "disk")
	if err := os.Mkdir(disk, 0o755); err != nil {
		t.Fatal(err)
	}
	testkit.SmallDisk(t, disk, 300)
	c := startTrio(t, [3]string{filepath.Join(disk, "1"), filepath.Join(disk, "2"), filepath.Join(disk, "3")},
		"--mapped-file-size-commit-log", "256KiB", "--mapped-file-size-consume-queue", "20000",
		"--max-hash-slot-num", "1000", "--max-index-num", "10000", "--clean-resource-interval", "200ms",
		"--disk-space-clean-forcibly-ratio", "70", "--disk-space-warning-level-ratio", "80",
		"--disk-max-used-space-ratio", "10", "--transaction-timeout", "1h")
	c.healthy()
	return &crowded{c, shell{t, strings.TrimPrefix(c.nameServers(), "--name-servers=")}, disk}
}

// fillTo resizes a file so that a percentage of the disk is in use.
func (c *crowded) fillTo(percent int64) {
	path := filepath.Join(c.disk, "ballast")
	_ = os.Remove(path)
	d := store.StatDisk(c.disk)
	fill(c.t, path, (d.Total-d.Free+d.Usable)*(100-percent)/100)
}

// metrics returns the lines about disks and losses of all nodes that run.
func (c *crowded) metrics() string {
	var lines []string
	wanted := regexp.MustCompile(`(?m)^raftmq_\w*(disk|los|risk).*`)
	for _, port := range c.ports {
		if resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/metrics", port+3)); err == nil {
			page, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			lines = append(lines, wanted.FindAllString(string(page), -1)...)
		}
	}
	return strings.Join(lines, "\n")
}

func (c *crowded) logs() (all string) {
	for _, s := range c.servers {
		all += s.stderr.String()
	}
	return all
}

func (c *crowded) request(code int32, fields ...string) *remoting.Command {
	cmd := &remoting.Command{Code: code}
	for i := 0; i < len(fields); i += 2 {
		cmd.Set(fields[i], fields[i+1])
	}
	return c.call(c.healthy(), cmd)
}

// filler stores more than a segment, so that all earlier messages can be deleted.
func (c *crowded) filler(messages int) {
	c.shell.run(strings.Repeat(strings.Repeat("x", 3000)+"\n", messages), "produce --topic filler")
}

// backlogs stores 60 messages. Group slow has consumed 25 of them, and has a dead letter, a retry that is due and one
// that waits for two hours. Group popper has taken 10 and acknowledged none. Group done has consumed all. A transaction
// is open.
func (c *crowded) backlogs() {
	s := c.shell
	s.run("", "topic create orders --queues 1 --dedup-window 1m")
	s.run("", "topic create filler --queues 1")
	s.run(strings.Repeat("order\n", 60), "produce --topic orders")
	s.run("", "consume --topic orders --group slow --from first --max 25")
	s.run("", "consume --topic orders --group done --from first --max 60")
	s.run("", "group set popper --retry-max-times 3")
	popped := c.request(remoting.RequestPopMessage, "consumerGroup", "popper", "topic", "orders", "queueId", "0",
		"maxMsgNums", "10", "invisibleTime", "3600000", "pollTime", "0", "initMode", "0",
		"bornTime", fmt.Sprint(time.Now().UnixMilli()))
	for _, level := range []string{"-1", "1", "18"} {
		c.request(remoting.RequestConsumerSendMsgBack, "group", "slow", "delayLevel", level,
			"offset", fmt.Sprint(record.View(popped.Body).PhyOffset()))
	}
	c.openTransactions("half")
	eventually(c.t, s.output("group describe slow"), "1 message for a retry")
	c.filler(200)
}

// TestFillingDisk follows a disk from the first warning to the deletion of unread messages, and their record through a
// change of the leader, a restart and the consumer's return.
func TestFillingDisk(t *testing.T) {
	t.Parallel()
	c := startCrowded(t)
	s := c.shell
	c.backlogs()

	c.fillTo(67)
	warning := []string{`Above 70 % the oldest messages are deleted, read or not; at \S+ \S+/s that begins in about \d+`,
		"60 of group popper in orders, 35 of group slow in orders, 1 of group slow in %RETRY%slow",
		"1 dead letters of group slow, 1 delayed or waiting for a retry, and 1 more",
		"config set clean-file-forcibly-enable false"}
	eventually(t, s.output("cluster status"), append(warning, "n1, n2, n3: the disk is")...)
	eventually(t, c.logs, `\[WARN\] \S*retention: the disk is \d+ % full. Above 70 %`)
	eventually(t, c.metrics, "raftmq_disk_pressure 1", `raftmq_disk_deletion_seconds \d`,
		`at_risk_messages\S+consumer_group="slow"} 35`, `raftmq_lost_messages_total{reason="disk"} 0`)

	s.run("", "config set clean-file-forcibly-enable false")
	c.fillTo(83)
	eventually(t, c.metrics, "(raftmq_disk_pressure 3.*){3}")
	eventually(t, func() string { // On a busy machine, the time may end before the refusal comes.
		_, errOut, err := runRaftmq(t, "more\n", s.args("produce --topic orders --timeout 1s")...)
		if err == nil {
			t.Fatal("a full disk has taken a message")
		}
		return errOut + err.Error()
	}, "disk")
	s.run("", "config unset clean-file-forcibly-enable --dry-run", "35 of group slow in orders", "within a minute")
	s.run("", "topic describe orders", "60 messages")

	c.fillTo(76)
	s.run("", "config unset clean-file-forcibly-enable")
	eventually(t, c.logs, `\[WARN\] \S*retention: deleted messages that had not expired, because the disk is too full`+
		`.* unread=98 unread-by="group popper: 60 in orders; group slow: 35 in orders; group slow: 1 in %RETRY%slow;`)
	eventually(t, c.metrics, "(raftmq_disk_pressure 2.*){3}")
	eventually(t, s.output("cluster status"), "the oldest messages are being deleted",
		"group slow is losing messages: 37 messages were deleted unread", "1 delayed or waiting for a retry",
		"transactions were given up because no producer ended them: 1,")

	c.fillTo(55)
	eventually(t, c.metrics, "(raftmq_disk_pressure [01].*){3}")
	s.run("new\n", "produce --topic orders")
	s.run("", "consume --topic orders --group slow --max 1", "new")
	eventually(t, s.output("group describe slow"), " 0 messages behind")
	s.run("", "config set file-reserved-time 100m")
	c.kill(c.healthy())
	c.expectLosses()
	c.restart()
	c.expectLosses()
	eventually(t, s.output("config get fileReservedTime"), "file-reserved-time 1h40m cluster while running 3d")
	eventually(t, c.logs, "overrides this node's own: setting=file-reserved-time value=1h40m own=3d")

	c.filler(100)
	s.run("", "config set file-reserved-time 1s")
	eventually(t, s.output("group describe done"), `lost: 1 message of orders deleted unread \(expired\)`)
	eventually(t, c.logs, `\[WARN\] \S*retention: deleted expired messages that had not been consumed`)
}

func (c *crowded) restart() {
	for _, server := range c.servers {
		_ = server.cmd.Process.Kill() // One has ended already.
		<-server.done
	}
	for i := range c.servers {
		c.start(i)
	}
	c.healthy()
}

func (c *crowded) expectLosses() {
	c.t.Helper()
	eventually(c.t, c.shell.output("group describe slow"), `lost: 35 messages of orders deleted unread \(disk full\)`,
		"lost: 1 message of %DLQ%slow")
	eventually(c.t, c.shell.output("group list"), `done [^a-z]* 0 (-|behind) popper [^a-z]* 60 losing`)
	eventually(c.t, c.metrics, `topic="orders",consumer_group="slow",reason="disk"} 35`,
		`raftmq_lost_messages_total{reason="disk"} 98`)
	var groups []api.GroupSummary
	if err := json.Unmarshal([]byte(c.shell.run("", "group list --json")), &groups); err != nil ||
		len(groups) != 3 || groups[2].Lost != 37 || groups[2].LostByDisk != 37 || groups[2].Lag != 0 {
		c.t.Errorf("groups %+v: %v", groups, err)
	}
}
