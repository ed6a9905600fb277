package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"text/tabwriter"
	"time"
)

// keys is as in Applications.java: message N has the key N mod keys.
const keys = 16

// outcome is what a producer knows of a message. A message of unknown outcome may or may not be delivered.
type outcome uint8

const (
	unknown outcome = iota
	acknowledged
	withdrawn
)

// ledger has the sends and the deliveries of a run, and judges them. Its methods may be called from any goroutine.
type ledger struct {
	mu       sync.Mutex
	began    time.Time
	lastSent time.Time
	topics   map[string][]outcome // by the messages' numbers
	first    map[string]int       // the first number of each topic that counts
	groups   map[string]*reader
	failures []failure
	excuses  []excuse
	// slowSends have succeeded, but would have failed with the default timeout of a client.
	slowSends []failure
}

// reader is a consumer group.
type reader struct {
	topic      string
	orderly    bool
	until      int     // if it is not 0, the first number that the consumer group need not get
	deliveries []int32 // by number
	sequence   []int   // the first deliveries to an orderly consumer group
	longest    time.Duration
}

type failure struct {
	topic string
	at    time.Time
	count int
	cause string
}

// excuse is a time in which sends may fail. to is zero during a pause.
type excuse struct {
	topics   string // the name of a paused topic, movedTopics or allTopics
	from, to time.Time
}

const (
	movedTopics = "moved topics"
	allTopics   = "all topics"
)

func newLedger() *ledger {
	return &ledger{topics: map[string][]outcome{}, first: map[string]int{}, groups: map[string]*reader{}}
}

func grown[T any](list []T, length int) []T {
	return append(list, make([]T, max(length-len(list), 0))...)
}

func (l *ledger) subscribe(group, topic string, orderly bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.groups[group] == nil {
		l.groups[group] = &reader{topic: topic, orderly: orderly}
	}
}

// release says that a consumer group need not get the messages that are sent from now on.
func (l *ledger) release(group string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.groups[group].until = len(l.topics[l.groups[group].topic])
}

func (l *ledger) sent(topic string, first, count int, o outcome) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lastSent = time.Now()
	l.topics[topic] = grown(l.topics[topic], first+count)
	for i := range count {
		l.topics[topic][first+i] = o
	}
}

// reached returns the number after the last acknowledged message of a topic.
func (l *ledger) reached(topic string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.topics[topic])
}

func (l *ledger) failed(f failure) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = append(l.failures, f)
}

func (l *ledger) slow(topic string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.slowSends = append(l.slowSends, failure{topic: topic, at: time.Now()})
}

func (l *ledger) got(group string, number int, late time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.groups[group]
	if r == nil {
		return
	}
	r.deliveries = grown(r.deliveries, number+1)
	r.deliveries[number]++
	if r.deliveries[number] > 1 || l.began.IsZero() || number < l.first[r.topic] {
		return
	}
	r.longest = max(r.longest, late)
	if r.orderly {
		r.sequence = append(r.sequence, number)
	}
}

func (l *ledger) excuse(topics string, from, to time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.excuses = append(l.excuses, excuse{topics, from, to})
}

// pause notes that a command has reported a pause, which has begun a little earlier.
func (l *ledger) pause(topic string) { l.excuse(topic, time.Now().Add(-15*time.Second), time.Time{}) }

// resume ends all pauses. Producers learn that with their next route.
func (l *ledger) resume() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, e := range l.excuses {
		if e.to.IsZero() {
			l.excuses[i].to = time.Now().Add(35 * time.Second)
		}
	}
}

// begin lets all later messages count, once each consumer group has had an unbroken run of messages. A new consumer may
// skip the messages before that.
func (l *ledger) begin() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for group, r := range l.groups {
		run, longest := 0, 0
		for number, o := range l.topics[r.topic] {
			run++
			if o != withdrawn && !r.has(number) {
				run = 0
			}
			longest = max(longest, run)
		}
		if longest < max(keys, min(len(l.topics[r.topic])/20, 200)) {
			return fmt.Errorf("%s does not get its messages; failed sends: %.600s", group, fmt.Sprint(l.failures))
		}
	}
	l.began = time.Now()
	l.failures = nil
	l.slowSends = nil
	for topic, outcomes := range l.topics {
		l.first[topic] = len(outcomes)
	}
	return nil
}

func (r *reader) has(number int) bool { return number < len(r.deliveries) && r.deliveries[number] > 0 }

// tally has the figures of a consumer group. The lists have the numbers of messages.
type tally struct {
	acknowledged, duplicates int
	lost, undue, overtaken   []int
}

func (l *ledger) tallyLocked(r *reader) (t tally) {
	outcomes := l.topics[r.topic]
	for number := l.first[r.topic]; number < cmp.Or(r.until, len(outcomes)); number++ {
		if outcomes[number] == acknowledged {
			t.acknowledged++
		}
		switch {
		case outcomes[number] == acknowledged && !r.has(number):
			t.lost = append(t.lost, number)
		case outcomes[number] == withdrawn && r.has(number):
			t.undue = append(t.undue, number)
		case r.has(number):
			t.duplicates += int(r.deliveries[number]) - 1
		}
	}
	var newest [keys]int
	for _, number := range r.sequence {
		if number < newest[number%keys] && number < len(outcomes) && outcomes[number] == acknowledged {
			t.overtaken = append(t.overtaken, number)
		}
		newest[number%keys] = max(newest[number%keys], number)
	}
	return t
}

func (l *ledger) isComplete() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.groups {
		if len(l.tallyLocked(r).lost) > 0 {
			return false
		}
	}
	return true
}

// totalLocked counts the acknowledged messages since begin.
func (l *ledger) totalLocked() (total int, perSecond float64) {
	for topic, outcomes := range l.topics {
		for _, o := range outcomes[l.first[topic]:] {
			if o == acknowledged {
				total++
			}
		}
	}
	return total, float64(total) / l.lastSent.Sub(l.began).Seconds()
}

func (l *ledger) rate() float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, perSecond := l.totalLocked()
	return perSecond
}

func (e excuse) covers(f failure) bool {
	applies := e.topics == f.topic || e.topics == allTopics || e.topics == movedTopics && f.topic != keptTopic
	return applies && !f.at.Before(e.from) && (e.to.IsZero() || f.at.Before(e.to))
}

// verdict returns a table of figures, and a sentence for each broken promise.
func (l *ledger) verdict() (figures string, faults []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "CONSUMER GROUP\tACKNOWLEDGED\tLOST\tDUPLICATES\tLONGEST DELAY")
	for _, group := range slices.Sorted(maps.Keys(l.groups)) {
		r := l.groups[group]
		t := l.tallyLocked(r)
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%.0f s\n", group, t.acknowledged, len(t.lost), t.duplicates,
			r.longest.Seconds())
		for what, numbers := range map[string][]int{"lost": t.lost, "rolled back": t.undue, "overtaken": t.overtaken} {
			if len(numbers) > 0 {
				faults = append(faults, fmt.Sprintf("%s has %d %s messages, such as %v", group, len(numbers), what,
					numbers[:min(len(numbers), 10)]))
			}
		}
	}
	_ = table.Flush() // It writes to memory.
	total, rate := l.totalLocked()
	excused, unexcused := l.sortLocked(l.failures)
	fmt.Fprintf(&text, "%d messages, %.0f a second; failed in pauses and after faults: %v", total, rate, excused)
	_, slow := l.sortLocked(l.slowSends)
	for topic, list := range slow {
		fmt.Fprintf(&text, "\n%d sends to %s took longer than a client's default timeout without a fault, first at %s",
			len(list), topic, list[0].at.Format(time.TimeOnly))
	}
	for topic, list := range unexcused {
		faults = append(faults, fmt.Sprintf("%d sends to %s have failed without a fault or a pause, from %s to %s: %s",
			len(list), topic, list[0].at.Format(time.TimeOnly), list[len(list)-1].at.Format(time.TimeOnly),
			list[0].cause))
	}
	return text.String(), faults
}

// sortLocked divides some failed or slow sends of each topic.
func (l *ledger) sortLocked(sends []failure) (excused map[string]int, unexcused map[string][]failure) {
	excused, unexcused = map[string]int{}, map[string][]failure{}
	for _, f := range sends {
		if slices.ContainsFunc(l.excuses, func(e excuse) bool { return e.covers(f) }) {
			excused[f.topic] += f.count
		} else {
			unexcused[f.topic] = append(unexcused[f.topic], f)
		}
	}
	return excused, unexcused
}
