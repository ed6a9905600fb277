package pop

import (
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
)

// anyBytes lifts the store's own limit on the size of what is read.
const anyBytes = 1 << 30

// reader reads messages of one queue into a batch. Its span is that of the moment at which it was made.
type reader struct {
	queues.Span
	queues  *queues.Reader
	topic   string
	queueID int32
}

func (e *Engine) reader(k inflight.Key) reader {
	topic := k.Stored()
	return reader{e.cfg.Queues.Span(topic, k.QueueID), e.cfg.Queues, topic, k.QueueID}
}

// get is queues.Reader.Get into views that the batch releases.
func (r *reader) get(b *Batch, req store.GetRequest) (*store.GetResult, error) {
	return r.read(b, req, r.queues.Get)
}

// getWithExpired is queues.Reader.GetWithExpired into views that the batch releases.
func (r *reader) getWithExpired(b *Batch, req store.GetRequest) (*store.GetResult, error) {
	return r.read(b, req, r.queues.GetWithExpired)
}

func (r *reader) read(
	b *Batch, req store.GetRequest, get func(*store.GetRequest, *store.GetResult) error,
) (*store.GetResult, error) {
	got := &store.GetResult{}
	req.Topic, req.QueueID, req.MaxBytes = []byte(r.topic), r.queueID, anyBytes
	began := time.Now()
	err := get(&req, got)
	b.readTime, b.behind = b.readTime+time.Since(began), max(b.behind, got.BehindBytes)
	b.views = append(b.views, got)
	return got, err
}
