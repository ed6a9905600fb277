package metadata

import (
	"bytes"
	"testing"

	"raftmq/fsm/command"
)

func trimOf(from, expiredTo, to, millis int64, losses ...command.Loss) command.LogTrim {
	d := &command.Deletion{From: from, ExpiredTo: expiredTo, Millis: millis, Losses: losses}
	return command.LogTrim{MinOffset: to, Deletion: d}
}

const goldenLosses = `{"trimmedTo":300,"bytes":{"age":150,"disk":150},"messages":{"age":9,"disk":6},` +
	`"forcedMillis":2000,"groups":[{"group":"a","topic":"t","byAge":2,"lastMillis":1000},` +
	`{"group":"b","topic":"t","byAge":7,"byDisk":5,"lastMillis":2000},` +
	`{"group":"b","topic":"u","byDisk":1,"lastMillis":2000}]}`

func TestLossesAreRecordedOnce(t *testing.T) {
	first := trimOf(0, 100, 100, 1000, command.Loss{Group: "b", Topic: "t", ByAge: 4},
		command.Loss{Group: "a", Topic: "t", ByAge: 2})
	second := trimOf(100, 150, 300, 2000, command.Loss{Group: "b", Topic: "u", ByDisk: 1},
		command.Loss{Group: "b", Topic: "t", ByAge: 3, ByDisk: 5})
	tb := New()
	if tb.Trimmed(first); tb.Losses().TrimmedTo != 0 {
		t.Fatal("a cluster of an older level has recorded a loss")
	}
	tb.level.Store(int64(command.LevelLosses))
	for _, trim := range []command.LogTrim{first, first, second, first, second} {
		tb.Trimmed(trim)
	}
	if got := tb.losses.Capture()(nil); string(got) != goldenLosses {
		t.Fatalf("the section is %s", got)
	}
	exported, _ := tb.Export()
	other := New()
	if err := other.Import(exported); err != nil || len(other.Losses().Of("b")) != 2 {
		t.Fatalf("imported %+v: %v", other.Losses(), err)
	}
	_ = other.DeleteGroup(command.GroupDelete{Group: "b"})
	if l := other.Losses(); len(l.Groups) != 1 || len(l.Of("a")) != 1 || l.Messages.Disk != 6 {
		t.Errorf("after the deletion of a group: %+v", l)
	}
}

func TestALossThatCrossesTheDeletionOfItsConsumerGroup(t *testing.T) {
	const level = command.LevelNoOrphanedLosses
	for level, wantRows := range map[command.Level]int{level - 1: 1, level: 0} { // Older replicas keep the row.
		tb := New()
		tb.level.Store(int64(level))
		mustChange(t, tb, command.GroupPut{Group: command.DefaultGroup("stays")})
		tb.Trimmed(trimOf(0, 100, 100, 1000, command.Loss{Group: "deleted", Topic: "t", ByAge: 1},
			command.Loss{Group: "stays", Topic: "t", ByAge: 2}, command.Loss{Topic: "waiting", ByAge: 4}))
		l := tb.Losses()
		if len(l.Of("deleted")) != wantRows || len(l.Of("stays")) != 1 || len(l.Of("")) != 1 || l.Messages.Age != 7 {
			t.Errorf("at level %d, the losses are %+v", level, l)
		}
	}
}

func FuzzLossSection(f *testing.F) {
	f.Add([]byte(goldenLosses))
	f.Add([]byte(`{"trimmedTo":-1}`))
	f.Fuzz(func(t *testing.T, section []byte) {
		var p, again lossPart
		install, err := p.Restore(section)
		if err != nil {
			return
		}
		install()
		written := p.Capture()(nil)
		if install, err = again.Restore(written); err != nil {
			t.Fatal(err)
		}
		if install(); !bytes.Equal(again.Capture()(nil), written) {
			t.Fatalf("%q does not survive a snapshot", written)
		}
	})
}
