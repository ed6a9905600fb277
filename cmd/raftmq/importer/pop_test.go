package importer

import (
	"math"
	"path/filepath"
	"strings"
	"testing"

	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
)

func TestImportTakesPopOver(t *testing.T) {
	o := history(t, "5.3.3-pop")
	s, tables := imported(t, o, "group workers: 3 messages")
	due := tables.Pop.Due(math.MaxInt64, 100)
	if len(due) != 1 || due[0].Key != inflight.KeyOf("workers", "Jobs", 0) || len(due[0].Leaving) != 3 {
		t.Errorf("to be delivered again: %+v", due)
	}
	next, _ := tables.Pop.Next(inflight.KeyOf("slow", "%RETRY%slow_Jobs", 0))
	if waiting := s.MaxOffset("%RETRY%slow_Jobs", 0) - next; next < 0 || waiting != 2 {
		t.Errorf("%d messages wait in the retry topic from offset %d on", waiting, next)
	}
	if m, _ := tables.Pop.Mode(inflight.Subscription{Topic: "Jobs", Group: "workers"}); !m.Pop {
		t.Errorf("the modes are %+v", tables.Pop.Modes())
	}
	ledger, _ := tables.KV(metadata.GroupSettingsNamespace, "ledger")
	payments, _ := tables.KV(metadata.AttributesNamespace, "Payments")
	if !strings.Contains(ledger, `"consumeMessageOrderly":true`) || payments != "message.type=FIFO" {
		t.Errorf("group ledger has %q, topic Payments has %q", ledger, payments)
	}

	write(t, filepath.Join(o.Store, "kvStore", "CURRENT"), "")
	refused(t, o, "kvStore may hold messages", "--ignore pop")
}

func TestImportTakesPrioritiesOver(t *testing.T) {
	o := history(t, "5.3.3-pop")
	replace(t, filepath.Join(o.Store, "config", "topics.json"), `"FIFO"`, `"PRIORITY"`)
	replace(t, filepath.Join(o.Store, "config", "subscriptionGroup.json"), `"groupName":"workers"`,
		`"groupName":"workers","attributes":{"priority.factor":"80","colour":"red"}`)
	_, tables := imported(t, o, "group workers: colour=red")
	factor := tables.GroupExtensions("workers").PriorityFactor
	if kind := tables.MessageType("Payments"); kind != metadata.Priority || factor == nil || *factor != 80 {
		t.Errorf("the type is %q and the factor %v", kind, factor)
	}
}
