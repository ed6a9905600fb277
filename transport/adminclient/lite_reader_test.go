package adminclient

import (
	"testing"
	"time"

	"raftmq/transport/api"
)

func TestABatchEndsWhereItsNameHasMoved(t *testing.T) {
	batch := func(name string, times ...int64) LiteBatch {
		b := LiteBatch{place: api.LiteRange{Name: name}}
		for _, millis := range times {
			b.Messages = append(b.Messages, Message{Stored: time.UnixMilli(millis)})
		}
		return b
	}
	got := oldestOfEachName([]LiteBatch{
		batch("back", 3), batch("back", 1, 2, 4, 6), batch("back", 5), batch("back"),
		batch("stays", 2, 8, 9),
		batch("tie", 7, 8), batch("tie", 7),
	})
	if len(got) != 3 || len(got[0].Messages) != 2 || len(got[1].Messages) != 3 || len(got[2].Messages) != 1 {
		t.Errorf("got %+v, want batches of 2, 3 and 1 messages", got)
	}
}
