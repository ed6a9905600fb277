package messaging

import (
	"bytes"
	"errors"
	"strings"
	"sync"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"
)

const (
	// One report reads at most maxTimeReads store times from the log. After minTimeReads it also stops when the reads
	// have taken maxTimeReading, so a small cluster gets a complete report even from a slow disk.
	minTimeReads   = 256
	maxTimeReads   = 4000
	maxTimeReading = 100 * time.Millisecond
	// keptTimes is the size of each of the two generations of the cache.
	keptTimes = 1 << 16
)

// TimeReader is Service.FirstStoreTime, and may leave out a time.
type TimeReader func(topic string, queueID int32, offset int64) int64

// storeTimes keeps the store times that were used last. They stay valid, because a queue never uses an offset twice.
type storeTimes struct {
	mu            sync.Mutex
	recent, older map[messagePlace]int64
}

type messagePlace struct {
	topic   string
	queueID int32
	offset  int64
}

// StoreTimes returns a reader for one report on many queues, for use by one goroutine. Its reads of the log are
// bounded, and what it leaves out is left to later reports. Callers ask in random order, so that queues whose offsets
// change all the time do not take all the reads.
//
// A tiered message that is not cached gets the time of its queue's last tiered message. Its age is then too low, but an
// unknown time would hide the consumer groups that are furthest behind.
func (s *Service) StoreTimes() TimeReader {
	read := s.times.reader(s.FirstStoreTime)
	return func(topic string, queueID int32, offset int64) int64 {
		millis := read(topic, queueID, offset)
		if millis >= 0 {
			return millis
		}
		if tiered := s.tables.TieredQueue(topic, queueID); tiered.First <= offset && offset < tiered.End {
			return tiered.LastMillis
		}
		return millis
	}
}

// StoreTime is queues.Reader.StoreTime for a report, which shows -1 for any time that it lacks.
func (s *Service) StoreTime(topic string, queueID int32, offset int64) int64 {
	millis, _ := s.Queues.StoreTime(topic, queueID, offset)
	return millis
}

// FirstStoreTime returns when the message at an offset of a queue was stored, in ms, or -1 if that is not known. For a
// retry it is the time of the message that has failed. The lag in time counts from it.
func (s *Service) FirstStoreTime(topic string, queueID int32, offset int64) int64 {
	stored, err := s.Queues.StoreTime(topic, queueID, offset)
	if err != nil || !strings.HasPrefix(topic, record.RetryPrefix) {
		return stored
	}
	err = s.Queues.MessageAt(topic, queueID, offset, func(v record.View) error {
		if o, _ := s.tables.OriginOf(v); o.Millis > 0 {
			stored = min(o.Millis, s.originTime(v, o))
		}
		return nil
	})
	if errors.Is(err, queues.ErrNotYet) {
		return -1 // The retry's own time would stay in the cache.
	}
	return stored
}

// originTime returns the store time of the message that a retry names as its origin, if that is still in the log, and
// else the retry's own. The retries of consumers that pull have RocketMQ's properties, and so no time.
func (s *Service) originTime(retry record.View, o metadata.Origin) int64 {
	millis := o.Millis
	id, _ := record.Property(retry.Properties(), record.PropertyOriginMessageID)
	if _, at, err := record.ParseMessageID(string(id)); err == nil && millis == retry.StoreTimestamp() {
		_ = s.readLocal(at, func(_ record.View, m *record.Message) error {
			if bytes.Equal(m.Topic, o.Topic) && m.BornTimestamp == retry.Message().BornTimestamp {
				millis = m.StoreTimestamp
			}
			return nil
		})
	}
	return millis
}

func (c *storeTimes) reader(read TimeReader) TimeReader {
	reads, spent := 0, time.Duration(0)
	return func(topic string, queueID int32, offset int64) int64 {
		place := messagePlace{topic, queueID, offset}
		if stored, ok := c.get(place); ok {
			return stored
		}
		if reads >= maxTimeReads || reads >= minTimeReads && spent >= maxTimeReading {
			return -1
		}
		start := time.Now()
		stored := read(topic, queueID, offset)
		reads, spent = reads+1, spent+time.Since(start)
		if stored > 0 {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.putLocked(place, stored)
		}
		return stored
	}
}

func (c *storeTimes) get(place messagePlace) (stored int64, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if stored, ok = c.recent[place]; ok {
		return stored, true
	}
	if stored, ok = c.older[place]; ok {
		c.putLocked(place, stored)
	}
	return stored, ok
}

func (c *storeTimes) putLocked(place messagePlace, stored int64) {
	if c.recent == nil || len(c.recent) >= keptTimes {
		c.recent, c.older = map[messagePlace]int64{}, c.recent
	}
	c.recent[place] = stored
}
