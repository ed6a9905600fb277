package transaction

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

func TestATieredTransactionStaysOpenForTheRetentionOfItsTopic(t *testing.T) {
	for name, c := range map[string]struct {
		tiered, retention string
		hours             int
	}{
		"a longer retention":     {"true", "5h", 5},
		"a shorter retention":    {"true", "1h", 2},
		"without tiered storage": {"false", "5h", 2},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			for _, put := range []command.KVPut{
				{Namespace: metadata.SettingsNamespace, Key: metadata.TieredStorageSetting, Value: c.tiered},
				{Namespace: metadata.AttributesNamespace, Key: "T", Value: "reserve.time=" + c.retention},
			} {
				if err := m.tables.PutKV(put); err != nil {
					t.Fatal(err)
				}
			}
			s := m.service(func(c *setup) { c.MaxAge = 2 * time.Hour })
			m.half(1, "")
			for range c.hours - 1 {
				m.wantAsked("before the limit", m.after(time.Hour, s), 0)
			}
			m.wantAsked("at the limit", m.after(time.Hour, s))
			m.givenUp(1)
		})
	}
}
