package tier

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
)

func (a *archive) wantMissing(want ...Fault) {
	a.t.Helper()
	if got, err := NewInspector(a.watched, a.Tables).Missing(a.t.Context()); err != nil || !slices.Equal(got, want) {
		a.t.Errorf("missing: %v, %v, want %v", got, err, want)
	}
}

func TestOnlyTheObjectsThatAListLeavesInDoubtAreRead(t *testing.T) {
	withArchive(t, func(a *archive) {
		var indexes, data []string
		for range 5 {
			row := a.move(queueT)
			indexes, data = append(indexes, IndexName(row)), append(data, a.dataName(row))
		}
		a.wantMissing()
		a.wantReads()
		stored := a.bucket.objects
		a.remove(data[0])
		stored[data[1]] = stored[data[1]][1:]
		a.watched.archived = data[2]
		// An abandoned upload has left as many bytes as the missing index had.
		stored[objectName(a.Tables.Tier().Segments[3], 2, 0)] = stored[indexes[3]]
		a.remove(indexes[3])
		a.wantMissing(Fault{data[0], "is missing", true}, Fault{data[1], "is damaged", true},
			Fault{data[2], "is archived", false}, Fault{indexes[3], "is missing", true})
		a.wantReads("index 0", "data 0", "index 1", "data 1", "data 1", "index 2", "data 2", "index 3")
	})
}

func TestAnObjectThatIsNoLongerNeededHasNoFault(t *testing.T) {
	withArchive(t, func(a *archive) {
		dropped, expired := a.move(queueT), a.move(queueT)
		names := []string{IndexName(dropped), a.dataName(expired)}
		a.move(queueT)
		a.remove(names...)
		a.cut("T", 2)
		a.change(command.TierDrop{Segments: []int64{dropped.From}})
		for _, name := range names {
			_, fault, err := NewInspector(a.watched, a.Tables).checkNamed(a.t.Context(), name)
			if fault != nil || err != nil {
				a.t.Errorf("%s has the result %v, %v", name, fault, err)
			}
		}
		a.wantReads("index 1")
	})
}

func TestTheBlocksOfAnEarlierTopicOfTheSameNameDoNotCount(t *testing.T) {
	withArchive(t, func(a *archive) {
		first, lost := a.move(queueU), a.move(queueT, queueU)
		a.move(queueT, queueU)
		a.remove(a.dataName(first))
		a.change(command.TopicDelete{Topic: "U"})
		a.move(queueT)
		a.wantMissing()
		for range 2 { // The first trim notes the deleted topic, and the second frees its offsets.
			a.Tables.FreeDeletedTopics(a.Store, 4*segmentSize, 4*segmentSize)
		}
		delete(a.sent, queueU)
		a.move(queueU, queueU)
		a.wantMissing()
		a.remove(IndexName(lost))
		got, err := a.verifier().AcceptLoss(a.t.Context(), []string{IndexName(lost)}, true)
		if q := a.Tables.TieredQueue("U", 0); err != nil || !maps.Equal(got, map[string]int64{"T": 1}) || q.First != 0 {
			a.t.Errorf("the loss is %v, %v, and the new topic has %+v", got, err, q)
		}
	})
}

func TestOnlyAFewSegmentsAreInspectedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		err := inspectEach(t.Context(), make([]int, 2*inspectAtOnce), func(context.Context, int) error {
			time.Sleep(time.Second)
			return nil
		})
		if err != nil || time.Since(began) != 2*time.Second {
			t.Errorf("the result is %v after %v, want two turns of a second", err, time.Since(began))
		}
	})
}
