package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"

	"raftmq/fsm/command"
)

const (
	outcomeSection = 8
	// maxRuns bounds each of the lists of an outcomePart. Replicas differ unless all have the same bound.
	maxRuns = 1 << 16
)

// ErrSettled refuses to resume a transaction that was given up, and has been resumed or has ended since.
var ErrSettled = errors.New("metadata: the transaction is no longer given up")

var errOutcomes = errors.New("metadata: the outcomes of transactions are malformed")

// outcomePart records how transactions have ended, from command.LevelOutcomes on. A transaction that is given up has a
// copy in TRANS_CHECK_MAX_TIME_TOPIC, so that queue without the settled copies is the list of them.
type outcomePart struct {
	mu sync.RWMutex
	// halves has outcomes by the queue offset of the half message. Beyond maxRuns, the oldest are forgotten.
	halves runs
	// presumed has instead the outcomes of those whose rollback was presumed at some time. They are few, so other
	// transactions do not push them out before their producers commit.
	presumed runs
	// settled has the copies whose transaction was committed, rolled back or resumed after all. Beyond maxRuns, the
	// oldest gap is closed, so that no copy is ever settled twice.
	settled runs
}

// run is the queue offsets [from, to), which have the same outcome.
type run struct {
	from, to int64
	outcome  command.Outcome // 0 among the settled copies
	copy     int64           // with GivenUp: the queue offset of the first copy, which the others follow
}

// part returns the part of a run between two offsets.
func (r run) part(from, to int64) run {
	if r.outcome == command.GivenUp {
		r.copy += from - r.from
	}
	r.from, r.to = from, to
	return r
}

// runs ascend and do not overlap.
type runs []run

// find returns the first run that ends after an offset, and whether it has the offset.
func (s runs) find(offset int64) (i int, has bool) {
	i = sort.Search(len(s), func(i int) bool { return s[i].to > offset })
	return i, i < len(s) && s[i].from <= offset
}

// put sets what is known of one offset.
func (s runs) put(offset int64, outcome command.Outcome, copy int64) runs {
	i, has := s.find(offset)
	if has {
		old := s[i]
		if s = slices.Delete(s, i, i+1); offset+1 < old.to {
			s = slices.Insert(s, i, old.part(offset+1, old.to))
		}
		if old.from < offset {
			s, i = slices.Insert(s, i, old.part(old.from, offset)), i+1
		}
	}
	return slices.Insert(s, i, run{offset, offset + 1, outcome, copy}).join(i + 1).join(i)
}

// join adds a run to the one before it, if it continues that one.
func (s runs) join(i int) runs {
	if i == 0 || i == len(s) || s[i-1].part(s[i-1].to, s[i].to) != s[i] {
		return s
	}
	s[i-1].to = s[i].to
	return slices.Delete(s, i, i+1)
}

// HalfOutcome returns how the transaction of a half message has ended, or 0 if it is open or that is not recorded.
func (t *BrokerGroup) HalfOutcome(half int64) command.Outcome {
	outcome, _ := t.outcomes.of(half)
	return outcome
}

// GivenUpAmong counts the copies between two offsets of TRANS_CHECK_MAX_TIME_TOPIC whose transactions are still given
// up, and returns the offset of the last of them.
func (t *BrokerGroup) GivenUpAmong(first, end int64) (count, last int64) {
	p := &t.outcomes
	p.mu.RLock()
	defer p.mu.RUnlock()
	count, last = end-first, end-1
	for i, _ := p.settled.find(first); i < len(p.settled) && p.settled[i].from < end; i++ {
		r := p.settled[i]
		if count -= min(r.to, end) - max(r.from, first); r.to >= end {
			last = r.from - 1
		}
	}
	return count, last
}

// NextGivenUp returns the first offset of TRANS_CHECK_MAX_TIME_TOPIC, from one on, whose copy is not settled.
func (t *BrokerGroup) NextGivenUp(from int64) int64 {
	p := &t.outcomes
	p.mu.RLock()
	defer p.mu.RUnlock()
	if i, has := p.settled.find(from); has {
		return p.settled[i].to // runs that touch are joined
	}
	return from
}

// CopyOfHalf returns the queue offset of the copy of a half message, if it is recorded as given up.
func (t *BrokerGroup) CopyOfHalf(half int64) (copy int64, ok bool) {
	outcome, copy := t.outcomes.of(half)
	return copy, outcome == command.GivenUp
}

// HalfOfCopy is the reverse of CopyOfHalf. It looks through all recorded outcomes.
func (t *BrokerGroup) HalfOfCopy(copy int64) (half int64, ok bool) {
	p := &t.outcomes
	p.mu.RLock()
	defer p.mu.RUnlock()
	for i := range p.halves {
		if r := &p.halves[i]; r.outcome == command.GivenUp && r.copy <= copy && copy-r.copy < r.to-r.from {
			return r.from + copy - r.copy, true
		}
	}
	return 0, false
}

func (p *outcomePart) of(half int64) (outcome command.Outcome, copy int64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for _, list := range [...]runs{p.presumed, p.halves} {
		if i, has := list.find(half); has {
			return list[i].outcome, list[i].part(half, half+1).copy
		}
	}
	return 0, 0
}

func (p *outcomePart) isSettled(copy int64) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	_, has := p.settled.find(copy)
	return has
}

// note records an outcome. The oldest ones are forgotten first, so that an adopted one lasts until the next.
func (p *outcomePart) note(half int64, outcome command.Outcome, copy int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	list := &p.halves
	if _, has := p.presumed.find(half); has || outcome == command.Presumed {
		list = &p.presumed
	}
	*list = (*list)[max(0, len(*list)-(maxRuns-2)):].put(half, outcome, copy)
}

func (p *outcomePart) settle(copy int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.settled = p.settled.put(copy, 0, 0); len(p.settled) > maxRuns {
		p.settled[1].from = p.settled[0].from
		p.settled = p.settled[1:]
	}
}

// endTransaction stores the records and ends the half message, or does neither. A transaction that was given up or
// presumed may end once more.
func (t *BrokerGroup) endTransaction(c command.Command, log command.Log) (r command.Result, err error) {
	e, err := c.TransactionEnd()
	if err != nil {
		return r, err
	}
	was, copy := t.outcomes.of(e.Half)
	late := was == command.GivenUp && e.Outcome != command.GivenUp && !t.outcomes.isSettled(copy)
	decided := was == command.Presumed && (e.Outcome == command.Committed || e.Outcome == command.RolledBack)
	if !late && !decided {
		if r.Err = t.CheckHalf(e.Half); r.Err != nil {
			return r, nil
		}
	}
	if r, err = log.Append(e.Records, e.Count); r.Err != nil || err != nil {
		return r, err
	}
	switch {
	case t.Level() < command.LevelOutcomes:
	case e.Outcome == command.GivenUp:
		t.outcomes.note(e.Half, e.Outcome, r.QueueOffset)
	default:
		t.outcomes.note(e.Half, e.Outcome, 0)
	}
	if late {
		t.outcomes.settle(copy)
	} else if !decided {
		t.EndHalf(e.Half) // after the outcome, which whoever sees the end looks at next
	}
	return r, nil
}

func (t *BrokerGroup) adoptTransaction(a command.TransactionAdopt) error {
	if a.Half < 0 || a.Copy < 0 {
		return errOutcomes
	}
	if t.HalfEnded(a.Half) && t.HalfOutcome(a.Half) == 0 {
		t.outcomes.note(a.Half, command.GivenUp, a.Copy)
	}
	return nil
}

func (p *outcomePart) Commands() command.Handlers {
	return command.Handlers{command.KindTransactionResume: p.resume}
}

func (p *outcomePart) resume(c command.Command, log command.Log) (r command.Result, err error) {
	resume, err := c.TransactionResume()
	if err != nil {
		return r, err
	}
	if p.isSettled(resume.Copy) {
		return command.Result{Err: fmt.Errorf("%w: copy %d", ErrSettled, resume.Copy)}, nil
	}
	if r, err = log.Append(resume.Record, 1); r.Err == nil && err == nil {
		p.settle(resume.Copy)
	}
	return r, err
}

// Capture writes the outcomes, the settled copies and, if there are any, the presumed outcomes, as unsigned varints.
// Each list is the number of its runs, and of each run the distance from the one before, the length, the outcome and
// the copy.
func (p *outcomePart) Capture() func([]byte) []byte {
	p.mu.RLock()
	defer p.mu.RUnlock()
	halves, settled, presumed := slices.Clone(p.halves), slices.Clone(p.settled), slices.Clone(p.presumed)
	return func(dst []byte) []byte {
		if len(halves)+len(settled)+len(presumed) > 0 {
			dst = settled.append(halves.append(dst))
		}
		if len(presumed) > 0 {
			dst = presumed.append(dst)
		}
		return dst
	}
}

func (s runs) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	end := int64(0)
	for _, r := range s {
		for _, n := range [...]int64{r.from - end, r.to - r.from, int64(r.outcome), r.copy} {
			dst = binary.AppendUvarint(dst, uint64(n))
		}
		end = r.to
	}
	return dst
}

func (p *outcomePart) Restore(section []byte) (func(), error) {
	var halves, settled, presumed runs
	if len(section) > 0 {
		var first, second bool
		halves, section, first = decodeRuns(section, command.Committed, command.GivenUp)
		settled, section, second = decodeRuns(section, 0, 0)
		third := true
		if len(section) > 0 {
			presumed, section, third = decodeRuns(section, command.Committed, command.Presumed)
		}
		if !first || !second || !third || len(section) > 0 {
			return nil, errOutcomes
		}
	}
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.halves, p.settled, p.presumed = halves, settled, presumed
	}, nil
}

// decodeRuns reads a list whose outcomes are within a range.
func decodeRuns(b []byte, least, most command.Outcome) (s runs, rest []byte, ok bool) {
	ok = true
	next := func(limit int64) int64 {
		n, size := binary.Uvarint(b)
		if ok = ok && size > 0 && n <= uint64(limit); !ok {
			return 0
		}
		b = b[size:]
		return int64(n)
	}
	for count, end := next(maxRuns), int64(0); count > 0 && ok; count-- {
		from := end + next(math.MaxInt64-end)
		end = from + next(math.MaxInt64-from)
		r := run{from, end, command.Outcome(next(int64(most))), next(math.MaxInt64 - (end - from))}
		s, ok = append(s, r), ok && r.from < r.to && r.outcome >= least
	}
	return s, b, ok
}
