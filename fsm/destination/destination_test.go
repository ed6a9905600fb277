package destination_test

import (
	"errors"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/destination"
	"raftmq/fsm/metadata"
)

// checkedLog counts the checks for damage, and gives each the same result.
type checkedLog struct {
	checks int
	damage error
}

func (l *checkedLog) DamageAt(int64) error {
	l.checks++
	return l.damage
}

func TestOnlyAnUnknownDestinationIsCheckedForDamage(t *testing.T) {
	tables := metadata.New()
	if err := tables.PutSettings(command.Settings{ClusterName: "C", BrokerName: "B"}); err != nil {
		t.Fatal(err)
	}
	if err := tables.PutTopic(command.TopicPut{Topic: command.TopicConfig{TopicName: "T"}}); err != nil {
		t.Fatal(err)
	}
	damaged := errors.New("damaged")
	var checker destination.Checker
	for i, c := range []struct {
		topic  string
		log    checkedLog
		want   error
		checks int
	}{
		{topic: "T"},
		{topic: "deleted", log: checkedLog{damage: damaged}, want: damaged, checks: 1},
		{topic: "deleted", checks: 1},
		{topic: "deleted"}, // An intact record has named it.
		{topic: "other", checks: 1},
		{checks: 1},
		{log: checkedLog{damage: damaged}, want: damaged, checks: 1},
	} {
		m := record.Message{Topic: []byte(record.ScheduleTopic)}
		if c.topic != "" {
			m.Properties = record.AppendProperty(nil, record.PropertyRealTopic, c.topic)
			m.Properties = record.AppendProperty(m.Properties, record.PropertyRealQueueID, "0")
		}
		err := checker.Check(&c.log, tables, record.Append(nil, &m))
		if !errors.Is(err, c.want) || c.log.checks != c.checks {
			t.Errorf("record %d has the error %v after %d checks, want %v and %d", i, err, c.log.checks, c.want,
				c.checks)
		}
	}
}
