package metadata

import (
	"maps"
	"testing"

	"raftmq/fsm/command"
)

func TestARestoreKeepsTheMarkOfAnEarlierRollback(t *testing.T) {
	for position, wantFirst := range map[int64]int64{99: 99, 100: 100, 101: 100} {
		tables := filled(t)
		mustChange(t, tables, RollbackAt(100))
		for _, id := range []string{"c1-2-a", "c1-3-b"} { // The second restore finds the first one pending.
			mustChange(t, tables, command.NodePut{ID: "n1", ClientAddr: "n1:1"})
			if err := tables.Detach(id); err != nil {
				t.Fatal(err)
			}
			if got, _ := tables.Rollback(); got != RollbackPending {
				t.Fatalf("the restored tables have a rollback at %d", got)
			}
		}
		mustChange(t, tables, tables.AddRollback(position)...)
		first, _ := tables.Rollback()
		if latest, _ := tables.LatestRollback(); first != wantFirst || latest != position {
			t.Errorf("the mark reaches from %d to %d, want from %d to %d", first, latest, wantFirst, position)
		}
	}
}

func TestARepeatedRollbackStoresNothingNew(t *testing.T) {
	tables := filled(t)
	mustChange(t, tables, tables.AddRollback(100)...)
	before := tables.KVNamespace(RemovedNamespace)
	mustChange(t, tables, tables.AddRollback(100)...)
	if after := tables.KVNamespace(RemovedNamespace); !maps.Equal(after, before) {
		t.Errorf("the keys %v have become %v", before, after)
	}
}
