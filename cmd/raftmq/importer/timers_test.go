package importer

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/inspect"
	"raftmq/commitlog/record"
	"raftmq/fsm/backup"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/timer"
)

func TestImportKeepsWaitingTimers(t *testing.T) {
	o := history(t, "5.3.3-pop")
	o.Ignore = []string{lossPop}
	s, tables := imported(t, o, "Orders: 2 timer messages")
	var bodies []string
	err := timer.New(timer.Config{Store: s, Tables: tables}).Each(t.Context(), func(due int64, v record.View) bool {
		if topic, _, _ := record.RealQueue(v.Properties()); string(topic) != "Orders" || due%1000 != 0 {
			t.Errorf("a message for %s is due at %d", topic, due)
		}
		bodies = append(bodies, string(v.Body()))
		return true
	})
	if err != nil || !slices.Equal(bodies, []string{"timer 7200", "timer 9000"}) {
		t.Fatalf("waiting are %q: %v", bodies, err)
	}
}

func timerRecord(topic, key, more string) *record.Message {
	return &record.Message{
		Topic:      []byte(topic),
		Body:       []byte(key),
		Properties: []byte("REAL_TOPIC\x01T\x02REAL_QID\x010\x02TIMER_OUT_MS\x015000\x02UNIQ_KEY\x01" + key + more),
	}
}

// A timer message waits until it is delivered or recalled, however late that is.
func TestWhichTimersWait(t *testing.T) {
	const rolled = "\x02TIMER_ROLL_TIMES\x011"
	found := newTimers()
	for _, m := range []*record.Message{
		timerRecord(record.TimerTopic, "late", ""), timerRecord(record.TimerTopic, "late", rolled),
		timerRecord(record.TimerTopic, "delivered", ""), timerRecord("T", "delivered", ""),
		timerRecord(record.TimerTopic, "recalled", ""),
		timerRecord(record.TimerTopic, "x", "\x02TIMER_DEL_UNIQKEY\x01T+recalled"),
		timerRecord(record.TimerTopic, "recalled", rolled),
		timerRecord(record.TimerTopic, "deleted", "\x02REAL_TOPIC\x01Gone"),
		timerRecord(record.TimerTopic, "large", "\x02pad\x01"+strings.Repeat("x", 900)),
	} {
		found.add(m)
	}
	tables, r := metadata.New(), &report{}
	_ = tables.PutSettings(command.Settings{ClusterName: "c", BrokerName: "b"})
	if err := tables.PutTopic(command.TopicPut{Topic: command.TopicConfig{TopicName: "T"}}); err != nil {
		t.Fatal(err)
	}
	found.check(tables, 1024, r)
	for k, w := range found.waiting {
		if k.uniqueKey != "late" || k.due() != 6000 || w.times != 1 {
			t.Errorf("waiting: %+v, %+v", k, w)
		}
	}
	if err := r.err(); len(found.waiting) != 1 || err == nil || !strings.Contains(err.Error(), "message large") {
		t.Errorf("%d messages wait; obstacles: %v", len(found.waiting), err)
	}
}

// The second run finds what the first one has appended, as after an interruption.
func TestTimersAreAppendedAcrossSegmentsAndOnlyOnce(t *testing.T) {
	const segmentSize = 1024
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, backup.LogDir), 0o755); err != nil {
		t.Fatal(err)
	}
	var runs [2][]backup.File
	for run := range runs {
		log := &logContent{queues: map[queueKey]*queue{}, timers: newTimers()}
		var segment []byte
		for i, key := range []string{"a", "b", "c", "d"} {
			m := timerRecord(record.TimerTopic, key, "")
			m.QueueOffset, m.PhyOffset = int64(i), int64(len(segment))
			log.timers.add(m)
			segment = record.Append(segment, m)
		}
		log.end = int64(len(segment))
		first := backup.File{Name: backup.SegmentName(0), Length: log.end}
		if run == 0 {
			write(t, filepath.Join(dir, first.Name), string(segment))
		}
		var err error
		if runs[run], err = appendTimers(t.Context(), dir, segmentSize, []backup.File{first}, log); err != nil {
			t.Fatal(err)
		}
	}
	copied, err := openCopy(dir, segmentSize)
	if err != nil || len(runs[0]) != 2 || !slices.Equal(runs[0], runs[1]) {
		t.Fatalf("segments %+v: %v", runs, err)
	}
	var bodies []byte
	err = copied.Records(inspect.RecordFilter{}, func(r *inspect.Record) error {
		bodies = append(bodies, r.Body...)
		return nil
	}, func(f inspect.Finding) { t.Errorf("%+v", f) })
	if err != nil || !bytes.Equal(bodies, []byte("abcdabcd")) {
		t.Fatalf("the log has %q: %v", bodies, err)
	}
}
