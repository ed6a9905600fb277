package metadata

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"raftmq/fsm/command"
)

const lossSection = 3

// Losses is the record of what retention has deleted. It is independent of consumer offsets, so a loss stays on record
// when a consumer continues behind the gap. A value never changes; each trim makes a new one.
type Losses struct {
	// TrimmedTo is the physical offset up to which deletions are counted.
	TrimmedTo int64 `json:"trimmedTo"`
	// Bytes counts deleted log bytes. Messages adds up all losses, also those of groups and topics that are gone.
	Bytes    ByReason `json:"bytes"`
	Messages ByReason `json:"messages"`
	// ForcedMillis is when unexpired messages were last deleted, in Unix milliseconds.
	ForcedMillis int64 `json:"forcedMillis,omitempty"`
	// Groups is sorted by group and topic.
	Groups []GroupLoss `json:"groups,omitempty"`
}

// ByReason is an amount for each of the two reasons for a deletion.
type ByReason struct {
	Age  int64 `json:"age,omitempty"`
	Disk int64 `json:"disk,omitempty"`
}

// GroupLoss is everything that a group has lost in a topic, with the time of the last loss in Unix milliseconds.
type GroupLoss struct {
	command.Loss
	LastMillis int64 `json:"lastMillis"`
}

func compareLosses(a, b GroupLoss) int {
	return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic))
}

// Of returns the losses of one group, by topic.
func (l *Losses) Of(group string) []GroupLoss {
	from, _ := slices.BinarySearchFunc(l.Groups, GroupLoss{Loss: command.Loss{Group: group}}, compareLosses)
	to := from
	for to < len(l.Groups) && l.Groups[to].Group == group {
		to++
	}
	return l.Groups[from:to:to]
}

// after returns the record after a deletion that ends at a physical offset.
func (l *Losses) after(d *command.Deletion, to int64) *Losses {
	next := l.with(d.Losses, d.Millis)
	next.TrimmedTo = to
	next.Bytes.Age += d.ExpiredTo - d.From
	next.Bytes.Disk += to - d.ExpiredTo
	if to > d.ExpiredTo {
		next.ForcedMillis = d.Millis
	}
	return next
}

// with returns the record after further losses.
func (l *Losses) with(losses []command.Loss, millis int64) *Losses {
	next, all := *l, slices.Clone(l.Groups)
	next.Groups = nil
	for _, loss := range losses {
		next.Messages.Age += loss.ByAge
		next.Messages.Disk += loss.ByDisk
		all = append(all, GroupLoss{loss, millis})
	}
	slices.SortStableFunc(all, compareLosses)
	for _, g := range all {
		if last := len(next.Groups) - 1; last >= 0 && compareLosses(next.Groups[last], g) == 0 {
			g.ByAge, g.ByDisk = g.ByAge+next.Groups[last].ByAge, g.ByDisk+next.Groups[last].ByDisk
			next.Groups = next.Groups[:last]
		}
		next.Groups = append(next.Groups, g)
	}
	return &next
}

func (l *Losses) empty() bool { return l.TrimmedTo == 0 && l.Messages == ByReason{} }

// lossPart is the replicated record of deletions.
type lossPart struct{ current atomic.Pointer[Losses] }

var noLosses Losses

// Losses returns the record of what retention has deleted.
func (t *BrokerGroup) Losses() *Losses { return t.losses.load() }

// Trimmed notes a trim that the log has accepted. A trim that is proposed twice is counted once.
func (t *BrokerGroup) Trimmed(trim command.LogTrim) {
	t.TrimSegments(trim.MinOffset)
	t.Lite.Trimmed(trim.MinOffset)
	t.starts.trim(t.Tier().Begin(trim.MinOffset), t.Level())
	d, l := trim.Deletion, t.Losses()
	if d != nil && t.Level() >= command.LevelLosses && d.From >= l.TrimmedTo && d.From < trim.MinOffset {
		next := l.after(d, trim.MinOffset)
		if trim.Offload != nil && trim.Offload.Segment != nil {
			next.Bytes = l.Bytes // The segment has moved, and is not deleted.
		}
		t.storeLosses(next)
	}
}

// storeLosses installs a result of Losses.with. The leader may have counted for a consumer group that has been deleted
// since. Its row would stay in the metrics, and a new consumer group of that name would inherit the row.
func (t *BrokerGroup) storeLosses(next *Losses) {
	if t.Level() >= command.LevelNoOrphanedLosses {
		next.Groups = slices.DeleteFunc(next.Groups, func(l GroupLoss) bool {
			_, exists := t.Group(l.Group)
			return l.Group != "" && !exists
		})
	}
	t.losses.current.Store(next)
}

func (p *lossPart) load() *Losses { return cmp.Or(p.current.Load(), &noLosses) }

// drop forgets the losses of the topics and groups that match.
func (p *lossPart) drop(match func(topic, group string) bool) {
	next := *p.load()
	matches := func(g GroupLoss) bool { return match(g.Topic, g.Group) }
	if slices.ContainsFunc(next.Groups, matches) {
		next.Groups = slices.DeleteFunc(slices.Clone(next.Groups), matches)
		p.current.Store(&next)
	}
}

func (p *lossPart) Commands() command.Handlers { return nil } // a trim concerns the log too

// Capture writes the record as JSON.
func (p *lossPart) Capture() func([]byte) []byte {
	l := p.load()
	return func(dst []byte) []byte {
		if l.empty() {
			return dst
		}
		b, _ := json.Marshal(l) // It has only strings and integers.
		return append(dst, b...)
	}
}

func (p *lossPart) Restore(section []byte) (func(), error) {
	l := &Losses{}
	if len(section) > 0 {
		if err := json.Unmarshal(section, l); err != nil {
			return nil, fmt.Errorf("metadata: the section of the losses is malformed: %w", err)
		}
		if l.TrimmedTo < 0 || l.empty() || !slices.IsSortedFunc(l.Groups, compareLosses) {
			return nil, errors.New("metadata: the section of the losses is malformed")
		}
	}
	return func() { p.current.Store(l) }, nil
}
