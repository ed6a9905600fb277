package main

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"raftmq/scripts/accounted"
)

// patience is how long nothing may happen before a program stops waiting. The longest wait of a sound system is for a
// lost consumer's invisible time or queue lock, and then for a client's next look at the routes.
const patience = 130 * time.Second

// run is one program on one system. Programs use short names for topics and groups; clients get them from full.
type run struct {
	*system
	program string
	jvms
	began time.Time
	// unfinished says that the program leaves messages waiting on purpose.
	unfinished bool
	// countsItself says that the program checks its deliveries itself, because the checker cannot follow its resets.
	countsItself bool

	mu       sync.Mutex
	history  []accounted.Event
	steps    []string
	result   result
	sent     map[string]*message
	groups   map[string]*group
	active   time.Time // of the last delivery
	stoppers []func()
}

// group is what the listeners of a group have got.
type group struct {
	topics     []string
	tag        string
	deliveries map[string]int
	consumed   []string        // in the order of their first success
	settled    map[string]bool // consumed, or failed for good
}

// execute runs a program to its end, and writes what happened into a file in dir.
func execute(p program, s *system, j jvms, dir string) *result {
	r := &run{
		system:  s,
		program: p.name,
		jvms:    j,
		began:   time.Now(),
		active:  time.Now(),
		sent:    map[string]*message{},
		groups:  map[string]*group{},
		result:  result{Arrived: map[string]bool{}, Broken: true},
	}
	var running sync.WaitGroup
	running.Go(func() {
		p.run(r)
		if !r.unfinished && !r.countsItself {
			r.drain()
		}
		if r.raftmq != "" && !r.countsItself {
			r.account()
		}
		r.result.Broken = false
	})
	running.Wait()
	for _, stop := range locked(r, func() []func() { return r.stoppers }) {
		running.Go(stop)
	}
	running.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	story := strings.Join(slices.Concat(r.steps, r.result.Faults), "\n") + "\n"
	if err := os.WriteFile(filepath.Join(dir, p.name+"."+s.name+".txt"), []byte(story), 0o644); err != nil {
		r.result.Faults = append(r.result.Faults, err.Error())
	}
	final := r.result
	r.result = result{Arrived: map[string]bool{}} // for listeners that are still at work
	return &final
}

func locked[T any](r *run, get func() T) T {
	r.mu.Lock()
	defer r.mu.Unlock()
	return get()
}

// full is the name of a topic or group in the system. Names that collide when they are joined with "_" still do.
func (r *run) full(name string) string {
	for _, prefix := range []string{"%DLQ%", "%RETRY%"} {
		if rest, ok := strings.CutPrefix(name, prefix); ok {
			return prefix + r.full(rest)
		}
	}
	return r.program + "-" + strings.ReplaceAll(name, "_", "_"+r.program+"-")
}

func (r *run) allFull(names []string) (full []string) {
	for _, name := range names {
		full = append(full, r.full(name))
	}
	return full
}

func (r *run) now() time.Duration { return time.Since(r.began) }

// step adds a line to the program's file.
func (r *run) step(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.steps = append(r.steps, fmt.Sprintf("%6.1f ", r.now().Seconds())+fmt.Sprintf(format, args...))
}

// record adds an event that ends now.
func (r *run) record(e accounted.Event) {
	r.step("%v %s %s%s", e.Kind, e.Message, e.Group, e.Topic)
	r.mu.Lock()
	defer r.mu.Unlock()
	e.End = r.now()
	r.history = append(r.history, e)
}

func (r *run) fault(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Faults = append(r.result.Faults, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
}

// must ends the program at an error. Only the program's own goroutine may call it.
func (r *run) must(err error, what string) {
	if err != nil {
		r.fault("%s: %v", what, err)
		runtime.Goexit()
	}
}

func (r *run) atEnd(stop func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stoppers = append(r.stoppers, stop)
}

// await waits for a condition, and notes a fault if it does not hold in time.
func (r *run) await(what string, limit time.Duration, holds func() bool) {
	for end := time.Now().Add(limit); !holds(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			r.fault("not within %v: %s", limit, what)
			return
		}
	}
	r.step("reached: %s", what)
}

func (r *run) deliveries(group, message string) int {
	return locked(r, func() int { return r.groups[group].deliveries[message] })
}

func (r *run) consumed(group string) []string {
	return locked(r, func() []string { return slices.Clone(r.groups[group].consumed) })
}

func (r *run) awaitDeliveries(group, message string, count int) {
	r.await(fmt.Sprintf("delivery %d of %s to %s", count, message, group), patience,
		func() bool { return r.deliveries(group, message) >= count })
}

func (r *run) awaitConsumed(group string, count int) {
	r.await(fmt.Sprintf("%s consumes %d messages", group, count), patience,
		func() bool { return len(r.consumed(group)) >= count })
}

// owed lists the messages that some group has still to get.
func (r *run) owed() (keys []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, g := range r.groups {
		for _, m := range r.sent {
			if m.promised && g.wants(m) && !g.settled[m.name] {
				keys = append(keys, name+" "+m.name)
			}
		}
	}
	slices.Sort(keys)
	return keys
}

func (g *group) wants(m *message) bool {
	return slices.Contains(g.topics, m.topic) && (g.tag == "*" || g.tag == m.tag)
}

// whileActive waits for a condition as long as messages keep coming.
func (r *run) whileActive(holds func() bool) {
	for since := time.Now(); !holds(); time.Sleep(3 * time.Second) {
		if min(time.Since(since), time.Since(locked(r, func() time.Time { return r.active }))) > patience {
			return
		}
	}
}

// drain waits until the listeners have got everything, or nothing more comes. On RaftMQ, account says what is missing.
func (r *run) drain() {
	r.whileActive(func() bool { return len(r.owed()) == 0 })
	if owed := r.owed(); len(owed) > 0 && r.raftmq == "" {
		r.fault("%d are not consumed: %s", len(owed), strings.Join(few(owed), ", "))
	}
}
