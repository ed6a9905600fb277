package processtest

import (
	"bytes"
	"compress/zlib"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/objects/bucket/buckettest"
	"raftmq/scripts/testkit"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/adminclient"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// restoring is a node with small segments, whose clock can be set ahead, and a place for its backups.
type restoring struct {
	shell
	conns        *client.Cluster
	clock, place string
	node         groupNode
}

func newRestoring(t *testing.T, port int, flags ...string) *restoring {
	dir := t.TempDir()
	r := &restoring{shell: shell{t, loopback(port)}, clock: filepath.Join(dir, "clock"), place: dir + "/backup"}
	r.setClock(0)
	r.node.port = port
	r.node.args = serverArgs(dir+"/data", port, slices.Concat(flags, anyDisk, []string{"--bootstrap-expect=1",
		"--test-clock-offset-file", r.clock, "--mapped-file-size-commit-log=256KiB", "--max-hash-slot-num=1000",
		"--max-index-num=10000", "--clean-resource-interval=200ms"})...)
	r.node.start(t)
	r.node.ready(port)
	r.conns = client.NewCluster([]string{r.address})
	t.Cleanup(func() { _ = r.conns.Close() })
	return r
}

// restart makes the messages as old as the clock says. A step of the clock of a running node does not.
func (r *restoring) restart() {
	r.node.kill()
	r.node.start(r.t)
	r.node.ready(r.node.port)
}

func (r *restoring) setClock(ahead time.Duration) {
	if err := os.WriteFile(r.clock+".new", []byte("raftmq-test-clock +"+ahead.String()), 0o600); err != nil {
		r.t.Fatal(err)
	}
	if err := os.Rename(r.clock+".new", r.clock); err != nil {
		r.t.Fatal(err)
	}
	testkit.Eventually(r.t, "the node's clock is set", func() bool {
		want := time.Now().Add(ahead).UnixMilli()
		s := nodeStatusOf(r.address)
		return ahead == 0 || s != nil && s.ClockMillis >= want
	})
}

func (r *restoring) ask(code int32, body []byte, fields ...string) *remoting.Command {
	r.t.Helper()
	cmd := wire.Request(code, body, fields...)
	cmd.Serialize = remoting.SerializeRocketMQ
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	resp, err := r.conns.InvokeLeader(ctx, cmd)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp
}

// send stores a message in queue 0 of a topic, unless a field names another. Properties are written as a=1;b=2.
func (r *restoring) send(topic, body, properties string, fields ...string) *remoting.Command {
	r.t.Helper()
	properties = strings.NewReplacer("=", "\x01", ";", "\x02").Replace(properties)
	return wire.Want(r.t, r.ask(remoting.RequestSendMessage, []byte(body),
		wire.SendFields(topic, 0, properties, fields...)...), remoting.ResponseSuccess)
}

func (r *restoring) transaction(topic, body string, outcome int32) {
	r.t.Helper()
	half := r.send(topic, body, "TRAN_MSG=true;PGROUP=pg;UNIQ_KEY="+body, "sysFlag", "4")
	_, at, _ := record.ParseMessageID(half.GetString("msgId"))
	r.ask(remoting.RequestEndTransaction, nil, "producerGroup", "pg", "commitLogOffset", fmt.Sprint(at),
		"tranStateTableOffset", half.GetString("queueOffset"), "commitOrRollback", fmt.Sprint(outcome),
		"fromTransactionCheck", "false", "msgId", body)
}

// queuesOf returns the messages of each queue of a topic.
func queuesOf(t *testing.T, conns *client.Cluster, topic string) (queues [][]adminclient.Message) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	a := adminclient.New(conns)
	ranges, err := a.Ranges(ctx, topic)
	for i := 0; i < len(ranges) && err == nil; i++ {
		queues = append(queues, nil)
		err = a.Messages().Read(ctx, topic, ranges[i], func(m adminclient.Message) error {
			queues[i] = append(queues[i], m)
			return nil
		})
	}
	if err != nil {
		t.Fatal(err)
	}
	return queues
}

// bodiesOf writes the first word of each body, with a bar between two queues.
func bodiesOf(t *testing.T, conns *client.Cluster, topic string) string {
	t.Helper()
	var queues []string
	for _, q := range queuesOf(t, conns, topic) {
		var words []string
		for _, m := range q {
			words = append(words, strings.Fields(m.Body)[0])
		}
		queues = append(queues, strings.Join(words, " "))
	}
	return strings.Join(queues, " | ")
}

func (r *restoring) expect(topic, want string) {
	r.t.Helper()
	if got := bodiesOf(r.t, r.conns, topic); got != want {
		r.t.Fatalf("%s has\n%.2000s\nwant\n%.2000s", topic, got, want)
	}
}

func (r *restoring) backUp() { r.run("", "cluster backup "+r.place) }

func (r *restoring) restoreCommand(topic, flags string) string {
	return "topic restore " + topic + " " + r.place + " --timeout 2m " + flags
}

func (r *restoring) restore(topic, flags string, wants ...string) {
	r.t.Helper()
	r.run("", r.restoreCommand(topic, flags), wants...)
}

// numbered returns lines whose first words are the numbers from one to another, of a size.
func numbered(from, to, size int) string {
	var b strings.Builder
	for n := from; n < to; n++ {
		fmt.Fprintf(&b, "%-*d\n", size, n)
	}
	return b.String()
}

func numbers(from, to int) string { return strings.Join(strings.Fields(numbered(from, to, 0)), " ") }

// A deleted topic comes back with each kind of message that its consumers got or would have got, and with no other.
func TestRestoreOfADeletedTopic(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3), "--transaction-timeout=12h")
	r.run("", "topic create t --queues 2 --dedup-window 1h --message-type transaction")
	r.backUp()
	r.send("t", "plain", "TAGS=a;KEYS=k1 k2;UNIQ_KEY=U1;own=\xff\xfe", "flag", "7")
	var zipped bytes.Buffer
	z := zlib.NewWriter(&zipped)
	_, _ = z.Write([]byte("zipped"))
	_ = z.Close()
	r.send("t", zipped.String(), "UNIQ_KEY=U2", "sysFlag", "769")
	r.send("t", zipped.String(), "UNIQ_KEY=U3", "sysFlag", "769")
	batch := record.AppendBatchEntry(nil, record.BatchEntry{Body: []byte("b1"), Properties: []byte("TAGS\x01x")})
	batch = record.AppendBatchEntry(batch, record.BatchEntry{Body: []byte("b2"), Flag: 3})
	r.send("t", string(batch), "", "batch", "true", "queueId", "1")
	r.send("other", "foreign", "")
	r.transaction("t", "rolled-back", remoting.TransactionRollback)
	r.transaction("t", "committed", remoting.TransactionCommit)
	r.send("t", "open", "TRAN_MSG=true;PGROUP=pg;UNIQ_KEY=U4", "sysFlag", "4")
	r.send("t", "arrived", "TIMER_DELAY_SEC=3600;UNIQ_KEY=U5")
	r.send("t", "dropped", "TIMER_DELAY_SEC=10800", "queueId", "1")
	r.send("t", "waiting", "TIMER_DELAY_SEC=86400;UNIQ_KEY=U6;TAGS=late")
	recalled := r.send("t", "recalled", "TIMER_DELAY_SEC=86400;UNIQ_KEY=U7")
	wire.Want(t, r.ask(remoting.RequestRecallMessage, nil, "topic", "t", "recallHandle",
		recalled.GetString("recallHandle")), remoting.ResponseSuccess)
	r.setClock(90 * time.Minute)
	eventually(t, func() string { return bodiesOf(t, r.conns, "t") }, "arrived")
	originals := queuesOf(t, r.conns, "t")
	r.send("t", "delayed", "DELAY=18")
	r.run("", "topic delete t")
	r.setClock(190 * time.Minute)
	r.backUp()

	r.restore("t", "--dry-run", "t would be created with 2 queues of type TRANSACTION", "9 messages would be copied")
	r.refused("", "topic describe t", "does not exist")
	r.restore("t", "", "9 messages copied to t", "had not arrived: 2", "delay level: 1", "were open: 1")
	const all = "plain zipped zipped committed arrived | b1 b2 dropped"
	r.expect("t", all)
	for i, queue := range queuesOf(t, r.conns, "t") {
		for k, was := range originals[i] {
			is := queue[k]
			for _, name := range append(record.JourneyProperties, record.PropertyWait) {
				delete(was.Properties, name)
			}
			_, at, _ := record.ParseMessageID(was.ID)
			was.Properties["__RESTORED_FROM"] = fmt.Sprint(was.Stored.UnixMilli(), "-", at)
			if got, want := fmt.Sprint(is.Properties, is.Flag, is.Compression), fmt.Sprint(was.Properties, was.Flag,
				was.Compression); got != want {
				t.Errorf("the copy of %s has %q, want %q", was.Body, got, want)
			}
		}
	}
	r.run("", "topic describe t", "TRANSACTION", "1h")
	eventually(t, r.output("message find --topic t --key k2"), "U1")
	r.restore("t", "", "0 messages copied", "t has them: 9")

	// The copies are in the next backup beside their originals. A producer creates the topic again, with four queues.
	r.run("", "topic delete t")
	r.send("t", "new", "")
	r.backUp()
	r.restore("t", "", "9 messages copied")
	r.expect("t", "new "+all+" |  | ")
	r.setClock(25 * time.Hour)
	eventually(t, func() string { return bodiesOf(t, r.conns, "t") }, "waiting")
	r.backUp()
	r.restore("t", "", "0 messages copied")
	if got := bodiesOf(t, r.conns, "t"); strings.Count(got, "waiting") != 1 || strings.Contains(got, "recalled") {
		t.Errorf("in the end the topic has %s", got)
	}

	for command, want := range map[string]string{
		r.restoreCommand("typo", ""):                   "does not know topic typo",
		r.restoreCommand("t", "--into %DLQ%g"):         "name a topic of an application",
		r.restoreCommand(record.HalfTopic, "--into x"): "is a system topic",
		r.restoreCommand("t", "--from 1h --to 2h"):     "is not before --to",
		r.restoreCommand("t", "--from yesterday"):      `--from "yesterday"`,
		r.restoreCommand("t", "--at 9d"):               "there is no point up to",
		"topic restore t " + t.TempDir():               "no whole backup",
	} {
		r.refused("", command, want)
	}
}

// In a target with other queues, message groups and priorities are where their producers would put them.
func TestRestoreIntoOtherQueues(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3))
	r.run("", "topic create t --queues 4")
	r.run("", "topic create jobs --queues 4 --message-type priority")
	for i := range 8 {
		r.send("t", fmt.Sprint("q", i%4, ".", i/4), "", "queueId", strconv.Itoa(i%4))
	}
	for i := range 2 {
		r.send("t", fmt.Sprint("b", i), "__SHARDINGKEY=b", "queueId", "2") // Its hash is 98.
		r.send("t", fmt.Sprint("d", i), "__SHARDINGKEY=d", "queueId", "0")
		r.send("jobs", fmt.Sprint("high", i), record.PropertyPriority+"=3")
		r.send("jobs", fmt.Sprint("low", i), record.PropertyPriority+"=0")
	}
	r.send("jobs", "placed", "", "queueId", "2")
	r.backUp()
	r.run("", "topic create three --queues 3 --message-type fifo")
	r.restore("t", "--into three", "three has 3 queues of type FIFO, and t in the backup 4 queues")
	r.expect("three", "q0.0 q3.0 q0.1 q3.1 | q1.0 q1.1 d0 d1 | q2.0 q2.1 b0 b1")
	r.run("", "topic create two --queues 2 --message-type priority")
	r.restore("jobs", "--into two")
	r.expect("two", "low0 low1 | high0 high1 placed")

	// After a purge only what is missing comes back.
	r.run("", "topic purge jobs")
	r.send("jobs", "kept", "")
	r.backUp()
	r.restore("jobs", "", "5 messages copied", "jobs has them: 1")
	r.expect("jobs", "kept low0 low1 |  | placed | high0 high1")
	r.run("", "topic set two --perm r")
	r.refused("", r.restoreCommand("t", "--into two"), "must be written and read")
}

// A range is found in a bucket, also where only an older point has it, and whatever is damaged outside of it.
func TestRestoreOfATimeRange(t *testing.T) {
	t.Parallel()
	r, store := newRestoring(t, freePorts(t, 3)), buckettest.Start(t)
	folder := r.place
	r.place = "s3://" + buckettest.Name + "/mq " + strings.Join(store.Flags(), " ")
	r.run("", "topic create t --queues 1")
	var days []string // when each begins
	for day := range 4 {
		days = append(days, time.Now().Add(time.Duration(day)*48*time.Hour-time.Hour).Format(time.RFC3339))
		r.setClock(time.Duration(day) * 48 * time.Hour)
		r.run(numbered(100*day, 100*day+100, 6000), "produce --topic t")
		r.run("", "cluster backup --backup-keep 30d "+r.place)
	}
	r.restart()
	r.ask(remoting.RequestDeleteExpiredCommitLog, nil)
	testkit.Eventually(t, "the first day has expired", func() bool {
		s := nodeStatusOf(r.address)
		return s != nil && s.LogMin > 4*256<<10-1
	})
	r.run("", "cluster backup --backup-keep 30d "+r.place)
	left := bodiesOf(t, r.conns, "t")

	r.restore("t", "--into newest")
	r.expect("newest", left)
	r.restore("t", "--into second --from "+days[1]+" --to "+days[2])
	r.expect("second", numbers(100, 200))
	var outcome struct{ Copied, Present int }
	if err := json.Unmarshal([]byte(r.run("", r.restoreCommand("t", "--json --into second --from "+days[0]))),
		&outcome); err != nil || outcome.Copied != 300 || outcome.Present != 100 {
		t.Errorf("the rest: %+v, %v", outcome, err)
	}

	// A folder as released versions have written it has only the manifest and its files.
	r.run("", "cluster backup "+folder)
	if err := os.RemoveAll(filepath.Join(folder, "points")); err != nil {
		t.Fatal(err)
	}
	r.run("", "topic restore t --into released --timeout 2m "+folder)
	r.expect("released", left)

	var damaged []string
	store.Change(func(objects map[string][]byte) {
		for name, object := range objects {
			if strings.Contains(name, "log/") && bytes.Contains(object, []byte("250      ")) {
				damaged, object[len(object)/2] = append(damaged, name), ^object[len(object)/2]
			}
		}
	})
	if _, _, err := runRaftmq(t, "", r.args(r.restoreCommand("t", "--into cut --from "+days[2]))...); err == nil ||
		!slices.ContainsFunc(damaged, func(name string) bool { return strings.Contains(err.Error(), name+" has") }) {
		t.Errorf("%s is damaged, and the command says: %v", damaged, err)
	}
	if got := bodiesOf(t, r.conns, "cut"); !strings.HasPrefix(numbers(200, 250), got) || got == "" {
		t.Errorf("before the damage it has copied %s", got)
	}
	r.restore("t", "--into last --from "+days[3])
	r.expect("last", numbers(300, 400))
}

// Without an offset, a stopped consumer group would begin at the end as soon as the copies are no longer recent.
func TestRestoredTopicHasItsConsumerGroupsAgain(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3))
	r.run("", "topic create t --queues 1")
	r.run(numbered(0, 10, 0), "produce --topic t")
	r.run("x\n", "produce --topic other")
	r.run("", "consume --topic t --group stopped --from first --max 1")
	r.run("", "consume --topic other --group unrelated --from first --max 1")
	r.run("", "topic delete t")
	r.backUp()
	c := connectTo(t, r.address)
	r.restore("t", "--dry-run", "get the copies: stopped")
	c.expectOffset("stopped", "")
	r.restore("t", "")
	c.expectOffset("stopped", "10")
	c.expectOffset("unrelated", "")
	r.run("", "consume --topic t --group stopped --max 4", "0 1 2 3")
	r.restore("t", "")
	c.expectOffset("stopped", "14")
}

// Backups are a week apart, and the cluster keeps messages for three days.
func TestRestoreAcrossGapsBetweenPoints(t *testing.T) {
	t.Parallel()
	r := newRestoring(t, freePorts(t, 3))
	r.run("", "topic create t --queues 1")
	for week := range 3 {
		r.run(numbered(10*week, 10*week+10, 0), "produce --topic t")
		r.run("", "cluster backup --backup-keep 90d "+r.place)
		saved := nodeStatusOf(r.address).LogMax
		r.run(numbered(0, 100, 6000), "produce --topic other")
		r.setClock(time.Duration(week+1) * 7 * 24 * time.Hour)
		r.restart()
		testkit.Eventually(t, "the week has expired", func() bool {
			r.ask(remoting.RequestDeleteExpiredCommitLog, nil)
			return nodeStatusOf(r.address).LogMin > saved
		})
	}
	said := r.run("", r.restoreCommand("t", "--into all --from 1h"))
	r.expect("all", numbers(0, 30))
	if strings.Count(said, "the backup has a gap") != 2 || strings.Contains(said, "has nothing from before") {
		t.Errorf("the command does not name two gaps:\n%s", said)
	}
}
