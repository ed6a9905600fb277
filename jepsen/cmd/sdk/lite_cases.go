package main

import (
	"context"
	"os"
	"strings"
	"time"

	rocketmq "github.com/apache/rocketmq-clients/golang/v5"
)

var liteCases = []struct {
	name       string
	sdks       string // that have the calls; empty for all
	groupFlags string
	run        func(*scene)
}{
	{"shared", "", "", sharedNames},
	{"batches", "", "--orderly", sharedNames},
	{"resume", "", "", resume},
	{"exclusive", "", "--lite-exclusive", takeover},
	{"return", "", "--lite-exclusive", takeBack},
	{"handover", "", "--lite-exclusive --retry-delays 1h", takeOverAFailure},
	{"poison", "", "--lite-wildcard --retry-delays 1h", failingNames},
	{"serial", "", "--lite-wildcard --retry-delays 1h --orderly", failingNames},
	{"pause", "java go node", "", suspend},
	{"wildcard", "", "--lite-wildcard", wildcard},
	{"offsets", "java node", "--orderly", offsetOptions},
	{"suspend", "java go node", "--orderly", suspend},
	{"dead", "", "--orderly --retry-max-times 1", deadLetter},
	{"retries", "", "--retry-max-times 1", deadLetter},
	{"quota", "java python node", "--lite-client-quota 1", clientQuota},
	{"simple", "java python", "", simpleConsumer},
}

func sharedNames(s *scene) {
	const many = "0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15"
	s.send("both", many)
	s.send("nobody", "0")
	s.start("push", "A", "both", "own")
	s.start("push", "B", "both")
	s.send("both", many)
	s.send("own", "0 1")
	s.expect("", "both", many+" "+many)
	s.expect("A", "own", "0 1")
	s.expect("", "nobody", "")
}

func resume(s *scene) {
	s.start("push", "A", "session")
	s.send("session", "0")
	s.expect("A", "session", "0")
	s.do("unsubscribe", "A", "session")
	s.send("session", "1")
	s.start("push", "B", "session")
	s.expect("B", "session", "1")
	s.expect("A", "session", "0")
}

func takeover(s *scene) {
	s.start("push", "A", "session", "other")
	s.send("session", "0")
	s.expect("A", "session", "0")
	s.start("push", "B", "session")
	if s.sdk == "java" { // The other SDKs ignore the notice, or do not show their set.
		s.do("evicted", "A", "session")
	}
	s.send("session", "1 1 1 1")
	s.send("other", "0")
	s.expect("B", "session", "1 1 1 1")
	s.expect("A", "other", "0")
	s.expect("A", "session", "0")
}

func takeBack(s *scene) {
	takeover(s)
	if s.sdk == "node" { // It sends nothing for a name that is still in its set.
		s.do("unsubscribe", "A", "session")
	}
	s.do("subscribe", "A", "session")
	s.send("session", "2")
	s.expect("A", "session", "0 2")
}

func takeOverAFailure(s *scene) {
	s.start("push", "A", "session")
	s.send("session", "fail")
	s.expect("A", "session", "fail")
	s.start("push", "B", "session")
	s.expect("B", "session", "fail")
	for _, m := range s.got("B", "session") {
		s.check(m.attempt == 1, "the message has come as attempt %d", m.attempt)
	}
}

// failingNames has several failing names, so that the order within a batch does not matter.
func failingNames(s *scene) {
	bodies := map[string]string{"a": "fail", "b": "0 1", "c": "fail", "d": "0 1"}
	for name, some := range bodies {
		s.send(name, some)
	}
	s.start("push", "A")
	for name, some := range bodies {
		s.expect("A", name, some)
	}
}

func wildcard(s *scene) {
	s.send("before", "0")
	s.start("push", "A")
	s.send("after", "0")
	s.expect("A", "before", "0")
	s.expect("A", "after", "0")
	for _, m := range s.got("A", "after") {
		s.check(m.properties == 0, "a message without properties has come with %d", m.properties)
	}
}

func offsetOptions(s *scene) {
	s.start("push", "A")
	for start, want := range map[string]string{"min": "0 1 2 new", "max": "new", "2": "2 new", "-2": "1 2 new"} {
		name := "from" + start
		s.send(name, "0 1 2")
		s.do("subscribe", "A", name, "max")
		s.do("unsubscribe", "A", name)
		s.do("subscribe", "A", name, start)
		s.send(name, "new")
		s.expect("A", name, want)
	}
}

func suspend(s *scene) {
	s.send("session", "suspend next")
	s.start("push", "A", "session")
	s.expect("A", "session", "suspend suspend next")
	for _, m := range s.got("A", "session") {
		s.check(m.attempt == 1, "%s has come as attempt %d", m.body, m.attempt)
	}
}

func deadLetter(s *scene) {
	s.send("session", "fail next")
	s.start("push", "A", "session")
	s.expect("A", "session", "fail fail next")
	s.send("session", "last") // A dead letter that had joined its lite topic again would come first.
	s.expect("A", "session", "fail fail next last")
	if s.err != nil {
		return
	}
	reader := started(rocketmq.NewSimpleConsumer(config(os.Getenv("ENDPOINTS"), s.name+"-reader"),
		rocketmq.WithSimpleAwaitDuration(patience),
		rocketmq.WithSimpleSubscriptionExpressions(everything("%DLQ%"+s.name))))
	dead, err := reader.Receive(context.Background(), 32, time.Minute)
	s.check(len(dead) == 1 && dead[0].GetLiteTopic() == "session", "the dead letters are %v, %v", dead, err)
}

func clientQuota(s *scene) {
	s.start("push", "A", "first")
	err := s.driver.run("subscribe", s.name+"A", "second")
	s.check(err != nil && strings.Contains(err.Error(), "quota"), "the second subscription has the error %v", err)
}

func simpleConsumer(s *scene) {
	s.send("session", "0 1 2")
	s.send("nobody", "0")
	s.start("simple", "A", "session")
	s.do("receive", "A")
	s.send("session", "3")
	s.do("receive", "A")
	s.expect("A", "session", "0 1 2 3")
	s.expect("A", "nobody", "")
}
