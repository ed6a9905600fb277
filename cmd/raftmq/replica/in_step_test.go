package replica

import (
	"testing"
	"time"
)

func TestStepWatch(t *testing.T) {
	var w stepWatch
	now := time.Now()
	follows := stepState{inTouch: true, logEnd: 100, dispatchedTo: 100}
	for _, step := range []struct {
		name  string
		after time.Duration
		state stepState
		want  bool
	}{
		{"starts", 0, stepState{}, false},
		{"its queues lag", time.Minute, stepState{inTouch: true, logEnd: 80, dispatchedTo: 10}, false},
		{"its queues have the backlog", time.Second, stepState{inTouch: true, logEnd: 100, dispatchedTo: 80}, true},
		{"an election", time.Second, stepState{}, true},
		{"follows the next leader", time.Second, follows, true},
		{"is cut off", 5 * time.Second, stepState{}, false},
		{"is back and gets what it has missed", time.Second, follows, false},
		{"has had time for that", 3500 * time.Millisecond, follows, true},
		{"continues after a pause", time.Hour, follows, false},
		{"leads", time.Second, stepState{inTouch: true, leads: true, logEnd: 100, dispatchedTo: 100}, true},
		{"fetches the leader's log", time.Second, stepState{inTouch: true, fetches: true}, false},
	} {
		now = now.Add(step.after)
		if w.look(now, step.state); w.inStep(now) != step.want {
			t.Errorf("%s: in step is %v", step.name, !step.want)
		}
		if w.inStep(now.Add(time.Minute)) {
			t.Errorf("%s: in step after a pause, before the next look", step.name)
		}
	}
}
