package grpc

import (
	"bytes"
	"context"
	"errors"
	"math"
	"net/netip"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
	"raftmq/fsm/queues"
	"raftmq/transport"

	pb "github.com/apache/rocketmq-clients/golang/v5/protocol/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// answerCopies is how many times a received message counts in the node's memory: as it comes from the leader or from
// the decompressor, as it is kept, and as it is encoded.
const answerCopies = 3

var errNoMemory = fail(pb.Code_TOO_MANY_REQUESTS,
	"this node has no memory for further large messages until its consumers have read theirs; retry")

// load waits for the memory of a large answer, and then gets its records from the leader.
func (c *call) load(ctx context.Context, t *take, got *taken) error {
	if (*got)[0].record != nil {
		return nil
	}
	if _, err := c.reserveAnswer(ctx, c.server.recordMemory, got.size()); err != nil {
		return err
	}
	c.recordsReserved = true
	loaded, err := readRecords.ask(ctx, c.server, t.brokerGroup, c.from(), got)
	if err == nil {
		*got = *loaded
	}
	return err
}

var readRecords = operation[taken, taken]{name: "Records", run: (*Server).readRecords}

func (s *Server) readRecords(ctx context.Context, _ netip.AddrPort, wanted *taken) (*taken, error) {
	if len(*wanted) > maxReceiveMessages {
		return nil, errMalformed
	}
	got := append(taken{}, *wanted...)
	for i := range got {
		s.messaging.Queues.AwaitRecord(ctx, got[i].at) // The cache may have evicted its block since the take.
		stored, release, err := s.cfg.RecordAt(got[i].at)
		if errors.Is(err, queues.ErrFetching) {
			return nil, &messaging.Error{Reason: messaging.ErrBusy, Cause: err}
		} else if err != nil { // retention may have deleted it meanwhile
			return nil, err
		}
		err = got[i].set(bytes.Clone(stored))
		if release(); err != nil {
			return nil, err
		}
	}
	return &got, nil
}

// reserveAnswer waits for memory, which the call has at most until releaseReserved.
func (c *call) reserveAnswer(ctx context.Context, memory *transport.Memory, size int) (*transport.Reservation, error) {
	reservation, err := memory.Reserve(ctx, c.connection.conn, answerCopies*size)
	if err != nil {
		return nil, errNoMemory
	}
	c.reserved = append(c.reserved, reservation)
	return reservation, nil
}

// releaseReserved follows the last part of an answer. The library takes that only when the others are nearly written.
func (c *call) releaseReserved() {
	for _, reservation := range c.reserved {
		reservation.Release()
	}
}

// deliver writes the status OK and the messages of an answer. It leaves out a message that is too large for the client,
// and those behind it in its order. If that leaves none, it writes nothing and returns the reason as withheld.
func (c *call) deliver(t *take, got taken, topic *pb.Resource) (withheld, err error) {
	type order struct {
		queueID      int32
		stream       int64
		messageGroup string
	}
	var stopped []order
	written := false
	for i := range got {
		m, plain, err := c.decompressed(&got[i], topic, t)
		if err != nil {
			return nil, err
		}
		part := &pb.ReceiveMessageResponse{Content: &pb.ReceiveMessageResponse_Message{Message: m}}
		own := order{queueID: got[i].handle.QueueID, stream: got[i].handle.Stream}
		if own.stream == 0 {
			own.messageGroup = m.SystemProperties.GetMessageGroup()
		}
		behind := got[i].handle.Ordered && slices.Contains(stopped, own)
		if behind || !c.session.fit(part, m) {
			if !behind {
				withheld, stopped = c.tooLarge(t, m), append(stopped, own)
			}
			c.session.drop(t.key(), got[i:i+1].handles())
			plain.Release()
			continue
		}
		if !written {
			written, err = true, c.sendStatus(statusOf(nil))
		}
		if err != nil {
			return nil, err
		}
		if err := c.sendPart(part, plain); err != nil {
			return nil, err
		}
	}
	if written {
		return nil, nil
	}
	return withheld, nil
}

// decompressed returns a message as its consumer gets it, and the memory of its body if that is large.
func (c *call) decompressed(
	d *delivery, topic *pb.Resource, t *take,
) (m *pb.Message, plain *transport.Reservation, err error) {
	m = c.deliverable(d, topic, t, transport.LargeRequest)
	if m.SystemProperties.BodyEncoding != pb.Encoding_GZIP {
		return m, nil, nil
	}
	// It is large, and its size is not known yet.
	if plain, err = c.reserveAnswer(c.stream.Context(), c.server.plainMemory, maxPlainBody); err != nil {
		return nil, nil, err
	}
	return c.deliverable(d, topic, t, maxPlainBody), plain, nil
}

// sendPart writes a message. It counts in one place until it is written: in the memory of the records, in that of
// decompressed bodies, or among the connection's unread answers.
func (c *call) sendPart(part *pb.ReceiveMessageResponse, plain *transport.Reservation) error {
	if size := len(part.GetMessage().Body); plain != nil && size > transport.LargeRequest {
		plain.Shrink(answerCopies * size)
		return c.stream.SendMsg(countedAnswer{part, reservedBuffer{plain}})
	}
	if plain.Release(); c.recordsReserved {
		return c.stream.SendMsg(part)
	}
	return c.answer(part)
}

// reservedBuffer is a mem.BufferPool for one buffer, which releases a reservation when the buffer has been written.
type reservedBuffer struct{ reservation *transport.Reservation }

// Get implements mem.BufferPool.
func (reservedBuffer) Get(length int) *[]byte { return new(make([]byte, length)) }

// Put implements mem.BufferPool.
func (b reservedBuffer) Put(*[]byte) { b.reservation.Release() }

func (c *call) deliverable(d *delivery, topic *pb.Resource, t *take, limit int) *pb.Message {
	s := c.server
	m, err := fromRecordWithin(&d.message, topic, limit)
	if err != nil {
		if ok, suppressed := s.logs.compressed.Allow(time.Now()); ok {
			s.logger.Warn("a body cannot be decompressed, so its consumer gets the stored bytes", "topic", topic.Name,
				"message-id", m.SystemProperties.MessageId, "error", err, "suppressed", suppressed)
		}
	}
	if d.handle.Stream != 0 {
		m.SystemProperties.QueueId = d.handle.QueueID
		m.SystemProperties.QueueOffset = proto.Int64(d.handle.Offset)
	}
	m.SystemProperties.ReceiptHandle = proto.String(d.handle.Text(t.brokerGroup))
	m.SystemProperties.DeliveryAttempt = proto.Int32(d.attempt)
	m.SystemProperties.InvisibleDuration = durationpb.New(t.Invisible)
	return m
}

// delivery is a message that was taken. The node that has the client translates it, which spares the leader that work.
type delivery struct {
	handle  pop.Handle
	attempt int32
	at      int64 // the record's offset in the log
	size    int
	record  []byte         // nil in a large answer, until load
	message record.Message // a view of record
}

func (d *delivery) set(stored []byte) error {
	_, err := record.Decode(stored, &d.message)
	d.record, d.at, d.size = stored, d.message.PhyOffset, len(stored)
	return err
}

type taken []delivery

func (t taken) size() (n int) {
	for i := range t {
		n += t[i].size
	}
	return n
}

func (t taken) handles() []pop.Handle {
	handles := make([]pop.Handle, len(t))
	for i := range t {
		handles[i] = t[i].handle
	}
	return handles
}

// AppendBinary writes the handle, the attempt and the record of each message. An empty record is followed by its
// offset and its size.
func (t *taken) AppendBinary(dst []byte) ([]byte, error) {
	for i := range *t {
		d := &(*t)[i]
		dst = protowire.AppendString(dst, d.handle.Text("-"))
		dst = protowire.AppendVarint(dst, uint64(d.attempt))
		if dst = protowire.AppendBytes(dst, d.record); d.record == nil {
			dst = protowire.AppendVarint(protowire.AppendVarint(dst, uint64(d.at)), uint64(d.size))
		}
	}
	return dst, nil
}

// UnmarshalBinary reads what AppendBinary has written, and keeps views of it.
func (t *taken) UnmarshalBinary(b []byte) error {
	for len(b) > 0 {
		handle, n := protowire.ConsumeString(b)
		b = b[max(n, 0):]
		attempt, m := protowire.ConsumeVarint(b)
		b = b[max(m, 0):]
		stored, k := protowire.ConsumeBytes(b)
		if n < 0 || m < 0 || k < 0 {
			return errMalformed
		}
		b = b[k:]
		d := delivery{attempt: int32(attempt)}
		var err, handleErr error
		if d.handle, handleErr = pop.ParseHandle(handle); len(stored) > 0 {
			err = d.set(stored)
		} else {
			b, err = d.consumePlace(b)
		}
		if err != nil || handleErr != nil {
			return errors.Join(errMalformed, err, handleErr)
		}
		*t = append(*t, d)
	}
	return nil
}

func (d *delivery) consumePlace(b []byte) (rest []byte, err error) {
	at, n := protowire.ConsumeVarint(b)
	size, m := protowire.ConsumeVarint(b[max(n, 0):])
	if n < 0 || m < 0 || size > math.MaxInt32 {
		return nil, errMalformed
	}
	d.at, d.size = int64(at), int(size)
	return b[n+m:], nil
}
