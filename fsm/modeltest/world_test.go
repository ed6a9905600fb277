package modeltest

import (
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/queues"
)

// The times of a program are those of a real cluster, scaled down so that little simulated time passes.
const (
	invisible    = 2 * time.Second
	backOff      = time.Second // of a message that a consumer has returned
	commitEvery  = 5 * time.Second
	electionTime = 150 * time.Millisecond
	// promptly is how long the leader may take for something that is due, an election included.
	promptly = 900 * time.Millisecond
	// patience is how long consumers whose listeners succeed may take to get all that is left after the last step.
	patience = 60 * time.Second
)

// world is one run of a program: the cluster, its clients and the model. One goroutine runs all clients.
type world struct {
	*model
	t       *testing.T
	cluster []*brokerGroup // the home group first
	network *network
	setup
	saved *saved

	ids     map[identity]id
	objects int // how many message objects the producers have made
	answers int // how many answers the consumers that pop have got
	members map[string][]*consumer
	last    map[string]*received // what a listener of each group has got last

	liteCaches    map[liteClient][]liteDelivery
	liteUnwatched bool
	liteSynced    time.Time // when the clients of lite topics have repeated their sets

	connections   connection
	subscriptions int64
	tiered        bool   // tiered storage has been turned on
	agesInDoubt   bool   // a node has started with a log that has wrong store times
	excess        *int64 // the segments by which the disks are too full, or nil if they are empty
	receiveFailed bool   // a read of the last receive has failed
	largeEvery    int    // every nth body is large; 0 for none

	trace  *strings.Builder // nil unless it is wanted
	began  time.Time
	events map[string]int
}

// setup is what the applications and operators know. A restore takes it back to the time of the backup.
type setup struct {
	topics       map[string]topic
	apps         map[string]app
	transactions []transaction
	timers       []timer
	sentOn       map[string][]id // by topic and body, the sends of a received object
}

func (s setup) clone() setup {
	s.topics, s.apps, s.sentOn = maps.Clone(s.topics), maps.Clone(s.apps), maps.Clone(s.sentOn)
	s.transactions, s.timers = slices.Clone(s.transactions), slices.Clone(s.timers)
	return s
}

func newWorld(t *testing.T, limits thresholds, events map[string]int, trace *strings.Builder) *world {
	n := newNetwork()
	return &world{
		model:   newModel(),
		t:       t,
		cluster: []*brokerGroup{openBrokerGroup(t, n, home, limits)},
		network: n,
		setup:   setup{topics: map[string]topic{}, apps: map[string]app{}, sentOn: map[string][]id{}},
		ids:     map[identity]id{},
		members: map[string][]*consumer{},
		last:    map[string]*received{},
		trace:   trace,
		began:   time.Now(),
		events:  events,

		liteCaches: map[liteClient][]liteDelivery{},
	}
}

func (w *world) close() {
	for _, b := range w.cluster {
		b.close()
	}
}

// run runs a program, and adds to events what has happened in it. trace may be nil.
func run(t *testing.T, p program, events map[string]int, trace *strings.Builder) (v *violation) {
	defer time.AfterFunc(*hangsFlag, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("this program does not end:\n%v", p))
	}).Stop()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, thresholdsOf(p), events, trace)
		defer func() {
			w.close()
			if r := recover(); r != nil {
				if v, _ = r.(*violation); v == nil {
					panic(fmt.Sprintf("%v, in the program\n%v", r, p))
				}
			}
		}()
		for _, s := range p {
			if trace != nil {
				fmt.Fprintf(trace, "%s\n", strings.Join(s, " "))
			}
			kindOf(s).run(w, s)
			w.check()
		}
		w.drain()
	})
	return v
}

// note counts an event and adds it to the trace.
func (w *world) note(event string, facts ...any) {
	if w.events[event]++; w.trace != nil {
		fmt.Fprintf(w.trace, "  %7.3f %s: %s", time.Since(w.began).Seconds(), event, fmt.Sprintln(facts...))
	}
}

// call makes a call until the leader of a broker group has answered it, as nodes and clients do. Each try may have had
// its effect. A broker group that is down comes back for it.
func (w *world) call(on int, try func(*brokerGroup) error) error {
	const unsteadyTries = 3 // Then the repair is done.
	w.need(on)
	for tries := 0; ; tries++ {
		w.awaitLeader()
		var err error
		request := func() { err = try(w.cluster[on]) }
		readFailed := false
		if tries < unsteadyTries {
			readFailed = w.network.reads.during(request)
		} else {
			request()
		}
		if readFailed {
			w.note("unreadable message", err)
		}
		if errors.Is(err, queues.ErrFetching) {
			w.note("call that needs the bucket")
			w.cluster[on].awaitFetch()
			continue
		}
		if !leaderChanged(err) && !(readFailed && errors.Is(err, queues.ErrNotYet)) {
			return err
		}
	}
}

// must is call for what no healthy cluster refuses.
func (w *world) must(on int, try func(*brokerGroup) error) {
	if err := w.call(on, try); err != nil {
		violate("refusal", "%v", err)
	}
}

// mustIn is must in each of some broker groups.
func (w *world) mustIn(some []int, try func(*brokerGroup) error) {
	for _, on := range some {
		w.must(on, try)
	}
}

// awaitLeader returns when each broker group that is not down has a leader that has nothing more to do at this time.
func (w *world) awaitLeader() {
	for {
		synctest.Wait()
		on := slices.IndexFunc(w.cluster, func(b *brokerGroup) bool { return !b.down && !b.leads() })
		if on < 0 {
			break
		}
		w.note("interrupted leader", brokerNames[on])
		w.electIn(on, w.cluster[on].term%2 == 0)
	}
	for _, b := range w.cluster {
		b.ages.Look()
		if err := b.failure.Load(); err != nil {
			violate("stopped node", "%v", *err)
		}
	}
}

// catchUp lets producers answer their checks, and shows the new dead letters to the model.
func (w *world) catchUp() {
	asks := func(b *brokerGroup) bool { return !b.down && len(b.checks) > 0 }
	for w.awaitLeader(); slices.ContainsFunc(w.cluster, asks); w.awaitLeader() {
		on := slices.IndexFunc(w.cluster, asks)
		w.answer(on, <-w.cluster[on].checks)
	}
	for on, b := range w.cluster {
		for _, g := range groups {
			for _, m := range b.deadLetters(g, w.accounts[g].nextDead[on]) {
				w.note("dead letter", g, w.identify(&m))
				w.judgeDeadLetter(g, deadLetter{w.identify(&m), on, m.QueueOffset, m.PhyOffset})
			}
		}
	}
	w.observeLite()
}

// figures adds up those of all broker groups.
func (w *world) figures() map[string]figures {
	all := map[string]figures{}
	for _, b := range w.cluster {
		for group, f := range b.figures() {
			all[group] = all[group].plus(f)
		}
	}
	return all
}

// check holds the figures of all groups against the model. There are none while a broker group is down, or after
// the step "lite-watch off".
func (w *world) check() map[string]figures {
	w.catchUp()
	if w.checkRoutes(); slices.ContainsFunc(w.cluster, func(b *brokerGroup) bool { return b.down }) {
		return nil
	}
	w.auditLite()
	if w.liteUnwatched {
		return nil
	}
	all := w.figures()
	for _, g := range groups {
		w.audit(g, all[g])
	}
	return all
}

// pass lets time pass.
func (w *world) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); w.catchUp() {
		w.keepUp()
		w.network.reads.during(func() {
			select {
			case <-time.After(min(time.Until(end), invisible/2)):
			case <-w.network.attention:
			}
		})
	}
}

func (w *world) wait(s step) { w.pass(time.Duration(s.number(1)) * time.Second) }

// drain ends a program: the dead letters are resent, and each group consumes in the way in which it did last, with a
// listener that succeeds.
func (w *world) drain() {
	if w.trace != nil {
		w.trace.WriteString("(the end: all listeners succeed)\n")
	}
	for _, b := range w.cluster {
		b.calm()
	}
	w.heal(nil)
	w.failReads(step{"unreadable", "0"})
	w.liteUnwatched = false
	w.drainLite()
	w.snoop(nil)
	for _, g := range groups {
		w.settleDeadLetters(g, true, true)
	}
	for began := time.Now(); ; w.pass(min(time.Second+time.Since(began)/4, 5*time.Second)) {
		for _, g := range groups {
			w.consumeAll(g)
		}
		v := w.openTransaction()
		all := w.check()
		for _, g := range groups {
			if v == nil {
				v = w.unfinished(g, all[g])
			}
		}
		due := !slices.ContainsFunc(w.messages, func(m message) bool { return m.latest.After(time.Now()) })
		if v == nil && due {
			w.awaitCopies()
			w.checkBucket()
			return
		} else if v != nil && time.Since(began) > patience {
			panic(v)
		}
	}
}
