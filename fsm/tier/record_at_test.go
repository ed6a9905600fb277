package tier

import (
	"errors"
	"slices"
	"testing"

	"raftmq/commitlog/store"
	"raftmq/fsm/queues"
)

// fetchedRecord repeats a lookup once if that has started a fetch.
func fetchedRecord(s *Source, phyOffset int64) ([]byte, error) {
	found, _, err := s.RecordAt(phyOffset)
	if errors.Is(err, queues.ErrFetching) {
		settle()
		found, _, err = s.RecordAt(phyOffset)
	}
	return found, err
}

func TestARecordIsFoundOnlyAtItsBeginning(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueU, queueT, queueU)
		a.move(queueU, queueT)
		s := a.source(1 << 20)
		for _, v := range slices.Concat(a.sent[queueT], a.sent[queueU]) {
			if got, err := fetchedRecord(s, v.PhyOffset()); err != nil || !slices.Equal(got, v) {
				a.t.Errorf("physical offset %d has %q, %v", v.PhyOffset(), got, err)
			}
			if got, err := fetchedRecord(s, v.PhyOffset()+1); !errors.Is(err, store.ErrNotFound) {
				a.t.Errorf("physical offset %d+1 has %q, %v", v.PhyOffset(), got, err)
			}
		}
		a.wantReads("index 0", "page 0", "data 0", "data 0", "index 1", "page 1", "data 1", "data 1")
	})
}

func TestALookupDownloadsNoExpiredMessageAndNothingOutsideTheTier(t *testing.T) {
	withArchive(t, func(a *archive) {
		a.move(queueT, queueU)
		a.cut("T", 1)
		s := a.source(1 << 20)
		if _, err := fetchedRecord(s, 0); !errors.Is(err, store.ErrNotFound) {
			a.t.Errorf("an expired message has the result %v", err)
		}
		a.wantReads("index 0", "page 0")
		_, _, want := a.Store.RecordAt(segmentSize)
		if _, _, err := s.RecordAt(segmentSize); err == nil || err.Error() != want.Error() {
			a.t.Errorf("beyond the tier, the result is %v, want %v", err, want)
		}
	})
}
