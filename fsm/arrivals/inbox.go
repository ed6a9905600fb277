package arrivals

import (
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// maxTags is how many different tags of a queue are told apart between two drains.
	maxTags = 32
	// maxKept is how many queues an Inbox remembers before it forgets them all.
	maxKept = 100_000
	// forgetEvery is the shortest time between two searches for topics without arrivals, which may have been deleted.
	forgetEvery = time.Minute
	// A topic whose arrivals took more than freeWork comparisons is not drained again for restPerWork for each of them,
	// which is about twenty times what they took, and for maxRest at most.
	freeWork    = 500
	restPerWork = 200 * time.Nanosecond
	maxRest     = 100 * time.Millisecond
)

// AnyTag is the tags code of an arrival that every filter selects. The code of a real tag has only 32 bits.
const AnyTag = math.MinInt64

// Inbox takes arrivals from dispatch and keeps them for the goroutine that wakes waiting consumers. So the work of
// dispatch for a message does not depend on who waits. What arrives between two drains is merged, and a topic with many
// waiting consumers is drained less often. One goroutine calls Drain.
type Inbox struct {
	ready chan struct{}

	mu       sync.Mutex
	topics   map[string]*topicInbox
	queues   int           // in topics
	pending  []*topicInbox // that have arrivals and do not rest
	searched time.Time     // for topics without arrivals

	spare []*topicInbox // these two belong to Drain
	taken []Arrival
}

type topicInbox struct {
	name     string
	position map[int32]int // of each queue in arrivals, plus 1
	arrivals []Arrival
	// busy means that the topic is pending, is being drained or rests.
	busy bool
	// recent means that the topic has had an arrival since the last search.
	recent bool
}

// Arrival describes the messages that have arrived in a queue since the last drain.
type Arrival struct {
	QueueID int32
	// Next is the offset after the last message.
	Next int64

	tags     [maxTags]int64
	distinct int // more than maxTags if some are missing
	work     int
}

// Selects reports whether a tag filter may select one of the messages. nil selects all.
func (a *Arrival) Selects(match func(tagsCode int64) bool) bool {
	if a.work++; match == nil || a.distinct > maxTags {
		return true
	}
	a.work += a.distinct - 1
	return slices.ContainsFunc(a.tags[:a.distinct], match)
}

// NewInbox returns an empty Inbox.
func NewInbox() *Inbox {
	return &Inbox{ready: make(chan struct{}, 1), topics: map[string]*topicInbox{}}
}

// Ready gets a signal when Drain has something to do.
func (in *Inbox) Ready() <-chan struct{} { return in.ready }

// Note is a listener of the store. It allocates nothing for a queue that it knows.
func (in *Inbox) Note(topic []byte, queueID int32, next, tagsCode int64) {
	in.mu.Lock()
	defer in.mu.Unlock()
	t := in.topics[string(topic)]
	if t == nil {
		in.forgetQuietLocked()
		if in.queues > maxKept {
			in.topics, in.queues = map[string]*topicInbox{}, 0 // the busy ones are drained nevertheless
		}
		t = &topicInbox{name: string(topic), position: map[int32]int{}}
		in.topics[t.name] = t
	}
	t.recent = true
	at, known := t.position[queueID]
	if !known {
		in.queues++
	}
	if at == 0 {
		t.arrivals = append(t.arrivals, Arrival{QueueID: queueID})
		at = len(t.arrivals)
		t.position[queueID] = at
	}
	a := &t.arrivals[at-1]
	a.Next = max(a.Next, next)
	if tagsCode == AnyTag {
		a.distinct = maxTags + 1
	}
	if a.distinct <= maxTags && !slices.Contains(a.tags[:a.distinct], tagsCode) {
		if a.distinct < maxTags {
			a.tags[a.distinct] = tagsCode
		}
		a.distinct++
	}
	if !t.busy {
		in.scheduleLocked(t)
	}
}

// forgetQuietLocked forgets the topics that have had no arrival since the last search, if a search is due.
func (in *Inbox) forgetQuietLocked() {
	if time.Since(in.searched) < forgetEvery {
		return
	}
	in.searched = time.Now()
	for name, t := range in.topics {
		if !t.recent && !t.busy {
			delete(in.topics, name)
			in.queues -= len(t.position)
		}
		t.recent = false
	}
}

// scheduleLocked makes a topic pending if it has arrivals.
func (in *Inbox) scheduleLocked(t *topicInbox) {
	if t.busy = len(t.arrivals) > 0; t.busy {
		in.pending = append(in.pending, t)
		select {
		case in.ready <- struct{}{}:
		default:
		}
	}
}

// Drain calls wake with the arrivals of each queue, unless its topic rests. Note does not wait for it.
func (in *Inbox) Drain(wake func(topic string, a *Arrival)) {
	in.mu.Lock()
	topics := in.pending
	in.pending = in.spare[:0]
	in.mu.Unlock()
	for _, t := range topics {
		work := 0
		for i := range in.take(t) {
			wake(t.name, &in.taken[i])
			work += in.taken[i].work
		}
		if work <= freeWork {
			in.resume(t)
		} else {
			time.AfterFunc(min(time.Duration(work)*restPerWork, maxRest), func() { in.resume(t) })
		}
	}
	in.spare = topics
}

func (in *Inbox) take(t *topicInbox) []Arrival {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.taken, t.arrivals = append(in.taken[:0], t.arrivals...), t.arrivals[:0]
	for i := range in.taken {
		t.position[in.taken[i].QueueID] = 0
	}
	return in.taken
}

func (in *Inbox) resume(t *topicInbox) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.scheduleLocked(t)
}
