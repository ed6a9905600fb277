package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	lowRate, highRate = 2_000, 10_000
	// queuesOfOneTopic is the number of queues or partitions of a workload with one topic. Otherwise a topic has one.
	queuesOfOneTopic = 8
)

// workload is a fixed schedule of messages, which consumers read as they arrive.
type workload struct {
	Name     string
	Rate     int // messages per second
	Topics   int
	Event    event `json:",omitempty"`
	Duration time.Duration
	// Retention, if not 0, is how long RaftMQ keeps messages. It saves disk space, and makes deletion part of a turn.
	Retention time.Duration `json:",omitempty"`

	// These fields come from the flags.
	Size, Connections int
	Body              string
	Backlog           int `json:",omitempty"` // messages that are stored before a turn with an event
}

var workloads = []workload{
	{Name: "2k", Rate: lowRate, Topics: 1, Duration: time.Minute},
	{Name: "10k", Rate: highRate, Topics: 1, Duration: time.Minute},
	{Name: "2k-topics", Rate: lowRate, Topics: 100, Duration: time.Minute},
	{Name: "10k-topics", Rate: highRate, Topics: 100, Duration: time.Minute},
	{Name: "backlog", Rate: highRate, Topics: 1, Duration: time.Minute, Event: drain},
	{Name: "backup", Rate: highRate, Topics: 1, Duration: time.Minute, Event: backup},
	{Name: "catch-up", Rate: highRate, Topics: 1, Duration: time.Minute, Event: catchUp},
	{Name: "long", Rate: highRate, Topics: 1, Duration: 20 * time.Minute, Retention: 3 * time.Minute},
}

func workloadNamed(name string) (workload, error) {
	var names []string
	for _, w := range workloads {
		names = append(names, w.Name)
	}
	i := slices.Index(names, name)
	if i < 0 {
		return workload{}, fmt.Errorf("no workload %q: want some of %s", name, strings.Join(names, ", "))
	}
	return workloads[i], nil
}

func (w workload) String() string {
	topics := "1 topic"
	if w.Topics > 1 {
		topics = fmt.Sprint(w.Topics, " topics")
	}
	text := fmt.Sprintf("%d messages/s of %d bytes to %s", w.Rate, w.Size, topics)
	if w.Event != "" {
		text += ", " + eventPhrases[w.Event]
	}
	return text
}

// runsOn reports whether the system has what the workload's event needs.
func (w workload) runsOn(s system) bool { return s.raftmq || w.Event == "" || w.Event == drain }

// isControlOf reports whether w is the other workload without its event.
func (w workload) isControlOf(other workload) bool {
	hasEvent := other.Event != ""
	other.Name, other.Event, other.Backlog = w.Name, "", 0
	return hasEvent && w == other
}

// layout is the topics and connections of a generator.
type layout struct {
	topics      []string
	queues      int // of each topic
	connections int // that send
}

// layout names the topics after the workload and their purpose, so that they are new in a cluster that ran before.
func (w workload) layout(purpose string) layout {
	l := layout{queues: 1, connections: w.Connections}
	if w.Topics == 1 {
		l.queues = queuesOfOneTopic
	}
	for i := range w.Topics {
		l.topics = append(l.topics, fmt.Sprint(purpose, "-", w.Name, "-", i))
	}
	return l
}

// place returns where a message goes. Consecutive numbers go to all queues in turn.
func (l layout) place(number int) (topic int, queue int32) {
	return number % len(l.topics), int32(number / len(l.topics) % l.queues)
}
