package importer

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/golden"
	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/backup"
	"raftmq/fsm/metadata"
)

// history unpacks a store that comes with its broker.conf. The README of package golden says what happened to each.
func history(t *testing.T, name string) Options {
	dir := golden.Unpack(t, name)
	return Options{Store: filepath.Join(dir, "store"), BrokerConf: filepath.Join(dir, "broker.conf")}
}

func checkEnds(t *testing.T, s *store.Store, ends map[queueKey]int64) {
	t.Helper()
	for k, want := range ends {
		if got := s.MaxOffset(k.topic, k.id); got != want {
			t.Errorf("%s ends at %d, RocketMQ's at %d", k, got, want)
		}
	}
}

func checkOffset(t *testing.T, tables *metadata.Tables, group string, k queueKey, want int64) {
	t.Helper()
	if got, ok := tables.ConsumerOffset(group, k.topic, k.id); !ok || got != want {
		t.Errorf("%s is at %d of %s (%v), want %d", group, got, k, ok, want)
	}
}

var upgradedEnds = map[queueKey]int64{{"Orders", 0}: 15, {"Orders", 1}: 15, {"Again", 0}: 1, {"Again", 1}: 0,
	{"Later", 0}: 2, {record.ScheduleTopic, 17}: 2}

// TestImportUpgradedToDLedger: both logs are imported, with or without the broker's file, and deletions hold.
func TestImportUpgradedToDLedger(t *testing.T) {
	o := history(t, "4.9.4-upgraded")
	for _, o := range []Options{o, {Store: o.Store}} {
		s, tables := imported(t, o, "holds 42 messages", "6 queues end where", "Again/1: 2 messages",
			"Gone: 2 messages", "group billing in Again/1: 2 becomes 0", "not stopped cleanly")
		checkEnds(t, s, upgradedEnds)
		for offset, want := range map[int64]string{0: "plain 0", 5: "plain 5", 6: "dledger 0", 14: "dledger 8"} {
			if got := strings.TrimSpace(bodyOf(t, s, "Orders", 0, offset)); got != want {
				t.Errorf("message %d is %q, want %q", offset, got, want)
			}
		}
		if last, again := bodyOf(t, s, "Orders", 1, 14), bodyOf(t, s, "Again", 0, 0); last != "batch 2" ||
			again != "new 0" {
			t.Errorf("bodies %q and %q", last, again)
		}
		checkOffset(t, tables, "billing", queueKey{"Orders", 1}, 7)
		checkOffset(t, tables, "billing", queueKey{"Again", 1}, 0)
	}
	if src, err := inspect.Open(o.Store, inspect.Options{}); err != nil || src.Format != inspect.DLedger {
		t.Errorf("the store commands would take the older log for all: %+v, %v", src, err)
	}
}

// TestImportFindsMovedLogs: the broker's file says where the logs are, also in a copy of its folder.
func TestImportFindsMovedLogs(t *testing.T) {
	o, other := history(t, "4.9.4-upgraded"), t.TempDir()
	for from, to := range map[string]string{
		"commitlog":  filepath.Join(o.Store, "disk1"),
		"dledger-n0": filepath.Join(other, "dledger-n0"),
	} {
		if err := os.Rename(filepath.Join(o.Store, from), to); err != nil {
			t.Fatal(err)
		}
	}
	conf := read(t, o.BrokerConf) + "storePathCommitLog=/srv/rocketmq/store/disk1\n"
	write(t, o.BrokerConf, conf)
	refused(t, o, "Orders/0 ends at 6 in the log and at 15", "Later/0 ends at 0 in the log and at 2")
	write(t, o.BrokerConf, conf+"storePathDLedgerCommitLog="+other)
	s, _ := imported(t, o)
	checkEnds(t, s, upgradedEnds)
	o.CommitLog = []string{filepath.Join(o.Store, "disk2")}
	refused(t, o, "a folder of the commit log is missing")
}

func TestImportDamagedDLedger(t *testing.T) {
	const first, last = "dledger-n0/data/00000000000000065536", "dledger-n0/data/00000000000000131072"
	for name, tt := range map[string]struct {
		damage func(t *testing.T, o Options)
		says   string
	}{
		"a changed body": {func(t *testing.T, o Options) { flip(t, filepath.Join(o.Store, first), 20000) }, "damaged"},
		"a lost end":     {func(t *testing.T, o Options) { remove(t, filepath.Join(o.Store, last)) }, "was committed"},
		"a lost begin":   {func(t *testing.T, o Options) { remove(t, filepath.Join(o.Store, first)) }, "log lacks"},
		"zeros in the middle": {func(t *testing.T, o Options) {
			b := []byte(read(t, filepath.Join(o.Store, first)))
			clear(b[binary.BigEndian.Uint32(b[4:]):])
			write(t, filepath.Join(o.Store, first), string(b))
		}, "follows entry 0"},
		"changed back": {func(t *testing.T, o Options) {
			replace(t, o.BrokerConf, "enableDLegerCommitLog=true", "")
		}, "--ignore dledger-log"},
	} {
		t.Run(name, func(t *testing.T) {
			o := history(t, "4.9.4-upgraded")
			tt.damage(t, o)
			refused(t, o, tt.says)
		})
	}
	t.Run("a torn entry that was not committed", func(t *testing.T) {
		o := history(t, "4.9.4-upgraded")
		b := []byte(read(t, filepath.Join(o.Store, last)))
		end := 0
		for b[end+3] != 0 {
			end += int(binary.BigEndian.Uint32(b[end+4:]))
		}
		copy(b[end:], b[:200])
		write(t, filepath.Join(o.Store, last), string(b))
		s, _ := imported(t, o, "was not committed and is left out")
		checkEnds(t, s, upgradedEnds)
	})
}

// TestImportRocksDBConfig: JSON files from before the move to RocksDB are not taken for the broker's configuration.
func TestImportRocksDBConfig(t *testing.T) {
	o := history(t, "5.3.3-rocksdb")
	refused(t, o, "rocksDBConfigToJson", "config/consumerOffsets", "Late: 3 messages")
	refused(t, Options{Store: o.Store}, "--ignore rocksdb")
	for _, dir := range []string{"topics", "subscriptionGroups", "consumerOffsets"} {
		remove(t, filepath.Join(o.Store, "config", dir))
	}
	refused(t, o, "--ignore rocksdb")
	o.Ignore = []string{lossRocksDB}
	refused(t, o, "Late: 3 messages", "--ignore unknown-topics")

	o = history(t, "5.3.3-exported")
	o.Ignore = []string{lossRocksDB}
	s, tables := imported(t, o, "consume queues are in RocksDB")
	checkEnds(t, s, map[queueKey]int64{{"Early", 0}: 6, {"Late", 0}: 3})
	checkOffset(t, tables, "billing", queueKey{"Early", 0}, 3)
	checkOffset(t, tables, "billing", queueKey{"Late", 0}, 2)
	if _, ok := tables.Topic("Late"); !ok {
		t.Error("topic Late is missing")
	}
}

// TestImportNamesTimersAndPop: each is counted under its own name.
func TestImportNamesTimersAndPop(t *testing.T) {
	o := history(t, "5.3.3-pop")
	timers := "Orders: 2 timer messages"
	write(t, filepath.Join(o.Store, "config", "future.json"), `{"a":1}`)
	write(t, filepath.Join(o.Store, "commitlog", "00000000000000065536"), "")
	replace(t, filepath.Join(o.Store, "config", "delayOffset.json"), "9:0", "9:7")
	s, tables := imported(t, o, timers, "group workers: 3 messages", "group billing, topic Payments",
		"config/future.json", "billing in Orders/0: 40 becomes 5",
		"delay level 9 in SCHEDULE_TOPIC_XXXX/8: 7 becomes 1")
	checkEnds(t, s, map[queueKey]int64{{"Orders", 0}: 5, {"Jobs", 0}: 8, {"Payments", 0}: 3})
	checkOffset(t, tables, "billing", queueKey{"Orders", 0}, 5)
}

// TestImportTakesTheBrokersSettings: they come from its file, and the store shows when the delay levels are others.
func TestImportTakesTheBrokersSettings(t *testing.T) {
	o := history(t, "5.3.3-pop")
	o.Ignore = []string{lossTimers, lossPop}
	replace(t, filepath.Join(o.Store, "config", "topics.json"), `"topicConfigTable":{`,
		`"topicConfigTable":{"TBW102":{"perm":7,"writeQueueNums":8},`)
	_, tables := imported(t, o)
	c, _ := tables.Settings()
	levels := c.DelayLevels()
	if len(levels) != 20 || levels[8] != time.Hour || c.AutoCreateGroup || c.AutoCreateTopic {
		t.Errorf("settings %+v", c)
	}
	if _, ok := tables.Topic(record.AutoCreateTopic); ok {
		t.Error("topics would be created automatically")
	}

	refused(t, Options{Store: o.Store, Ignore: o.Ignore}, "level 9 was 1h and would be 5m", "level 20 would not exist")
	conf := read(t, o.BrokerConf)
	for line, says := range map[string]string{
		"messageDelayLevel=1s 2s 3s 4s 5s 6s 7s 8s 2h": "level 9 was 1h and would be 2h",
		"messageDelayLevel=1s soon":                    fmt.Sprintf("line %d", strings.Count(conf, "\n")+1),
		"brokerName=broker-b":                          "is it this broker's file?",
		"mappedFileSizeCommitLog=1073741824":           "is it this broker's file?",
		"brokerClusterName=Shop # ours":                "a line of its own",
	} {
		write(t, o.BrokerConf, conf+line)
		refused(t, o, says)
	}
}

// TestImportChecksItsCopy: a backup whose log has fewer messages than the source is noticed.
func TestImportChecksItsCopy(t *testing.T) {
	o, dir := history(t, "4.9.4-upgraded"), filepath.Join(t.TempDir(), "backup")
	o.Check, o.CheckSetting = true, func(string, string) error { return nil }
	if out, err := run(t, o, dir); err != nil || !strings.Contains(out, "would hold 42 messages") {
		t.Fatalf("%s%v", out, err)
	}
	if _, err := os.Stat(dir); err == nil {
		t.Fatal("--check has written")
	}
	p, err := newPlan(t.Context(), &o, &report{}, t.Output())
	if err == nil {
		err = p.write(t.Context(), dir, newManifest(&o, p.src, p.settings, p.log), t.Output())
	}
	if err != nil {
		t.Fatal(err)
	}
	flip(t, filepath.Join(dir, backup.SegmentName(goldenSegment)), 5000)
	err = checkCopy(t.Context(), dir, goldenSegment, p.log, nil)
	if err == nil || !strings.Contains(err.Error(), "Orders/0") {
		t.Errorf("a changed message: %v", err)
	}
}

// FuzzDLedger: whatever a file holds, only whole messages come out of it.
func FuzzDLedger(f *testing.F) {
	file := golden.Read(f, "4.9.4-upgraded")["store/dledger-n0/data/00000000000000131072"]
	for range 2 { // the entries of 9 kB would make the search slow
		file = file[binary.BigEndian.Uint32(file[4:]):]
	}
	f.Add(file[:600])
	f.Fuzz(func(t *testing.T, b []byte) {
		w := dledgerWalk{segmentSize: goldenSegment, visit: func(rec record.View, _ int64) error {
			if _, err := record.Check(rec, true); err != nil {
				t.Error(err)
			}
			return nil
		}}
		for in := bytes.NewReader(b); ; {
			if _, err := w.entry(in); err != nil || w.messages(0) != nil {
				return
			}
		}
	})
}

// FuzzConfigAndPop: no content of a configuration file or of a POP record makes its reader panic.
func FuzzConfigAndPop(f *testing.F) {
	for name, content := range golden.Read(f, "5.3.3-pop") {
		if strings.HasSuffix(name, ".json") {
			f.Add(content)
		}
	}
	f.Add([]byte(`{"bm":2,"c":"g","d":[0,1],"n":200,"pt":1,"q":0,"so":0,"t":"T"}`))
	f.Add([]byte(`{"topicConfigTable":{"a":null},"subscriptionGroupTable":{"b":null}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, readFile := range configReaders {
			var o object
			file := inspect.ConfigFile{}
			if file.JSON, file.Err = inspect.StandardJSON(b); parseConfig(file, &o) == nil {
				_ = readFile(&rocketTables{}, o)
				o.rest("file")
			}
		}
		p := newPops(&rocketTables{})
		for _, tag := range []string{"ck", "ack", "bAck"} {
			if !p.add(&record.Message{
				Topic:      []byte(record.TimerTopic),
				Body:       b,
				Properties: []byte("REAL_TOPIC\x01" + revivePrefix + "C\x02TAGS\x01" + tag),
			}) {
				t.Error("the record would count as a timer message")
			}
		}
	})
}

// TestImportQueueHistories: expired messages leave a queue's end where it was, and a queue that went back by a few
// offsets keeps the messages before them.
func TestImportQueueHistories(t *testing.T) {
	dir := golden.Unpack(t, "4.9.4-clean")
	whole, _ := imported(t, Options{Store: dir})
	remove(t, filepath.Join(dir, "commitlog", "00000000000000000000"))
	expired, _ := imported(t, Options{Store: dir})
	for id := range int32(4) {
		checkEnds(t, expired, map[queueKey]int64{{"GoldenA", id}: max(whole.MaxOffset("GoldenA", id), 1)})
	}

	var log []byte
	for i, offset := range []int64{0, 1, 2, 3, 2} {
		log = record.Append(log, &record.Message{
			Topic:       []byte("GoldenB"),
			Body:        fmt.Append(nil, "record ", i),
			QueueOffset: offset,
			PhyOffset:   int64(len(log)),
		})
	}
	remove(t, filepath.Join(dir, "commitlog"))
	remove(t, filepath.Join(dir, "consumequeue"))
	write(t, filepath.Join(dir, backup.SegmentName(0)), string(append(log, make([]byte, goldenSegment-len(log))...)))
	s, _ := imported(t, Options{Store: dir}, "GoldenB/0: 2 messages")
	checkEnds(t, s, map[queueKey]int64{{"GoldenB", 0}: 3})
	for offset, want := range []string{"record 0", "record 1", "record 4"} {
		if got := bodyOf(t, s, "GoldenB", 0, int64(offset)); got != want {
			t.Errorf("message %d is %q, want %q", offset, got, want)
		}
	}
}
