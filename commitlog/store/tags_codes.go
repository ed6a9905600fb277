package store

import (
	"errors"
	"fmt"

	"raftmq/commitlog/mappedfile"
)

// ErrNoUnits means that the units which TagsCodes is asked for are trimmed, not dispatched yet, or being rebuilt.
var ErrNoUnits = errors.New("store: the consume queue does not have these units now")

// TagsCodes fills codes with the tags codes of a queue's units from an offset on. It does not read the log, so it does
// not notice a damaged unit.
func (s *Store) TagsCodes(topic string, queueID int32, offset int64, codes []int64) (err error) {
	b := s.boundsOf(topic, queueID)
	if s.replacing.Load() || b.queue == nil || offset < b.min || offset+int64(len(codes)) > b.readable {
		return fmt.Errorf("%w: %s/%d from %d", ErrNoUnits, topic, queueID, offset)
	}
	read := func() (err error) {
		defer mappedfile.CatchFault(mappedfile.ArmFault(), &err)
		view, err := b.queue.View(offset, len(codes))
		if err != nil {
			return err
		}
		defer view.Release()
		n := view.Units.Len()
		for i := range n {
			codes[i] = view.Units.At(i).TagsCode
		}
		offset, codes = offset+int64(n), codes[n:]
		return nil
	}
	for len(codes) > 0 && err == nil {
		err = read()
	}
	if err != nil && !s.repairQueue(b.queue, err) {
		s.readFailed(err)
	}
	return err
}
