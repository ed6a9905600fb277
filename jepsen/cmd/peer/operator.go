package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftmq/scripts/accounted"
	"raftmq/transport/adminclient"
)

// command runs a command of raftmq and returns its output.
func (r *run) command(args ...string) []byte {
	var complaint bytes.Buffer
	cmd := exec.Command(r.raftmq, append(args, "--name-servers", r.servers, "--timeout", "1m")...)
	cmd.Stderr = &complaint
	output, err := cmd.Output()
	r.step("raftmq %s: %s", strings.Join(args, " "), strings.Join(strings.Fields(string(output)), " "))
	r.must(err, "raftmq "+strings.Join(args, " ")+": "+complaint.String())
	return output
}

// operate does on RocketMQ what mqadmin does for the order, and on RaftMQ runs the command.
func (r *run) operate(o order, args ...string) {
	if r.raftmq != "" {
		r.command(args...)
		return
	}
	o.Servers, o.Broker = r.servers, rocketBroker
	r.step("mqadmin %s", strings.Join(args, " "))
	r.must(r.java.do(o), o.Do)
}

// topic creates a topic for all types of message. RocketMQ's proxy checks transactions only in topics of their type.
func (r *run) topic(name string, queues int) {
	r.operate(order{Do: "topic", Topic: r.full(name), Queues: queues, Value: "TRANSACTION"},
		"topic", "create", r.full(name), "--queues", strconv.Itoa(queues))
}

func (r *run) typedTopic(name string, queues int, messageType string) {
	r.operate(order{Do: "topic", Topic: r.full(name), Queues: queues, Value: strings.ToUpper(messageType)},
		"topic", "create", r.full(name), "--queues", strconv.Itoa(queues), "--message-type", messageType)
}

func (r *run) setQueues(topic string, queues int) {
	r.operate(order{Do: "topic", Topic: r.full(topic), Queues: queues},
		"topic", "set", r.full(topic), "--queues", strconv.Itoa(queues))
}

func (r *run) deleteTopic(name string) {
	r.operate(order{Do: "delete topic", Topic: r.full(name)}, "topic", "delete", r.full(name))
}

func (r *run) setLimit(group string, retries int) {
	r.operate(order{Do: "group", Group: r.full(group), Retries: retries},
		"group", "set", r.full(group), "--retry-max-times", strconv.Itoa(retries))
}

func (r *run) setOrderly(group string, retries int) {
	r.operate(order{Do: "group", Group: r.full(group), Retries: retries, Orderly: true},
		"group", "set", r.full(group), "--retry-max-times", strconv.Itoa(retries), "--orderly=true")
}

func (r *run) setMode(group, mode string, topics ...string) {
	for _, topic := range topics {
		r.operate(order{Do: "mode", Group: r.full(group), Topic: r.full(topic), Value: strings.ToUpper(mode)},
			"group", "mode", r.full(group), mode, "--topic", r.full(topic))
	}
}

func (r *run) deleteGroup(name string) {
	r.operate(order{Do: "delete group", Group: r.full(name)}, "group", "delete", r.full(name))
}

func (r *run) figures(group string) accounted.Figures {
	var g adminclient.Group
	r.must(json.Unmarshal(r.command("group", "describe", r.full(group), "--json"), &g), "group describe")
	f := accounted.Figures{
		Lag:            g.Lag,
		InFlight:       g.InFlight,
		WaitingRetries: g.WaitingRetries,
		DeadLetters:    g.DeadLetters,
	}
	for _, loss := range g.Losses {
		f.Lost += loss.Messages
	}
	return f
}

// account asks RaftMQ for each group's figures and dead letters, and holds the history against them.
func (r *run) account() {
	groups := slices.Sorted(maps.Keys(r.groups))
	if !r.unfinished {
		r.whileActive(func() bool {
			return !slices.ContainsFunc(groups, func(group string) bool {
				time.Sleep(5 * time.Second) // clients commit so often
				f := r.figures(group)
				return f.Lag+f.WaitingRetries > 0
			})
		})
	}
	for _, group := range groups {
		report := accounted.Event{Kind: accounted.Report, Group: group, Start: r.now(), Drained: !r.unfinished}
		if report.Figures = r.figures(group); report.Figures.DeadLetters > 0 {
			r.recordDeadLetters(group)
		}
		r.record(report)
	}
	history := locked(r, func() []accounted.Event { return slices.Clone(r.history) })
	for _, v := range accounted.Check(history).Violations {
		if v.Rule != accounted.Unjudged || !r.unfinished {
			r.fault("%v", v)
		}
	}
}

func (r *run) recordDeadLetters(group string) {
	for line := range bytes.Lines(r.command("dlq", "export", r.full(group), "--state", "waiting")) {
		var letter struct{ Body string }
		r.must(json.Unmarshal(line, &letter), "dlq export")
		r.record(accounted.Event{Kind: accounted.DeadLetter, Group: group, Message: nameOf(letter.Body)})
	}
}

// awaitDeadLetters waits until RaftMQ reports so many.
func (r *run) awaitDeadLetters(group string, count int64) {
	r.await(fmt.Sprint(count, " dead letters"), patience, func() bool {
		time.Sleep(2 * time.Second)
		return r.figures(group).DeadLetters >= count
	})
}
