package pop

import (
	"cmp"
	"container/heap"
	"errors"
	"fmt"
	"strings"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

const (
	// maxPassed is how many messages that it may not show one page passes over.
	maxPassed = 50_000
	// maxCounted and maxCountedBytes bound what one page reads to count messages that no receive has looked at yet.
	maxCounted      = 20_000
	maxCountedBytes = 32 << 20
	// maxShown is how many bytes of a property a list has.
	maxShown = 256
)

// States of an unfinished message.
const (
	InFlight = "in flight" // a consumer has it
	Retrying = "retrying"  // it has failed, and waits for the time of its retry
	Waiting  = "waiting"   // for a consumer, or for an earlier message of its message group
)

// Unfinished is a message that a group has begun and not finished. api.InFlightMessage describes the fields.
type Unfinished struct {
	ID, UniqueKey, Topic, StoredIn    string
	QueueID                           int32
	Offset, Position, StoredMillis    int64
	Keys, MessageGroup, State, Client string
	Attempt                           int32
	DeadlineMillis, Behind            int64
	MoreBehind, Pulled                bool
}

// Describe returns what a record itself says, for a group that gets it as a message of a topic.
func Describe(topic string, v record.View) Unfinished {
	property := func(name string) string {
		value, _ := record.Property(v.Properties(), name)
		return strings.ToValidUTF8(string(value[:min(len(value), maxShown)]), "")
	}
	id := string(record.AppendMessageID(nil, v.StoreHost(), v.PhyOffset()))
	return Unfinished{
		ID:           id,
		UniqueKey:    cmp.Or(property(record.PropertyUniqKey), property(record.PropertyOriginMessageID), id),
		Topic:        topic,
		StoredIn:     string(v.Topic()),
		QueueID:      v.QueueID(),
		Offset:       v.QueueOffset(),
		Position:     v.PhyOffset(),
		StoredMillis: v.StoreTimestamp(),
		Keys:         property(record.PropertyKeys),
		MessageGroup: property(record.PropertyShardingKey),
	}
}

// Selection says which messages of a group an operator sees or moves.
type Selection struct {
	Group string
	// Client, unless it is empty, selects only the messages that this client has now.
	Client string
	// May reports whether the operator may read a topic, and with a record whether that message too. nil allows all.
	May func(topic string, v record.View) bool
}

// Allows asks May.
func (s Selection) Allows(topic string, v record.View) bool { return s.May == nil || s.May(topic, v) }

func (s Selection) matches(now int64) func(*inflight.Entry) bool {
	holder := inflight.HolderOf(s.Client)
	return func(e *inflight.Entry) bool {
		return s.Client == "" || e.Holder == holder && stateOf(e, now) == InFlight
	}
}

func stateOf(e *inflight.Entry, now int64) string {
	switch {
	case !e.Held(now):
		return Waiting
	case e.Progress().Returned > 0:
		return Retrying
	}
	return InFlight
}

// item is an entry with its message. shown is false if that has expired, or if the operator may not read it.
type item struct {
	Unfinished
	key   inflight.Key
	entry inflight.Entry
	shown bool
}

// read returns the item of an entry, or queues.ErrNotYet.
func (e *Engine) read(s Selection, k inflight.Key, entry inflight.Entry) (item, error) {
	it := item{key: k, entry: entry}
	if k.Stream != 0 {
		return e.readOfStream(s, it)
	}
	var views Batch
	defer views.Release()
	r := e.reader(k)
	got, err := r.getWithExpired(&views, store.GetRequest{Offset: entry.Offset, MaxMsgs: 1})
	if errors.Is(err, queues.ErrNotYet) {
		return it, fmt.Errorf("offset %d of queue %s/%d: %w", entry.Offset, r.topic, r.queueID, err)
	}
	for v := range got.Records {
		e.describe(s, &it, v)
		it.shown = it.shown && it.Offset == entry.Offset
	}
	return it, nil
}

// describe completes an item that has its key and its entry.
func (e *Engine) describe(s Selection, it *item, v record.View) {
	it.Unfinished = Describe(it.key.Topic, v)
	it.shown = !e.cfg.Queues.Expired(v) && s.Allows(it.key.Topic, v)
	it.State = stateOf(&it.entry, e.cfg.Now().UnixMilli())
	it.Attempt = pastOf(v, it.key.Retry).with(it.entry.Count, 0).deliveries
	if it.State != Waiting {
		it.Client, it.DeadlineMillis = it.entry.Holder.String(), it.entry.Deadline
	}
}

// cursor is the next message of a queue for a list, with some entries that follow.
type cursor struct {
	item
	rest []inflight.Entry
}

// cursors is a heap with the oldest message first.
type cursors []*cursor

func (h cursors) Len() int           { return len(h) }
func (h cursors) Less(i, j int) bool { return h[i].Position < h[j].Position }
func (h cursors) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(c any)        { *h = append(*h, c.(*cursor)) }
func (h *cursors) Pop() (c any)      { c, *h = (*h)[len(*h)-1], (*h)[:len(*h)-1]; return c }

// Unfinished lists up to limit messages from a position of the commit log on, in the order of the log. next is where
// the list continues, or 0 at its end. It reads one message of each queue, and then only those of the page.
func (e *Engine) Unfinished(s Selection, from int64, limit int) (list []Unfinished, next int64, err error) {
	matches := s.matches(e.cfg.Now().UnixMilli())
	var unreadable error
	advance := func(c *cursor, offset int64, ahead int) bool {
		if len(c.rest) == 0 {
			if c.rest = e.state.Select(c.key, offset, ahead, matches); len(c.rest) == 0 {
				return false
			}
		}
		it, err := e.read(s, c.key, c.rest[0])
		c.item, c.rest = it, c.rest[1:]
		unreadable = cmp.Or(unreadable, err)
		return err == nil
	}
	var queues cursors
	for _, k := range e.keys(s.Group) {
		if !s.Allows(k.Topic, nil) {
			continue
		}
		c, offset := &cursor{item: item{key: k}}, int64(0)
		if from > 0 && k.Stream == 0 {
			if offset, err = e.cfg.Queues.OffsetAtPosition(k.Stored(), k.QueueID, from); err != nil {
				return nil, 0, err
			}
		}
		found := advance(c, max(offset, e.first(k)), 1)
		for found && k.Stream != 0 && c.Position < from {
			found = advance(c, c.entry.Offset+1, MaxMessages)
		}
		if found {
			queues = append(queues, c)
		}
	}
	var page []item
	heap.Init(&queues)
	for passed := 0; len(queues) > 0; {
		c := queues[0]
		if c.Position > from && (len(page) == limit || passed >= maxPassed) {
			next = c.Position
			break
		}
		if c.shown {
			page = append(page, c.item)
		} else {
			passed++
		}
		if advance(c, c.entry.Offset+1, MaxMessages) {
			heap.Fix(&queues, 0)
		} else {
			heap.Pop(&queues)
		}
	}
	if unreadable != nil {
		return nil, 0, unreadable
	}
	e.countBehind(page)
	return described(page), next, nil
}

func described(items []item) []Unfinished {
	list := make([]Unfinished, len(items))
	for i := range items {
		list[i] = items[i].Unfinished
	}
	return list
}

// countBehind counts the later messages of each chain: those that have entries, and those that were never taken.
func (e *Engine) countBehind(page []item) {
	var keys []inflight.Key
	chained := map[inflight.Key][]*item{}
	for i := range page {
		if it := &page[i]; it.entry.Chained() && it.key.Stream == 0 {
			if chained[it.key] = append(chained[it.key], it); len(chained[it.key]) == 1 {
				keys = append(keys, it.key)
			}
		}
	}
	messages, bytes := 0, 0
	for _, k := range keys {
		var entries []inflight.Entry
		for _, it := range chained[k] {
			entries = append(entries, it.entry)
		}
		counts, next := e.state.Behind(k, entries)
		r, untaken := e.reader(k), map[uint64]int64{}
		for found := true; found && next < r.End && messages < maxCounted && bytes < maxCountedBytes; {
			var views Batch
			got, err := r.getWithExpired(&views, store.GetRequest{Offset: next, MaxMsgs: MaxMessages})
			for v := range got.Records {
				key, _ := record.Property(v.Properties(), record.PropertyShardingKey)
				untaken[hashOf(key)]++
				next, messages, bytes = v.QueueOffset()+1, messages+1, bytes+len(v)
			}
			found = err == nil && got.Count > 0
			views.Release()
		}
		for i, it := range chained[k] {
			it.Behind, it.MoreBehind = counts[i]+untaken[it.entry.Chain], next < r.End
		}
	}
}
