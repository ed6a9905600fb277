package inflight

import (
	"encoding/binary"
	"fmt"
	"math"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
)

// The payloads of the binary commands begin with topic, group and the leader's time. Numbers are signed varints, hashes
// have 8 bytes, texts and lists follow their length, and a place is 2 × the queue id, plus 1 in the retry topic. The
// place of a stream is its negated id. The fields follow each other as the types declare them.

// Head is what all binary commands begin with.
type Head struct {
	Subscription
	Now int64 // Unix milliseconds
}

// Take hands messages to a consumer. It is refused as a whole when a queue is not as expected (ErrOutdated).
type Take struct {
	Head
	PopTime, Deadline int64
	Attempt           uint64
	Queues            []Taken
	Holder            Holder // is left out unless it is known
}

// Taken is the share of one queue in a Take.
type Taken struct {
	Place
	// First is where the queue begins: staying entries below it are dropped. The group's next offset must be Expected,
	// and becomes Next.
	First, Expected, Next int64
	// Again are staying entries, New are messages from Expected on. Both ascend.
	Again, New []Pick
	// Indexed is coded only for a stream. It says how far the index that knew Expected had read the log.
	Indexed int64
}

// Pick is one message of a Take.
type Pick struct {
	Offset int64
	Flags  Flags
	// Waits means that a new message is not delivered, because its chain is blocked.
	Waits bool
	Chain uint64 // of a new message with Stays
}

// Ref is a delivery as its handle names it.
type Ref struct {
	Place
	Offset, PopTime int64
	Until           int64 // the deadline that the handle shows
	// Passed is coded only for a stream. It says that the leader has seen the consumer group's offset beyond Offset.
	Passed bool
}

// Ack finishes messages. Its refusal is a *Stale, and the others are finished nevertheless.
type Ack struct {
	Head
	Refs []Ref
}

// Change gives messages that are held another deadline. Its refusal is a *Stale, as that of Ack.
type Change struct {
	Head
	Deadline int64
	// PopTime replaces the entry's, unless it is 0. Then the consumer gets no new handle.
	PopTime int64
	Why     Reason
	Refs    []Ref
}

// Reason says why a deadline changes. The values are part of the format.
type Reason uint8

const (
	// Renewed means that the consumer needs more time.
	Renewed Reason = iota
	// Failed means that the consumer returns the messages for a retry.
	Failed
	// Postponed is either of the two: a simple consumer does not say which. It needs command.LevelAccounted.
	Postponed
	// Suspended takes the delivery back, so that it uses no attempt. It needs command.LevelAccounted.
	Suspended
)

// Expire takes messages out of a queue and stores their copies, or does nothing at all (ErrOutdated).
type Expire struct {
	Head
	Place
	// Early means that a consumer gives up messages that it holds. Otherwise their time must be over.
	// Forced takes unacknowledged messages out in any state, whichever delivery is theirs. It needs
	// command.LevelHolders. Both share a number: 1 is Early, 2 is Forced.
	Early, Forced bool
	Exits         []Exit
	Records       []byte // one for each exit that is Copied
}

// Exit is one message of an Expire.
type Exit struct {
	Offset, PopTime int64
	Fate            Fate
	// Suspension is Entry.Suspension as the leader has read it. It needs command.LevelAccounted.
	Suspension Flags
}

// Fate says what becomes of a message. The values are part of the format.
type Fate uint8

const (
	// Copied means that a copy is stored in the retry topic or among the dead letters.
	Copied Fate = iota
	// Lost means that the log no longer has the message.
	Lost
	// Kept means that no copy can be stored. The message stays, in a chain of its own unless it has one.
	Kept
)

// codec writes or reads the formats, so that each is described once.
type codec struct {
	b       []byte
	reading bool
	bad     bool
	// The holders that a snapshot has named so far.
	holders []Holder
	numbers map[Holder]int
}

func number[T ~int | ~int32 | ~int64 | ~uint8 | ~uint16](c *codec, v *T, low, high int64) {
	if !c.reading {
		c.b = binary.AppendVarint(c.b, int64(*v))
		return
	}
	x, n := binary.Varint(c.b)
	if n <= 0 || x < low || x > high {
		c.b, c.bad = nil, true
		return
	}
	*v, c.b = T(x), c.b[n:]
}

// counts codes offsets and times.
func (c *codec) counts(values ...*int64) {
	for _, v := range values {
		number(c, v, 0, math.MaxInt64)
	}
}

func (c *codec) flag(v *bool) {
	var n uint8
	if *v {
		n = 1
	}
	if number(c, &n, 0, 1); c.reading {
		*v = n == 1
	}
}

func (c *codec) hash(v *uint64) {
	switch {
	case !c.reading:
		c.b = binary.BigEndian.AppendUint64(c.b, *v)
	case len(c.b) < 8:
		c.b, c.bad = nil, true
	default:
		*v, c.b = binary.BigEndian.Uint64(c.b), c.b[8:]
	}
}

// length codes the length of something that takes at least one byte per element.
func (c *codec) length(n int) int {
	if number(c, &n, 0, math.MaxInt32); c.reading && (c.bad || n > len(c.b)) {
		c.b, c.bad = nil, true
		return 0
	}
	return n
}

func (c *codec) text(v *string) {
	if n := c.length(len(*v)); c.reading {
		*v, c.b = string(c.b[:n]), c.b[n:]
	} else {
		c.b = append(c.b, *v...)
	}
}

func list[T any](c *codec, v *[]T, each func(*T, *codec)) {
	if n := c.length(len(*v)); c.reading && n > 0 {
		*v = make([]T, n)
	}
	for i := range *v {
		each(&(*v)[i], c)
	}
}

func (s *Subscription) code(c *codec) {
	c.text(&s.Topic)
	c.text(&s.Group)
}

func (h *Head) code(c *codec) {
	h.Subscription.code(c)
	c.counts(&h.Now)
}

func (p *Place) code(c *codec) {
	n := 2 * int64(p.QueueID)
	if p.Retry {
		n++
	}
	if p.Stream != 0 {
		n = -p.Stream
	}
	number(c, &n, -math.MaxInt64, 2*record.MaxQueueID+1)
	if c.reading && n < 0 {
		*p = Place{Stream: -n}
	} else if c.reading {
		*p = Place{Retry: n%2 == 1, QueueID: int32(n / 2)}
	}
}

func (p *Pick) code(c *codec) {
	c.counts(&p.Offset)
	number(c, &p.Flags, 0, int64(pickFlags))
	if c.reading && p.Flags&^pickFlags != 0 {
		c.b, c.bad = nil, true
	}
	if p.Flags&Stays != 0 {
		c.flag(&p.Waits)
		c.hash(&p.Chain)
	}
}

func (t *Taken) code(c *codec) {
	t.Place.code(c)
	c.counts(&t.First)
	number(c, &t.Expected, NoOffset, math.MaxInt64)
	c.counts(&t.Next)
	list(c, &t.Again, (*Pick).code)
	list(c, &t.New, (*Pick).code)
	if t.Stream != 0 {
		c.counts(&t.Indexed)
	}
}

func (t *Take) code(c *codec) {
	t.Head.code(c)
	c.counts(&t.PopTime, &t.Deadline)
	c.hash(&t.Attempt)
	list(c, &t.Queues, (*Taken).code)
	if t.Holder.known() || c.reading && len(c.b) > 0 {
		t.Holder.code(c)
	}
}

// refs codes the numbers of each handle as differences from the handle before, which mostly is of the same receive.
func (c *codec) refs(v *[]Ref) {
	var last Ref
	list(c, v, func(r *Ref, c *codec) {
		r.Place.code(c)
		c.after(last.Offset, &r.Offset)
		c.after(last.PopTime, &r.PopTime)
		c.after(last.Until, &r.Until)
		if r.Stream != 0 {
			c.flag(&r.Passed)
		}
		last = *r
	})
}

func (c *codec) after(last int64, v *int64) {
	difference := *v - last
	if number(c, &difference, -last, math.MaxInt64-last); c.reading && !c.bad {
		*v = last + difference
	}
}

func (a *Ack) code(c *codec) {
	a.Head.code(c)
	c.refs(&a.Refs)
}

func (x *Change) code(c *codec) {
	x.Head.code(c)
	c.counts(&x.Deadline, &x.PopTime)
	number(c, &x.Why, 0, int64(Suspended))
	c.refs(&x.Refs)
}

func (x *Exit) code(c *codec) {
	c.counts(&x.Offset, &x.PopTime)
	both := Flags(x.Fate) | x.Suspension // one number, which without a suspension is that of release 0.3
	if number(c, &both, 0, int64(Flags(Kept)|suspended)); c.reading {
		x.Fate, x.Suspension = Fate(both&^suspended), both&suspended
		c.bad = c.bad || both&^suspended > Flags(Kept)
	}
}

func (x *Expire) code(c *codec) {
	x.Head.code(c)
	x.Place.code(c)
	var how uint8
	if x.Forced {
		how = 2
	} else if x.Early {
		how = 1
	}
	if number(c, &how, 0, 2); c.reading {
		x.Early, x.Forced = how == 1, how == 2
	}
	list(c, &x.Exits, (*Exit).code)
	if c.reading {
		x.Records, c.b = c.b, nil
	} else {
		c.b = append(c.b, x.Records...)
	}
}

func appendCommand(dst []byte, kind command.Kind, code func(*codec)) []byte {
	c := codec{b: append(dst, byte(kind), 1, 0, 0, 0, 0)}
	start := len(c.b)
	code(&c)
	binary.BigEndian.PutUint32(c.b[start-4:], uint32(len(c.b)-start))
	return c.b
}

func decode(b []byte, what string, code func(*codec)) error {
	c := codec{b: b, reading: true}
	if code(&c); c.bad || len(c.b) > 0 {
		return fmt.Errorf("%w: POP %s of %d bytes", command.ErrMalformed, what, len(b))
	}
	return nil
}

// Encode appends the command.
func (t *Take) Encode(dst []byte, _ int64) []byte {
	return appendCommand(dst, command.KindPopTake, t.code)
}

// Encode appends the command.
func (a *Ack) Encode(dst []byte, _ int64) []byte {
	return appendCommand(dst, command.KindPopAck, a.code)
}

// Encode appends the command.
func (x *Change) Encode(dst []byte, _ int64) []byte {
	return appendCommand(dst, command.KindPopChange, x.code)
}

// Encode appends the command, with the given store time in its records.
func (x *Expire) Encode(dst []byte, storeMillis int64) []byte {
	record.PatchStoreTimestamps(x.Records, storeMillis)
	return appendCommand(dst, command.KindPopExpire, x.code)
}
