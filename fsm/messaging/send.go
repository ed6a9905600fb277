package messaging

import (
	"net/netip"
	"strings"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging/stats"
	"raftmq/fsm/quota"
)

const (
	// slowSend is how long a send may take before a warning is logged.
	slowSend = 500 * time.Millisecond
	// keptScratch is how many bytes of buffers a Send or a Read keeps for its next use.
	keptScratch = 64 << 10
)

// SendOptions are the parts of a send that are not stored.
type SendOptions struct {
	// Batch says that the body holds several messages, as record.NextBatchEntry reads them.
	Batch bool
	// DefaultTopic is the topic like which a missing one is created, with DefaultQueues queues at most.
	DefaultTopic  []byte
	DefaultQueues int32
	UnitMode      bool
	// ProducerGroup is that of the request, if its protocol has one.
	ProducerGroup []byte
	// RetryLimit decides when a message for a retry topic becomes a dead letter.
	RetryLimit RetryLimit
	// LongestDelay is how far ahead a timer message may be due; 0 is the limit of the remoting protocol.
	LongestDelay time.Duration
	// Repeat says whether a node, and not the client, sends this again.
	Repeat Repeat
	// MayRepeat is the Repeat with which a node would send this again, if one has forwarded it.
	MayRepeat Repeat
	// ForwardedIn is the term of the leader to which that node has sent it, or 0 if that is not known.
	ForwardedIn uint64
	// Unanswered is set for a Repeat that a gateway makes.
	Unanswered *Unanswered
	// BacksOff says that the protocol's clients pause by themselves after a quota has refused them.
	BacksOff bool
	// Follows is the send before this one in the same request. A quota takes or refuses a request as a whole.
	Follows *Send
}

// Send is one message or batch on its way into the log. A front end that keeps it in a pool allocates nothing per
// message. The slices of Message and Options are read only until Service.Send returns.
type Send struct {
	// Message has what the producer says. A negative QueueID stands for any queue. The Service changes it.
	Message record.Message
	Options SendOptions

	// Done is called once if Service.Send returned nil, perhaps before it has returned. It must not block.
	Done func(error)
	// OnCreate, if not nil, is called before a topic is created for this send. Its result is called once it exists.
	OnCreate func(topic string) (created func())
	// OnRequest, if not nil, is called for a message that waits for a reply. An error refuses the message.
	OnRequest func(replyTo []byte) error
	// OnHalf, if not nil, is called for a message that begins a transaction.
	OnHalf func(producerGroup []byte)

	// The remaining exported fields are the results when Done gets nil.
	QueueID                int32  // the one that was asked for, also if the message waits elsewhere
	QueueOffset, PhyOffset int64  // of the first message, in the queue in which it is stored
	IDs                    []byte // the offset message ids, separated by commas
	UniqueKey              []byte // the property UNIQ_KEY
	RecallHandle           string // of a timer message that has a unique key
	NeedsID                bool   // the answer must have a transaction id, by which a dedup window knows a used object
	Unflushed              bool   // a majority has the message, but this node's commit log was not flushed in time

	s       *Service
	topic   string  // the one that the producer named
	queues  int32   // that the topic has for writing
	overdue bool    // its time of delivery has passed, so an earlier try may be stored as a timer message
	timed   bool    // it is a timer message, or becomes one with its commit
	recalls bool    // it recalls a timer message
	claim   uint64  // the hash under which duplicates knows this send, or 0
	usedKey uint64  // its entry in keyUses, or 0
	wait    bool    // Done waits for the flush under SYNC_FLUSH
	sizes   []int32 // of the records
	props   []byte  // the stored properties; of a batch, those that each entry gets
	merged  []byte  // the properties of one batch entry, or of a timer message before it is hidden
	traced  []byte  // the producer's properties with those for tracing
	began   time.Time
	count   *stats.TopicCounts
	flushed func(error) // a method value, made once
	resent  resent
	charge  quota.Charge

	liteTopics [][]byte // that its messages join
	asIfOnTime bool     // it is prepared as a timer message although it is overdue, to be compared
}

// Reset forgets the request, and keeps the functions and the small buffers for the next one.
func (m *Send) Reset() {
	m.Message, m.Options, m.resent.records = record.Message{}, SendOptions{}, nil
	clear(m.liteTopics)
	if cap(m.props)+cap(m.merged)+cap(m.traced)+cap(m.UniqueKey)+cap(m.IDs)+4*cap(m.sizes) > keptScratch {
		m.props, m.merged, m.traced, m.UniqueKey, m.IDs, m.sizes = nil, nil, nil, nil, nil, nil
	}
}

// Send checks a message and proposes it, unless it is a duplicate. It never waits, except that the first checks for
// duplicates in a term wait for the key index. Sends are stored in the order of the calls. After a nil result, m
// belongs to the Service until it calls m.Done.
func (s *Service) Send(m *Send) error {
	if s.store.PageCacheBusy() || s.store.TransientStorePoolDeficient() {
		return &Error{Reason: ErrBusy}
	}
	if err := s.ChooseQueue(m); err != nil {
		return err
	}
	if s.duplicates.takesOverdue(m) {
		return nil
	}
	sent := m.Message.Properties
	if err := m.prepare(); err != nil {
		return err
	}
	m.charge.Admitted = false
	if taken, err := s.duplicates.takes(m, sent); taken || err != nil { // No quota refuses what is stored already.
		return err
	}
	if err := s.admit(m); err != nil {
		s.duplicates.settle(m, 0, err)
		return m.refuse(err)
	}
	m.count = s.Counts.Topic(m.Message.Topic, s.MaxDelayLevel())
	err := m.admitLiteTopics()
	if err == nil {
		err = s.proposeRecords(sendProposal{m})
	}
	if err != nil {
		m.charge.Cancel()
		s.duplicates.settle(m, 0, err)
	}
	return err
}

// sendProposal is a Send as a raftnode.Proposal.
type sendProposal struct{ *Send }

// AppendCommand appends the records in their stored form, straight from the request's bytes. Apply assigns the offsets.
func (p sendProposal) AppendCommand(dst []byte, storeMillis int64) []byte {
	dst, start := command.BeginAppend(dst)
	p.Message.StoreTimestamp, p.began = storeMillis, p.s.Now()
	dst = command.EndAppend(p.appendRecords(dst), start, len(p.sizes))
	if len(p.liteTopics) > 0 {
		dst = p.s.Lite.AppendHints(dst, start, p.topic)
	}
	return dst
}

func (m *Send) appendRecords(dst []byte) []byte {
	if !m.Options.Batch {
		return record.Append(dst, &m.Message)
	}
	one, rest := m.Message, m.Message.Body
	for len(rest) > 0 {
		var e record.BatchEntry
		e, rest, _ = record.NextBatchEntry(rest) // prepareBatch has checked all entries
		m.mergeEntry(&e)
		one.Flag, one.Body, one.Properties = e.Flag, e.Body, m.merged
		dst = record.Append(dst, &one)
	}
	return dst
}

// Done computes the ids from the sizes that were noted, because the request's bytes may be gone.
func (p sendProposal) Done(entryResult any, i int, err error) {
	result, err := command.ResultOf(entryResult, i, err)
	p.charge.Settle(result.PhyOffset)
	if err != nil {
		p.s.Counts.Puts.Observe(p.s.Now().Sub(p.began))
		err = p.s.written(err)
		p.s.duplicates.settle(p.Send, 0, err)
		p.end(err)
		return
	}
	end := p.place(p.s.StoreHost, result.PhyOffset, result.QueueOffset)
	p.s.duplicates.settle(p.Send, result.PhyOffset, nil)
	if p.recalls {
		p.s.duplicates.unclaimed.Add(1)
	}
	if !p.wait || p.s.store.Mode() != store.SyncFlush {
		p.finish(nil)
		return
	}
	if p.flushed == nil {
		p.flushed = p.Send.finish
	}
	p.s.store.WaitFlushed(end, p.flushed)
}

// place sets the results of a send whose records begin at phyOffset, and returns where they end.
func (m *Send) place(storeHost netip.AddrPort, phyOffset, queueOffset int64) (end int64) {
	m.QueueOffset, m.PhyOffset, m.IDs, end = queueOffset, phyOffset, m.IDs[:0], phyOffset
	for i, size := range m.sizes {
		if i > 0 {
			m.IDs = append(m.IDs, ',')
		}
		m.IDs = record.AppendMessageID(m.IDs, storeHost, end)
		end += int64(size)
	}
	return end
}

// size returns the bytes of all records of the send.
func (m *Send) size() (bytes int64) {
	for _, size := range m.sizes {
		bytes += int64(size)
	}
	return bytes
}

// finish ends a send that is stored.
func (m *Send) finish(flushErr error) {
	s, bytes, now := m.s, m.size(), m.s.Now()
	took := now.Sub(m.began)
	s.Counts.Puts.Observe(took)
	s.Counts.Put(m.count, m.Message.QueueID, int64(len(m.sizes)), bytes)
	if group, retry := strings.CutPrefix(m.topic, record.RetryPrefix); retry { // a consumer's own way to send back
		s.Counts.Failed(group, int64(len(m.sizes)))
	}
	if took > slowSend {
		if ok, suppressed := s.slowSends.Allow(now); ok {
			s.Logger.Warn("storing a message was slow", "took", took, "bytes", bytes, "suppressed", suppressed)
		}
	}
	m.Unflushed = flushErr != nil
	m.end(nil)
}
