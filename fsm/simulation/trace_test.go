package simulation

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
)

// traceEvents is how many of the newest events a trace keeps.
const traceEvents = 1 << 14

// trace is what has happened before a violation. Go's scheduler and Raft's timeouts are not seeded, so a seed alone
// does not repeat a run.
type trace struct {
	events []event // written in a circle
	next   int
	end    string // the nodes' states at the violation
}

// event is formatted only if the run fails.
type event struct {
	at      time.Duration
	node    *machine
	format  string // with a %d for each number
	numbers [6]uint64
	pairs   []any // of a log line
}

func (w *world) recordLocked(e event) {
	t := &w.trace
	if w.violation != "" {
		return
	}
	if t.events == nil {
		t.events = make([]event, traceEvents)
	}
	e.at = time.Since(w.began)
	t.events[t.next%traceEvents] = e
	t.next++
}

// noteLocked adds an event of a machine to the trace, or of the world if m is nil.
func (w *world) noteLocked(m *machine, format string, numbers ...uint64) {
	e := event{node: m, format: format}
	copy(e.numbers[:], numbers)
	w.recordLocked(e)
}

func (e *event) String() string {
	name, args := "--", []any{}
	if e.node != nil {
		name = e.node.name
	}
	for _, n := range e.numbers[:strings.Count(e.format, "%d")] {
		args = append(args, n)
	}
	line := fmt.Sprintf("%12.6f %s %s", e.at.Seconds(), name, fmt.Sprintf(e.format, args...))
	for i := 0; i+1 < len(e.pairs); i += 2 {
		line += fmt.Sprintf(" %v=%v", e.pairs[i], e.pairs[i+1])
	}
	return line
}

// keepTrace writes the trace into a new file in dir, and returns its path or why there is none.
func (w *world) keepTrace(dir string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err.Error()
	}
	f, err := os.CreateTemp(dir, fmt.Sprintf("raftmq-simulation-%d-*.txt", w.seed))
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	out := bufio.NewWriter(f)
	type fields scenario // without its String method
	fmt.Fprintf(out, "%+v\n", fields(w.scenario))
	for i := max(0, w.trace.next-traceEvents); i < w.trace.next; i++ {
		fmt.Fprintln(out, &w.trace.events[i%traceEvents])
	}
	fmt.Fprintf(out, "%s\n%s", w.violation, w.trace.end)
	if err := out.Flush(); err != nil {
		return err.Error()
	}
	return f.Name()
}

// describeLocked says what each machine has on Raft's disk and what its process believes.
func (w *world) describeLocked() string {
	var b strings.Builder
	fmt.Fprintf(&b, "applied configuration: %v\n", w.history.configurations[w.history.configuration].Servers)
	for _, m := range w.machines {
		if m == nil || m.disk == nil {
			continue
		}
		fmt.Fprintf(&b, "%s: %v", m.id(), m.disk)
		if p := m.process; p != nil {
			fmt.Fprintf(&b, "; %s, ready %v, applied %d", p.state.Role, p.state.Ready, p.applied)
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// logger adds a process's log lines to the trace.
type logger struct {
	hclog.Logger
	p *process
	// pauses lets a goroutine be descheduled at a debug or info line. The code must hold no mutex there.
	pauses bool
}

func (l logger) line(msg string, pairs []any) {
	l.p.w.mu.Lock()
	defer l.p.w.mu.Unlock()
	if !l.p.dead {
		l.p.w.recordLocked(event{node: l.p.machine, format: msg, pairs: pairs})
	}
}

func (l logger) Debug(msg string, pairs ...any) {
	l.line(msg, pairs)
	if l.pauses {
		l.p.spend(inCode, 0)
	}
}

func (l logger) Info(msg string, pairs ...any)  { l.Debug(msg, pairs...) }
func (l logger) Warn(msg string, pairs ...any)  { l.line(msg, pairs) }
func (l logger) Error(msg string, pairs ...any) { l.line(msg, pairs) }
func (l logger) Named(string) hclog.Logger      { return l }
func (l logger) With(...any) hclog.Logger       { return l }
