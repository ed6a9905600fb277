package lite

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"raftmq/commitlog/liteindex"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

// MaxPage is the most lite topics of one page.
const MaxPage = 1000

// Query selects a page of the lite topics of a parent. Its consumer group may be empty.
type Query struct {
	inflight.Subscription
	// Name selects one lite topic, and Prefix those whose names begin with it.
	Name, Prefix string
	// ByLag sorts by falling lag and then by name. Without a consumer group, the lag is the number of messages.
	ByLag bool
	// After is the Next of the previous page.
	After Cursor
	Limit int
}

// Cursor is a place in a list. The zero Cursor is the beginning, and is the Next of the last page.
type Cursor struct {
	Name string
	Lag  int64
}

// Page is a part of a list. Total counts the lite topics of all its pages.
type Page struct {
	Topics []Topic
	Total  int
	Next   Cursor
}

// Topic describes a lite topic.
type Topic struct {
	Name   string
	Stream int64
	// Its messages have the offsets [First, Next), and the last message was stored at LastMillis.
	First, Next, LastMillis int64
	// The rest concerns the consumer group. Offset and OldestMillis are those of its first unfinished message.
	Offset, Lag, OldestMillis int64
	InFlight, Retrying        int64
	Subscribers               []command.LiteMember
	// Cursor continues the list behind this lite topic.
	Cursor Cursor
}

// List returns a page. Unless the query has a name, it looks at all names of the parent, in memory.
func (s *Service) List(ctx context.Context, q Query) (page Page, _ error) {
	if err := s.awaitAll(ctx); err != nil {
		return page, err
	}
	best := selection{byLag: q.ByLag, limit: min(max(q.Limit, 1), MaxPage)}
	after, prefix := liteindex.Stream{Name: []byte(q.After.Name), Next: q.After.Lag}, []byte(q.Prefix)
	err := s.eachOrOne(q.Subscription, q.Name, func(stream *liteindex.Stream) bool {
		if !bytes.HasPrefix(stream.Name, prefix) {
			return true
		}
		page.Total++
		if q.After.Name == "" || best.compare(stream, &after) > 0 {
			best.add(stream)
		}
		return true
	})
	best.cut()
	for i := range best.streams {
		page.Topics = append(page.Topics, s.describe(q.Subscription, best.streams[i]))
	}
	if best.more {
		page.Next = page.Topics[len(page.Topics)-1].Cursor
	}
	return page, err
}

// selection keeps the first streams of an order.
type selection struct {
	byLag   bool
	limit   int
	streams []liteindex.Stream
	more    bool // some were cut off, so the first limit streams are sorted
}

func (s *selection) compare(a, b *liteindex.Stream) int {
	if s.byLag && lag(a) != lag(b) {
		return cmp.Compare(lag(b), lag(a))
	}
	return bytes.Compare(a.Name, b.Name)
}

func (s *selection) add(stream *liteindex.Stream) {
	if s.more && s.compare(stream, &s.streams[s.limit-1]) > 0 {
		return
	}
	s.streams = append(s.streams, *stream)
	if len(s.streams) > 2*s.limit {
		s.cut()
	}
}

func (s *selection) cut() {
	slices.SortFunc(s.streams, func(a, b liteindex.Stream) int { return s.compare(&a, &b) })
	if len(s.streams) > s.limit {
		s.streams, s.more = s.streams[:s.limit], true
	}
}

// describe leaves out what it cannot read, so that a damaged message hides no page.
func (s *Service) describe(of inflight.Subscription, stream liteindex.Stream) Topic {
	t := Topic{Name: string(stream.Name), Stream: stream.ID, Next: stream.Next, LastMillis: stream.TailMillis}
	t.Cursor = Cursor{t.Name, lag(&stream)}
	if first, err := s.index.OffsetAt(&stream, s.floor(of.Topic)); err == nil {
		stream.First = first
	}
	t.First, t.Offset, t.Lag = stream.First, max(stream.Offset, stream.First), lag(&stream)
	if oldest, _ := s.index.Locate(&stream, t.Offset, s.floor(of.Topic), 1); len(oldest) > 0 {
		t.OldestMillis = oldest[0].StoredMillis
	}
	progress, _ := s.entries.Progress(inflight.StreamKey(of, stream.ID), stream.First)
	t.InFlight, t.Retrying = progress.InFlight, progress.Returned
	t.Subscribers = s.sets.Subscribers(of, stream.Name)
	return t
}

// Messages locates up to limit messages of a lite topic, for a reader without a consumer group. With FromEarlier, they
// begin so many messages before the end. stream is 0 if the lite topic does not exist.
func (s *Service) Messages(
	ctx context.Context, parent, name string, from Start, limit int,
) (found []liteindex.Location, stream liteindex.Stream, err error) {
	if err := CheckName(name); err != nil {
		return nil, stream, err
	}
	target, err := s.target(ctx, parent, from)
	if err != nil {
		return nil, stream, err
	}
	if stream, err = s.byName(inflight.Subscription{Topic: parent}, name); err != nil {
		return nil, stream, err
	}
	stream.Offset = stream.Next
	if stream.Offset, err = target(&stream); err != nil {
		return nil, stream, err
	}
	found, err = s.unfinished(parent, &stream, min(max(limit, 1), MaxPage))
	return found, stream, err
}
