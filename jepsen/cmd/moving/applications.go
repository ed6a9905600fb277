package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log"
	"strconv"
	"strings"
	"sync"
	"time"
)

// keptTopic never moves. Its clients share their connections with those of topics that move.
const keptTopic = "kept"

// applications is the JVM of scripts/java/moving/Applications.java.
type applications struct {
	mu       sync.Mutex // held for a command
	commands io.Writer
	results  chan error
	// stopGo ends the sends of the Go client. It may be nil.
	stopGo func()
}

func (s *site) startApplications(flags ...string) {
	cmd := s.java("applications", s.clientJars, append(flags, "-Drocketmq.log.level=WARN",
		"-Drocketmq.client.logLevel=WARN", "Applications")...)
	var err error
	s.apps.commands, err = cmd.StdinPipe()
	s.must(err)
	events, err := cmd.StdoutPipe()
	s.must(err)
	s.apps.results = make(chan error, 1)
	s.spawn("applications", cmd)
	go func() {
		for lines := bufio.NewScanner(events); lines.Scan(); {
			s.takeEvent(lines.Text())
		}
		s.apps.results <- errors.New("the applications have ended; see applications.log")
	}()
	s.tell("servers", strings.Join(s.host.nameServers, ";"))
}

func (s *site) takeEvent(line string) {
	words := strings.SplitN(line, " ", 5)
	number := func(i int) int {
		n, err := strconv.Atoi(words[i])
		s.must(err)
		return n
	}
	switch words[0] {
	case "done":
		s.apps.results <- nil
	case "refused":
		s.apps.results <- errors.New(line)
	case "sent":
		s.ledger.sent(words[1], number(2), number(3), acknowledged)
	case "withdrawn":
		s.ledger.sent(words[1], number(2), number(3), withdrawn)
	case "failed":
		s.ledger.failed(failure{words[1], time.Now(), number(3), words[4]})
	case "slow":
		s.ledger.slow(words[1])
	case "got":
		s.ledger.got(words[1], number(2), time.Duration(number(3))*time.Millisecond)
	}
}

func (s *site) tryTelling(words ...any) error {
	s.apps.mu.Lock()
	defer s.apps.mu.Unlock()
	_, err := fmt.Fprintln(s.apps.commands, words...)
	s.must(err)
	return <-s.apps.results
}

// tell tries again as a supervisor would, because a client's start has short limits.
func (s *site) tell(words ...any) { s.await(func() error { return s.tryTelling(words...) }) }

// consume starts a consumer of the consumer group TOPIC-KIND in each instance. For gRPC, that is the endpoint.
func (s *site) consume(kind, topic string, instances ...string) {
	group := topic + "-" + kind
	s.ledger.subscribe(group, topic, kind == "orderly")
	for _, instance := range instances {
		s.tell("consume", kind, topic, group, instance)
	}
}

func (s *site) produce(kind, topic string, perSecond int) {
	s.tell("produce", kind, topic, perSecond, "producers")
}

// startBasicLoad starts the clients that all parts have.
func (s *site) startBasicLoad(perSecond int) {
	s.consume("retrying", "clicks", "first", "second")
	s.consume("broadcasting", "clicks", "second")
	s.consume("retrying", keptTopic, "first")
	s.produce("plain", "clicks", perSecond)
	s.produce("plain", keptTopic, 2)
}

// awaitFlow waits until each consumer group gets messages from all its queues. From then on, every message counts.
func (s *site) awaitFlow() {
	s.await(func() error {
		s.tell("flush")
		return s.ledger.begin()
	})
	log.Print("all consumer groups get their messages")
}

// settle stops the sends, and waits until all messages have arrived or should have.
func (s *site) settle() {
	s.tell("stop", "sends")
	if s.apps.stopGo != nil {
		s.apps.stopGo()
	}
	_ = within(150*time.Second, func() error { // judge reports what is missing.
		s.tell("flush")
		return unless(s.ledger.isComplete(), "messages are missing")
	})
}

func (s *site) judge() {
	s.settle()
	figures, faults := s.ledger.verdict()
	log.Print("figures:\n", figures)
	s.expect(len(faults) == 0, "%s", strings.Join(faults, "\n"))
}
