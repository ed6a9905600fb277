package metadata

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"sync"

	"raftmq/fsm/command"
)

// Refusals of the commands that relocate messages.
var (
	// ErrDelayProgress: the level has another progress, another leader has delivered the messages.
	ErrDelayProgress = errors.New("metadata: delay level has another progress")
	// ErrTransactionEnded: the half message has ended already.
	ErrTransactionEnded = errors.New("metadata: transaction has ended")
)

// progress is the part that records which delayed messages were delivered and which half messages have ended.
type progress struct {
	mu     sync.RWMutex
	delay  map[int]int64 // by level, next offset of the schedule queue
	halves halves
}

func (t *progress) Commands() command.Handlers {
	return command.Handlers{
		command.KindDelayDeliver:     t.deliverDelayed,
		command.KindTransactionCheck: command.JSON(t.NoteChecks),
	}
}

// deliverDelayed stores the records and moves the level's progress, or does neither.
func (t *progress) deliverDelayed(c command.Command, log command.Log) (r command.Result, err error) {
	d, err := c.DelayDeliver()
	if err != nil {
		return r, err
	}
	if r.Err = t.CheckDelay(d.Level, d.Expected); r.Err != nil {
		return r, nil
	}
	if r, err = log.Append(d.Records, d.Count); r.Err == nil && err == nil {
		t.AdvanceDelay(d.Level, d.Next)
	}
	return r, err
}

// CheckDelay rejects a delivery that does not begin at the level's progress.
func (t *progress) CheckDelay(level int, expected int64) error {
	if have := t.DelayProgress(level); have != expected {
		return fmt.Errorf("%w: level %d stands at %d, not %d", ErrDelayProgress, level, have, expected)
	}
	return nil
}

// AdvanceDelay sets a level's progress; the caller has checked it.
func (t *progress) AdvanceDelay(level int, next int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.delay[level] = next
}

// DelayProgress is the next offset of a level's schedule queue that was not delivered yet.
func (t *progress) DelayProgress(level int) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.delay[level]
}

// halves records which half messages have ended. Most end soon, so all below progress have ended,
// and those that ended above it form a few stretches: there are at most as many as open half
// messages.
type halves struct {
	progress int64
	ended    []stretch     // sorted, apart from each other and above progress
	checks   map[int64]int // open half messages that producers were asked about, and how often
}

// stretch is queue offsets [From, To).
type stretch struct {
	From int64 `json:"from"`
	To   int64 `json:"to"`
}

// find returns the first stretch that ends behind offset.
func (h *halves) find(offset int64) int {
	return sort.Search(len(h.ended), func(i int) bool { return h.ended[i].To > offset })
}

func (h *halves) hasEnded(offset int64) bool {
	i := h.find(offset)
	return offset < h.progress || i < len(h.ended) && h.ended[i].From <= offset
}

// end notes the end of an open half message.
func (h *halves) end(offset int64) {
	delete(h.checks, offset)
	i := h.find(offset)
	joinsBefore := i > 0 && h.ended[i-1].To == offset
	joinsAfter := i < len(h.ended) && h.ended[i].From == offset+1
	switch {
	case joinsBefore && joinsAfter:
		h.ended[i-1].To = h.ended[i].To
		h.ended = slices.Delete(h.ended, i, i+1)
	case joinsBefore:
		h.ended[i-1].To++
	case joinsAfter:
		h.ended[i].From--
	default:
		h.ended = slices.Insert(h.ended, i, stretch{offset, offset + 1})
	}
	h.compact()
}

// endBelow notes the end of everything below offset.
func (h *halves) endBelow(offset int64) {
	if offset <= h.progress {
		return
	}
	h.progress = offset
	maps.DeleteFunc(h.checks, func(o int64, _ int) bool { return o < offset })
	h.compact()
}

// compact moves progress over what has ended.
func (h *halves) compact() {
	n := 0
	for n < len(h.ended) && h.ended[n].From <= h.progress {
		h.progress = max(h.progress, h.ended[n].To)
		n++
	}
	h.ended = slices.Delete(h.ended, 0, n)
}

func (h *halves) clone() halves {
	return halves{h.progress, slices.Clone(h.ended), maps.Clone(h.checks)}
}

// CheckHalf rejects the end of a half message that has ended already.
func (t *progress) CheckHalf(offset int64) error {
	if t.HalfEnded(offset) {
		return fmt.Errorf("%w: half message %d", ErrTransactionEnded, offset)
	}
	return nil
}

// EndHalf records the end of a half message; the caller has checked that it is open.
func (t *progress) EndHalf(offset int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.halves.end(offset)
}

// NoteChecks counts checks of open half messages.
func (t *progress) NoteChecks(c command.TransactionCheck) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.halves.endBelow(c.LostBelow)
	for _, o := range c.Checked {
		if o >= 0 && !t.halves.hasEnded(o) {
			t.halves.checks[o]++
		}
	}
	return nil
}

// HalfEnded reports whether the half message at a queue offset was committed, rolled back or given up.
func (t *progress) HalfEnded(offset int64) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.halves.hasEnded(offset)
}

// NextOpenHalf is the first offset from from on that has no end.
func (t *progress) NextOpenHalf(from int64) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	h := &t.halves
	from = max(from, h.progress)
	if i := h.find(from); i < len(h.ended) && h.ended[i].From <= from {
		return h.ended[i].To // stretches are apart
	}
	return from
}

// HalfChecks is how often producers were asked about an open half message.
func (t *progress) HalfChecks(offset int64) int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.halves.checks[offset]
}

// OpenHalves counts the half messages below end that have no end.
func (t *progress) OpenHalves(end int64) int64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	n := max(0, end-t.halves.progress)
	for _, s := range t.halves.ended {
		n -= s.To - s.From
	}
	return n
}

// delayLevel and checked are the exported forms.
type delayLevel struct {
	Level  int   `json:"level"`
	Offset int64 `json:"offset"`
}

type checkedHalf struct {
	Offset int64 `json:"offset"`
	Times  int   `json:"times"`
}

type transactions struct {
	Progress int64         `json:"progress"`
	Ended    []stretch     `json:"ended,omitempty"`
	Checked  []checkedHalf `json:"checked,omitempty"`
}

func (t *progress) capture() func(*snapshot) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	delay, h := maps.Clone(t.delay), t.halves.clone()
	return func(s *snapshot) {
		for _, level := range slices.Sorted(maps.Keys(delay)) {
			s.Delay = append(s.Delay, delayLevel{level, delay[level]})
		}
		if h.progress > 0 || len(h.ended) > 0 || len(h.checks) > 0 {
			s.Transactions = &transactions{Progress: h.progress, Ended: h.ended}
			for _, o := range slices.Sorted(maps.Keys(h.checks)) {
				s.Transactions.Checked = append(s.Transactions.Checked, checkedHalf{o, h.checks[o]})
			}
		}
	}
}

func (x *transactions) check() error {
	last := x.Progress
	for _, s := range x.Ended {
		if s.From <= last || s.To <= s.From {
			return fmt.Errorf("metadata: import: ended half messages [%d, %d) behind %d", s.From, s.To, last)
		}
		last = s.To
	}
	return nil
}

func (t *progress) restore(s *snapshot) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.delay, t.halves = map[int]int64{}, halves{checks: map[int64]int{}}
	for _, d := range s.Delay {
		t.delay[d.Level] = d.Offset
	}
	if x := s.Transactions; x != nil {
		t.halves.progress, t.halves.ended = x.Progress, x.Ended
		for _, c := range x.Checked {
			t.halves.checks[c.Offset] = c.Times
		}
	}
}
