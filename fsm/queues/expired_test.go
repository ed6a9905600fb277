package queues_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/queues"
)

// oneRecord is a source with one record, which lies before its log. It counts the views that are not released.
type oneRecord struct {
	queues.Source
	record record.View
	err    error // of RecordAt
	views  int
}

func (*oneRecord) LogRange() (low, end int64) { return 100, 200 }

func (s *oneRecord) unless(skip func(record.View) bool) [][]byte {
	if skip != nil && skip(s.record) {
		return nil
	}
	return [][]byte{s.record}
}

func (s *oneRecord) Get(req *store.GetRequest, res *store.GetResult) {
	res.Status, res.Buffers = store.Found, s.unless(req.Skip)
	res.Count = len(res.Buffers)
}

func (s *oneRecord) Query(_ context.Context, q store.QueryRequest) (*store.QueryResult, error) {
	return &store.QueryResult{Records: s.unless(q.Skip)}, nil
}

func (s *oneRecord) RecordAt(int64) (rec []byte, release func(), err error) {
	if s.err != nil {
		return nil, nil, s.err
	}
	s.views++
	return s.record, func() { s.views-- }, nil
}

// withExpiredT returns a node on which the messages of T have expired that are older than a second.
func withExpiredT(t *testing.T) *node {
	n := newNode(t)
	n.must(n.Commit(t.Context(), command.TopicsCut{Cuts: map[string]command.Cut{"T": {Version: 1, Millis: 1000}}}))
	return n
}

// readerOfRetry returns a reader whose only record is in a topic, and has the properties of an old retry of T.
func (n *node) readerOfRetry(topic string) (*queues.Reader, *oneRecord) {
	host := netip.MustParseAddrPort("127.0.0.1:4000")
	props := record.AppendProperty(nil, record.PropertyRetryTopic, "T")
	props = record.AppendProperty(props, record.PropertyRealTopic, "%RETRY%g")
	m := &record.Message{Topic: []byte(topic), Properties: props, BornHost: host, StoreHost: host}
	source := &oneRecord{Source: n.Store, record: record.Append(nil, m)}
	return queues.New(queues.Config{Source: source, Tables: n.Raft.Tables}), source
}

func TestReadsOfQueuesSkipTheCopiesOfExpiredMessages(t *testing.T) {
	n := withExpiredT(t)
	for topic, want := range map[string]int{"%RETRY%g": 0, record.ScheduleTopic: 0, "U": 1} {
		reader, _ := n.readerOfRetry(topic)
		var got store.GetResult
		reused := &store.GetRequest{Topic: []byte(topic), Skip: func(record.View) bool { return true }}
		if err := reader.Get(reused, &got); got.Count != want || err != nil {
			t.Errorf("Get finds %d messages in %s, %v, want %d", got.Count, topic, err, want)
		}
		if err := reader.GetWithExpired(reused, &got); got.Count != 1 || err != nil {
			t.Errorf("GetWithExpired finds %d messages in %s, %v", got.Count, topic, err)
		}
	}
}

func TestNoLookupGivesTheRetryOfAnExpiredMessage(t *testing.T) {
	reader, source := withExpiredT(t).readerOfRetry("%RETRY%g")
	err := reader.MessageAt("%RETRY%g", 0, 0, func(record.View) error { return nil })
	if !errors.Is(err, queues.ErrExpired) {
		t.Errorf("MessageAt has the error %v", err)
	}
	if _, _, err := reader.RecordAt(0); !errors.Is(err, queues.ErrExpired) || source.views != 0 {
		t.Errorf("RecordAt has the error %v, and keeps %d views", err, source.views)
	}
	if found, err := reader.Query(t.Context(), store.QueryRequest{}); err != nil || len(found.Records) > 0 {
		t.Errorf("Query finds %+v, %v", found, err)
	}
}
