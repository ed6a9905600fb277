package messaging

import (
	"fmt"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
	"raftmq/fsm/resets"
)

const (
	// maxReadMessages bounds one read, whatever the client asks for.
	maxReadMessages = 1024
	// BehindWait is the longest time that a read waits for an offset which the leader may have and this node has not.
	BehindWait = time.Second
)

// Query says what a consumer wants to read.
type Query struct {
	Group, Topic []byte
	QueueID      int32
	Offset       int64
	Max          int
	Filter       Filter
	SkipEmpty    bool // pass over messages without a body
	// May is asked about each message. The read ends before the first one that it refuses.
	May Permission
	// Owns, if not nil, chooses among the messages of a retry topic that is not the group's. The others are skipped.
	Owns func(properties []byte) bool
	// Deadline is until when the read is parked while there is nothing new. With the zero time it is never parked.
	Deadline time.Time
	// Gone is closed when the consumer has left; see DropReads. It may be nil.
	Gone <-chan struct{}
	// Broadcaster is the connection of a broadcasting consumer, which has a position of its own. It is 0 for others.
	Broadcaster uint64
	// Position shows whether the consumer has followed a reset.
	Position resets.Position

	resetID int64 // of the pending reset that the read has met, or 0
}

// Outcome is how a read has ended.
type Outcome uint8

const (
	// Found means that Result holds messages.
	Found Outcome = iota
	// ReadAgain means that there is no message to return, but the consumer should read at Next without a pause.
	ReadAgain
	// NothingNew means that the consumer has read everything.
	NothingNew
	// OffsetMoved means that the queue does not have the offset. The consumer continues at Next.
	OffsetMoved
	// Unconfirmed means that this node has nothing new, but the leader may have. Ask it, and call ContinueRead.
	Unconfirmed
	// Released means that a read that waited was ended early, because this node stops or does not lead any more.
	Released
	// Dropped means that the consumer of a parked read is gone.
	Dropped
	// OffsetReset means that an operator has reset the offset. The consumer drops its messages, and continues at Next.
	OffsetReset
	// Deferred means that a reset is pending. The consumer reads again after a pause, at the leader.
	Deferred

	behind // this node does not have the offset, but the leader may
)

// leaderEnd is what a node that does not lead knows about the end of a queue. It applies a message after the leader has
// answered its send, so a client may ask it for a message that it does not have yet (Never-Guess).
type leaderEnd uint8

const (
	endUnknown   leaderEnd = iota
	endConfirmed           // the leader has nothing more either
	endBeyond              // the leader has more, or was not reached
)

// Read is one read of a queue. A front end that keeps it in a pool allocates nothing per read.
type Read struct {
	Query

	// Done is called once for each call of Read or ContinueRead, before it returns unless the read is parked or
	// paced. It must not block.
	Done func(error)
	// Recheck, if not nil, replaces CheckRead for a read that has waited. Done gets its error as it is.
	Recheck func() error
	// BesideMembers, if not nil, gives resets.Pull.BesideMembers. It is called only while a reset is pending.
	BesideMembers func() bool
	// Member, if not nil, gives resets.Pull.Member. It is called only while a reset is pending.
	Member func() resets.Member
	// Park, if not nil, is asked before the read is parked. If it returns nil, Unpark follows.
	Park   func() error
	Unpark func()

	// GroupConfig is set by CheckRead.
	GroupConfig command.GroupConfig
	// Outcome, Next and Result are set when Done gets nil. Reset releases the views that Result holds.
	Outcome Outcome
	Next    int64
	Result  store.GetResult

	request store.GetRequest
	end     leaderEnd
	needs   uint64 // what was committed when the offset was first found to be beyond the end
	own     []byte // holds Topic and Group after Keep
	waited  bool   // the checks are being repeated
	fetched bool   // the read has waited for the bucket
	paced   pacedFrom
	place   place // among the parked reads
}

// Reset releases the result and forgets the query. It keeps the functions for the next read.
func (r *Read) Reset() {
	r.Result.Release()
	r.Query, r.request, r.end, r.paced = Query{}, store.GetRequest{}, endUnknown, pacedFrom{}
	r.needs = 0
	r.waited = false
	r.fetched = false
	if cap(r.own) > keptScratch {
		r.own = nil
	}
}

// Keep copies the topic and the group, so that the read may outlive its request. A read that waits does so itself.
func (r *Read) Keep() {
	if len(r.Topic) > 0 && len(r.own) > 0 && &r.Topic[0] == &r.own[0] {
		return
	}
	n := len(r.Topic)
	r.own = append(append(r.own[:0], r.Topic...), r.Group...)
	r.Topic, r.Group = r.own[:n:n], r.own[n:]
	r.request.Topic = r.Topic
}

// CheckRead returns nil if the group may read the queue. It creates the group at its first use.
func (s *Service) CheckRead(r *Read) (err error) {
	if !s.CaughtUp() {
		return &Error{Reason: ErrRecovering}
	}
	if r.GroupConfig, err = s.group(r.Group, r.waited); err != nil {
		return s.notFound(err.(*Error))
	}
	if !r.GroupConfig.ConsumeEnable {
		return &Error{Reason: ErrGroupDisabled, Name: string(r.Group)}
	}
	switch t, ok := s.tables.TopicBytes(r.Topic); {
	case !ok:
		return s.notFound(&Error{Reason: ErrNoTopic, Name: string(r.Topic)})
	case t.Perm&metadata.PermRead == 0:
		return &Error{Reason: ErrTopicNotReadable, Name: t.TopicName}
	case r.QueueID < 0 || r.QueueID >= t.ReadQueueNums:
		return s.notFound(&Error{Reason: ErrNoQueue, Name: t.TopicName, Number: int64(r.QueueID), Topic: t})
	}
	return nil
}

// notFound returns e on a node that is certain to lead. Any other node may not have the entry yet (Never-Guess).
func (s *Service) notFound(e *Error) error {
	if s.raft.Certain() {
		return e
	}
	return &Error{Reason: ErrBehind, Unconfirmed: e}
}

// Read serves a read that has passed CheckRead, and never waits itself. Every node serves reads from what it has
// applied. r belongs to the Service until it calls r.Done.
func (s *Service) Read(r *Read) {
	if !s.backlog.take(r) {
		s.read(r, !r.Deadline.IsZero())
	}
}

// ContinueRead continues a read that was Unconfirmed, with the end of the queue at the leader if that was reached.
func (s *Service) ContinueRead(r *Read, end int64, reached bool) {
	r.end, r.Deadline = endBeyond, time.Time{}
	if reached && end <= r.Offset {
		r.end = endConfirmed
	} else if reached {
		r.Deadline = time.Now().Add(BehindWait)
	}
	s.readAgain(r)
}

// readAgain serves a read that has waited.
func (s *Service) readAgain(r *Read) {
	r.waited = true
	var err error
	if r.Recheck != nil {
		err = r.Recheck()
	} else {
		err = s.CheckRead(r)
	}
	if err != nil {
		r.Done(err)
		return
	}
	s.read(r, time.Now().Before(r.Deadline))
}

func (s *Service) read(r *Read, mayPark bool) {
	if !s.store.Flags().Readable() {
		r.Done(&Error{Reason: ErrNotReadable})
		return
	}
	if s.meetsReset(r) {
		r.Done(nil)
		return
	}
	r.request = store.GetRequest{
		Topic:           r.Topic,
		QueueID:         r.QueueID,
		Offset:          r.Offset,
		MaxMsgs:         min(max(r.Max, 1), maxReadMessages),
		Match:           r.Filter.Tags,
		MatchProperties: ownRetries(&r.Query),
		SkipEmpty:       r.SkipEmpty,
	}
	began, res := time.Now(), &r.Result
	published := s.published()
	_ = s.Queues.Get(&r.request, res) // The outcome follows from the status, which says more than the error.
	ended := time.Now()
	s.Counts.SlowGet.Observe(ended.Sub(began).Milliseconds())
	s.backlog.notePull(r, ended.Sub(began))
	s.readers.notePull(r.Group, r.Topic, s.Now())
	if err := s.withhold(r); err != nil {
		r.Done(err)
		return
	}
	r.Outcome, r.Next = outcomeOf(res, r.Offset, res.Status != store.Found && s.raft.Certain())
	if r.Outcome == OffsetMoved && r.Next < r.Offset && s.followersMayHave(r, published) {
		r.Outcome, r.Next = behind, r.Offset
	}
	if r.Outcome == OffsetMoved && r.Next > r.Offset && s.tables.Cuts()[string(r.Topic)] != nil {
		r.Outcome = ReadAgain // otherwise a stock consumer pauses for half a minute, in which more would expire
	}
	if mayPark && r.Filter.Properties != nil && res.Status == store.NoMatchedMessage && r.Next >= res.MaxOffset {
		// Every message wakes a read with an SQL92 expression. It skips one that does not match, and stays parked.
		r.Outcome, r.Offset, r.request.Offset = NothingNew, r.Next, r.Next
	}
	if r.Outcome == Found || r.Outcome == NothingNew {
		s.pulled.note(&r.Query, r.Next, ended)
	}
	if res.Status == store.Fetching && !r.fetched { // A consumer without long polling would spin.
		r.fetched, mayPark = true, true
		if least := ended.Add(BehindWait); r.Deadline.Before(least) {
			r.Deadline = least
		}
	}
	switch {
	case mayPark && (r.Outcome == NothingNew || r.Outcome == behind):
		if limit := ended.Add(BehindWait); r.Outcome == behind && limit.Before(r.Deadline) {
			r.Deadline = limit
		}
		res.Release()
		s.parked.park(r)
		return
	case res.Status == store.Fetching:
		r.Outcome = ReadAgain
	case r.Outcome == NothingNew && r.end == endUnknown && !s.raft.Certain():
		r.Outcome = Unconfirmed
		r.Keep()
		res.Release()
	case r.Outcome == behind, r.Outcome == NothingNew && (r.Next < res.MaxOffset || r.end == endBeyond):
		r.Outcome = ReadAgain // acknowledged messages can be read here in a moment
	}
	s.countRead(r, began, ended)
	r.Done(nil)
}

func (s *Service) published() uint64 {
	if s.Published == nil {
		return 0
	}
	return s.Published()
}

func (s *Service) committed() uint64 {
	if s.Committed == nil {
		return 0
	}
	return s.Committed()
}

// followersMayHave reports whether this leader has read before it had applied all that was committed. A follower may
// have been quicker, and given the consumer the messages up to its offset (Never-Guess).
func (s *Service) followersMayHave(r *Read, published uint64) bool {
	if r.needs == 0 {
		r.needs = s.committed()
	}
	return published < r.needs
}

// outcomeOf turns a status of the store into an outcome and the next offset. Only a node that is certain to lead says
// that an offset is wrong. Any other node may be behind, so it never moves a consumer (Never-Guess).
func outcomeOf(res *store.GetResult, offset int64, certain bool) (o Outcome, next int64) {
	switch res.Status {
	case store.Found:
		return Found, res.NextBeginOffset
	case store.NoMatchedMessage, store.MessageWasRemoving:
		return ReadAgain, res.NextBeginOffset
	case store.OffsetFoundNull, store.OffsetOverflowOne, store.Fetching:
		return NothingNew, res.NextBeginOffset
	case store.NoMatchedLogicQueue, store.NoMessageInQueue:
		if offset == 0 {
			return NothingNew, 0
		}
	}
	if !certain {
		return behind, offset
	}
	return OffsetMoved, res.NextBeginOffset
}

// withhold cuts the result before the first message that the reader may not have. If that is the first one, the read
// fails: skipping it would lose a retry for the whole group.
func (s *Service) withhold(r *Read) error {
	if r.May == nil {
		return nil
	}
	allowed := 0
	for v := range r.Result.Records {
		err := r.May(v)
		if err == nil {
			allowed++
			continue
		}
		err = forbidden(fmt.Errorf("%w (offset %d of %s)", err, v.QueueOffset(), r.Topic))
		r.Result.Release()
		if allowed == 0 {
			return err
		}
		r.request.MaxMsgs = allowed
		_ = s.Queues.Get(&r.request, &r.Result) // The caller looks at the status.
		return s.withhold(r)
	}
	return nil
}

func (s *Service) countRead(r *Read, began, ended time.Time) {
	if r.Outcome != Found {
		if r.Outcome != Unconfirmed {
			s.readsMissed.Add(1)
		}
		return
	}
	res, counts := &r.Result, s.Counts.Pull(r.Topic, r.Group, r.QueueID)
	s.readsFound.Add(1)
	s.readMessages.Add(uint64(res.Count))
	s.readBytes.Add(uint64(res.Bytes))
	s.Counts.Got(counts, int64(res.Count), int64(res.Bytes), ended.Sub(began), res.BehindBytes,
		ended.UnixMilli()-res.LastStored)
	if res.ColdCount > 0 {
		s.Counts.Cold(counts, int64(res.ColdCount), int64(res.ColdBytes))
	}
}

// Span returns the span of a queue of this node now.
func (s *Service) Span(topic string, queueID int32) queues.Span { return s.Queues.Span(topic, queueID) }
