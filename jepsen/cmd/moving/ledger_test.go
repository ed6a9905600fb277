package main

import (
	"strings"
	"testing"
	"time"
)

func TestVerdict(t *testing.T) {
	now := time.Now()
	for want, spoil := range map[string]func(l *ledger){
		"": func(l *ledger) {
			l.got("g", 0, 0) // Duplicates, and messages whose sends have failed, are allowed.
			l.got("g", 1, 0)
			l.failed(failure{"t", now, 1, ""})
		},
		"1 lost": func(l *ledger) { l.sent("t", 1, 1, acknowledged) },
		"1 rolled back": func(l *ledger) {
			l.sent("t", 1, 1, withdrawn)
			l.got("g", 1, 0)
		},
		"1 overtaken": func(l *ledger) {
			l.sent("t", keys, 1, acknowledged)
			l.got("g", 2*keys, 0)
			l.got("g", keys, 0)
		},
		"to t have failed":    func(l *ledger) { l.failed(failure{"t", now.Add(faultTime), 1, ""}) },
		"to kept have failed": func(l *ledger) { l.failed(failure{keptTopic, now, 1, ""}) },
	} {
		l := newLedger()
		l.began = now
		l.subscribe("g", "t", true)
		l.excuse(movedTopics, now, now.Add(faultTime))
		l.sent("t", 0, 1, acknowledged)
		l.got("g", 0, 0)
		spoil(l)
		_, faults := l.verdict()
		if got := strings.Join(faults, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("the faults are %q, want %q", got, want)
		}
	}
}
