package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"raftmq/transport/adminclient"
	"raftmq/transport/client"
)

// event is a line from scripts/java/peer/Outage.java: a send or a start has succeeded or failed, or a consumer group
// has got a message.
type event struct{ Done, Failed, Group, Body string }

// phase is the part of an outage in which a message is sent or a consumer is started.
type phase int

const (
	warmingUp phase = iota
	noticing        // clients may still have the former routes
	settled
	recovering
)

// attempt is a send or the start of a consumer. Its name is the body or the consumer group.
type attempt struct {
	kind, topic, name string
	phase             phase
}

var sendKinds = []string{"sync", "async", "one-way", "batch", "keyed", "delayed", "timer", "transaction"}

// application is a JVM with the clients of one version. Its topic wide is in both masters, and its topic narrow is only
// in the master that survives.
type application struct {
	name, wide, narrow string
	orders             io.Writer
	ordered            int
	sends, consumers   []attempt
	events             sync.Map // the time at which each event first happened
}

func (s *servers) startApplication(ctx context.Context, m *masters, version, classPath string) (*application, error) {
	a := &application{name: m.name + "-" + version, wide: "wide-" + version, narrow: "narrow-" + version}
	asked := client.NewCluster([]string{m.nameServers})
	defer asked.Close()
	for topic, on := range map[string]string{a.wide: "all", a.narrow: m.survivor} {
		change := adminclient.TopicChange{Topic: topic, Values: map[string]string{"queues": "4", "on": on}}
		if _, err := adminclient.New(asked).ChangeTopic(ctx, change); err != nil {
			return nil, fmt.Errorf("%s: %w", m.name, err)
		}
	}
	cmd := exec.Command("java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xms256m", "-Xmx512m",
		"-Duser.home="+filepath.Join(s.work, a.name), "-cp", classPath, "Outage", m.nameServers, a.name)
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	a.orders, err = cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	go a.read(out)
	return a, s.spawn(ctx, a.name, cmd, "")
}

func (a *application) read(out io.Reader) {
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) == nil {
			a.events.LoadOrStore(e, time.Now())
		}
	}
}

// order does not wait. An order that cannot be written counts as failed, because its event never comes.
func (a *application) order(action, kind, topic string, p phase) attempt {
	a.ordered++
	name := fmt.Sprintf("%s-%s-%d", a.name, kind, a.ordered)
	fmt.Fprintln(a.orders, action, kind, topic, name)
	return attempt{kind, topic, name, p}
}

// startSurely starts consumers until one start succeeds. The first requests of a JVM can time out on a busy machine.
func (a *application) startSurely(ctx context.Context, kind, topic string) {
	for ctx.Err() == nil {
		consumer := a.order("start", kind, topic, warmingUp)
		for ctx.Err() == nil && !a.happened(event{Failed: consumer.name}) {
			if a.succeeded(consumer) {
				a.consumers = append(a.consumers, consumer)
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// sendRound sends one message of each kind.
func (a *application) sendRound(p phase) {
	for _, kind := range sendKinds {
		a.sends = append(a.sends, a.order("send", kind, a.wide, p))
	}
	a.sends = append(a.sends, a.order("send", "sync", a.narrow, p))
}

func (a *application) succeeded(at attempt) bool { return a.happened(event{Done: at.name}) }

func (a *application) happened(e event) bool {
	_, ok := a.events.Load(e)
	return ok
}

// got reports whether a consumer has received a message before a time.
func (a *application) got(consumer, send attempt, before time.Time) bool {
	at, ok := a.events.Load(event{Group: consumer.name, Body: send.name})
	return ok && at.(time.Time).Before(before)
}

// gotAny reports whether a consumer has received any message of a phase before a time.
func (a *application) gotAny(consumer attempt, p phase, before time.Time) bool {
	return slices.ContainsFunc(a.sends, func(send attempt) bool {
		return send.phase == p && a.got(consumer, send, before)
	})
}

// warm reports whether all consumers receive messages.
func (a *application) warm() bool {
	return !slices.ContainsFunc(a.consumers, func(c attempt) bool { return !a.gotAny(c, warmingUp, time.Now()) })
}
