package main

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// step is a period of the test. Its line in the file is: first and last millisecond, "planned" or "failure", name.
type step struct {
	from, to   int64
	kind, name string
}

func (s step) has(millis int64) bool { return s.from <= millis && millis < s.to }

// stream is what happened on one topic. Times are milliseconds.
type stream struct {
	sent, failed, received map[string]int64 // by message; received is the first time
}

// outcome is what the clients of a topic saw during a step.
type outcome struct {
	sent, failed, lost int
	// pause is the longest time for which the consumer got nothing, or an acknowledged message waited. The second finds
	// one queue that stands still while the others flow.
	pause time.Duration
}

func (s *stream) during(p step) (o outcome) {
	var longest int64
	for message, at := range s.sent {
		if !p.has(at) {
			continue
		}
		o.sent++
		if arrived, ok := s.received[message]; ok {
			longest = max(longest, arrived-at)
		} else {
			o.lost++
		}
	}
	for _, at := range s.failed {
		if p.has(at) {
			o.failed++
		}
	}
	last := p.from
	for _, at := range slices.Sorted(maps.Values(s.received)) {
		if at >= p.from && last < p.to {
			longest, last = max(longest, at-last), at
		}
	}
	o.pause = time.Duration(max(longest, p.to-last)) * time.Millisecond
	return o
}

// problem says why an outcome fails the test, or is empty.
func (o outcome) problem(p step, limit time.Duration) string {
	switch {
	case o.lost > 0:
		return "FAILED: acknowledged messages did not arrive"
	case o.sent == 0:
		return "FAILED: no send succeeded"
	case p.kind == "planned" && o.failed > 0:
		return "FAILED: sends failed"
	case p.kind == "planned" && o.pause > limit:
		return "FAILED: the pause is too long"
	}
	return ""
}

func judgeFiles(stepsFile string, limit time.Duration, eventFiles []string) error {
	steps, err := os.ReadFile(stepsFile)
	if err != nil {
		return err
	}
	var events strings.Builder
	for _, name := range eventFiles {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		events.Write(text)
		events.WriteByte('\n')
	}
	return judge(os.Stdout, string(steps), events.String(), limit)
}

// readStreams skips what libraries print between the events.
func readStreams(events string) map[string]*stream {
	streams := map[string]*stream{}
	for line := range strings.Lines(events) {
		var at int64
		var event, topic, message string
		if _, err := fmt.Sscan(line, &at, &event, &topic, &message); err != nil {
			continue
		}
		s := streams[topic]
		if s == nil {
			s = &stream{map[string]int64{}, map[string]int64{}, map[string]int64{}}
		}
		times := map[string]map[string]int64{"sent": s.sent, "failed": s.failed, "received": s.received}[event]
		if _, seen := times[message]; times != nil && !seen {
			times[message], streams[topic] = at, s
		}
	}
	return streams
}

// judge prints a line for each step and topic.
func judge(out io.Writer, steps, events string, limit time.Duration) error {
	streams := readStreams(events)
	if len(streams) == 0 || steps == "" {
		return errors.New("there are no events or no steps")
	}
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "STEP\tTOPIC\tSENT\tFAILED\tLOST\tPAUSE\t")
	var verdict error
	for line := range strings.Lines(steps) {
		var p step
		if _, err := fmt.Sscan(line, &p.from, &p.to, &p.kind, &p.name); err != nil {
			return fmt.Errorf("step %q: %w", line, err)
		}
		for _, topic := range slices.Sorted(maps.Keys(streams)) {
			o := streams[topic].during(p)
			problem := o.problem(p, limit)
			fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%.1f s\t%s\n", p.name, topic, o.sent, o.failed, o.lost,
				o.pause.Seconds(), problem)
			if problem != "" {
				verdict = errors.New("the clients saw what they must not see")
			}
		}
	}
	return verdict
}
