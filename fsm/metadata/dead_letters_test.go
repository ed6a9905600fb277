package metadata

import (
	"bytes"
	"testing"

	"raftmq/fsm/command"
)

const goldenDeadLetters = `{"%DLQ%a":[{"from":3,"to":5},{"from":5,"to":9,"discarded":true}]}`

func TestDeadLetterSectionFormat(t *testing.T) {
	var p deadLetterPart
	for _, c := range []command.DeadLettersSettle{
		{Topic: "%DLQ%a", Settled: command.Stretches{{From: 0, To: 1}, {From: 2, To: 5}}},
		{Topic: "%DLQ%b", Settled: command.Stretches{{From: 0, To: 1}}},
		{Topic: "%DLQ%a", First: 3, Settled: command.Stretches{{From: 4, To: 9, Discarded: true}}},
	} {
		if err := p.settle(c); err != nil {
			t.Fatal(err)
		}
	}
	p.deleteTopic("%DLQ%b")
	if p.settle(command.DeadLettersSettle{Topic: "%DLQ%a", Settled: command.Stretches{{From: 20, To: 10}}}) == nil {
		t.Error("a stretch that ends before it begins was accepted")
	}
	if got := p.Capture()(nil); string(got) != goldenDeadLetters {
		t.Errorf("%s", got)
	}
	if p.deleteTopic("%DLQ%a"); len(p.Capture()(nil)) > 0 {
		t.Error("an empty part has a section")
	}
}

func FuzzDeadLetterSection(f *testing.F) {
	f.Add([]byte(goldenDeadLetters))
	f.Add([]byte(`{"t":[{"from":3,"to":5},{"from":4,"to":9}],"u":null}`))
	f.Fuzz(func(t *testing.T, section []byte) {
		var p deadLetterPart
		install, err := p.Restore(section)
		if err != nil {
			return
		}
		install()
		written := p.Capture()(nil)
		if install, err = p.Restore(written); err != nil {
			t.Fatalf("%q: %v", written, err)
		}
		if install(); !bytes.Equal(p.Capture()(nil), written) {
			t.Fatalf("%q has changed", written)
		}
	})
}
