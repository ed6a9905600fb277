package main

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func bodyOf(number int) []byte {
	body := make([]byte, 64)
	stamp(body, number)
	return body
}

// A server that stalls also delays the messages that could not be sent meanwhile.
func TestLatencyCountsFromTheScheduledTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &ledger{size: 64}
		began := l.begin(schedule{rate: 100, messages: 100, inFlight: 1, overtime: time.Minute})
		time.Sleep(time.Second)
		for number := range 100 {
			if due := l.takeDue(nil); !slices.Equal(due, []int{number}) {
				t.Fatalf("messages %v are due, want only %d", due, number)
			}
			l.respond(number, nil)
			l.receive(bodyOf(number))
		}
		whole := measurement{Workload: workload{Duration: time.Second}}
		during := whole
		whole.takeLatencies(l)
		for percent, want := range map[float64]float64{50: 500, 99: 990, 100: 1000} {
			if got := whole.Received.millis(percent); got != want {
				t.Errorf("p%v is %v ms, want %v", percent, got, want)
			}
		}
		during.EventBegan, during.EventTook = began.Add(300*time.Millisecond), 95*time.Millisecond
		during.takeLatencies(l)
		if d := during.Received; d.count() != 10 || d.millis(100) != 700 {
			t.Errorf("the latencies during the event are %v, want those from 610 to 700 ms", d)
		}
	})
}

func TestADuplicateDoesNotHideALostMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &ledger{size: 64}
		began := l.begin(schedule{rate: highRate, messages: 2, inFlight: 2, overtime: time.Second})
		l.takeDue(nil)
		l.respond(0, nil)
		l.respond(1, errors.New("busy"))
		time.Sleep(retryPause)
		if due := l.takeDue(nil); !slices.Equal(due, []int{1}) {
			t.Fatalf("messages %v are due, want the refused message", due)
		}
		l.respond(1, nil)
		l.receive(bodyOf(1))
		l.receive(bodyOf(1))
		time.Sleep(stallLimit)
		if done, err := l.complete(true, began); done || err == nil || l.duplicates != 1 {
			t.Fatalf("done %v, error %v, %d duplicates", done, err, l.duplicates)
		}
		l.receive(bodyOf(0))
		if done, err := l.complete(true, began); !done || err != nil {
			t.Fatalf("with all messages: done %v, error %v", done, err)
		}
	})
}

func TestRatiosPairTheSameTurns(t *testing.T) {
	result := func(system string, turn int, micros uint32, failure string) *measurement {
		return &measurement{System: system, Turn: turn, Workload: workloads[0], Failure: failure,
			Received: distribution{micros: 1}}
	}
	rows := comparisonsOf([]*measurement{
		result("a", 1, 9000, ""), result("b", 1, 1000, "lost"),
		result("a", 2, 1000, ""), result("b", 2, 4000, ""),
		result("a", 3, 7000, ""),
	})[0].rows
	if got := percentiles(toConsumer)[0].ratio(rows[0], rows[1]); got != 0.25 {
		t.Errorf("the ratio is %v, want that of turn 2", got)
	}
}

func TestFlags(t *testing.T) {
	o, err := parseFlags(nil)
	if err != nil || o.turns != 10 || o.duration != 3*time.Second || len(o.workloads) > 0 {
		t.Errorf("without flags: %+v, %v", o, err)
	}
	o, err = parseFlags([]string{"--workload", "2k"})
	if err != nil || o.turns != 5 || len(o.systems) != 7 || o.workloads[0].Duration != time.Minute {
		t.Errorf("with a workload: %+v, %v", o, err)
	}
	for _, args := range []string{"--profile", "--workload 3k", "--workload 2k --java", "--workload 2k --rate -1",
		"--workload 2k --only floor", "--workload backup --only kafka", "--workload 2k --duration 1ms"} {
		if _, err := parseFlags(strings.Fields(args)); err == nil {
			t.Errorf("%s is accepted", args)
		}
	}
}

func TestStolenTimeIsThatOfAllProcessors(t *testing.T) {
	stolen, err := stolenTime([]byte("cpu  41400 0 11906 544770 5244 0 1870 1472 3 4\ncpu0 1 2 3 4 5 6 7 8 9 10\n"))
	if want := 14720 * time.Millisecond; err != nil || stolen != want {
		t.Errorf("the stolen time is %v (%v), want %v", stolen, err, want)
	}
	if stolen, err := stolenTime([]byte("cpu  1 2 3 4\ncpu0 1 2 3 4 5 6 7 8 9 10\n")); err == nil {
		t.Errorf("a line without the column gave %v", stolen)
	}
}
