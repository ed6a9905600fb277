package resets

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

// fate is what becomes of a reminder.
type fate struct{ sent, postponed bool }

var (
	isSent, isPostponed, isNeedless = fate{sent: true}, fate{postponed: true}, fate{}

	toJava = Reminder{Runner: "java", HasPlaceholder: true}
	toGo   = Reminder{Runner: "go"}
)

func (n *node) about(q metadata.GroupQueue, r Reminder) Reminder {
	r.Queues = Pending{q: n.stored.PendingResets()[q]}
	return r
}

func (n *node) wantFate(expected fate, reminders ...Reminder) {
	n.t.Helper()
	postponed := n.Remind(reminders)
	for _, r := range reminders {
		want(n.t, "the reminder to "+r.Runner, fate{len(r.Queues) > 0, postponed}, expected)
	}
}

// reminded returns a node that has just sent a reminder of a reset to offset 7.
func reminded(t *testing.T, r Reminder) *node {
	n := newNode(t)
	n.reset(first, 7, metadata.Members)
	n.wantFate(isSent, n.about(first, r))
	return n
}

const noRepeat = -1

// commitPlaceholder checks the offset with which the reset must be repeated.
func (n *node) commitPlaceholder(repeatAt int64) {
	n.t.Helper()
	offset, mustRepeat := n.ReminderHasRun(first)
	if !mustRepeat {
		offset = noRepeat
	}
	want(n.t, "the offset of the repeated reset", offset, repeatAt)
}

func TestAResetIsUnnoticedAfterTwoSecondsWithoutAPull(t *testing.T) {
	for name, notice := range map[string]func(*node){
		"a move":              func(n *node) { n.wantVerdict(at(15), Move) },
		"a start":             func(n *node) { n.wantVerdict(at(7), Serve) },
		"a reminder":          func(n *node) { n.wantFate(isSent, n.about(first, toGo)) },
		"an earlier reminder": func(n *node) { n.commitPlaceholder(noRepeat) },
		"a further reset":     func(n *node) { n.reset(first, 7, metadata.Members) },
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.reset(first, 7, metadata.Members)
			n.pass(2*time.Second - instant)
			want(t, "unnoticed resets", len(n.Unnoticed()), 0)
			n.pass(instant)
			want(t, "the unnoticed offset", n.Unnoticed()[first].Offset, 7)
			prepared := n.about(first, toJava)
			notice(n)
			want(t, "unnoticed resets", len(n.Unnoticed()), 0)
			n.wantFate(isNeedless, prepared)
		})
	}
}

func TestMembersOfOneQueueWaitTwelveSecondsForABusyRunner(t *testing.T) {
	n := reminded(t, toJava)
	n.reset(second, 3, metadata.Members)
	n.pass(12*time.Second - instant)
	n.wantFate(isPostponed, n.about(second, toGo), n.about(second, toJava))
	n.pass(instant)
	n.wantFate(isSent, n.about(second, toGo), n.about(second, toJava))
}

func TestAQueueWaitsFortySecondsForItsReminderAcrossResets(t *testing.T) {
	n := reminded(t, toGo)
	n.reset(first, 3, metadata.Members)
	n.pass(40*time.Second - instant)
	n.wantFate(isPostponed, n.about(first, toJava))
	n.wantVerdict(at(15), Defer)
	n.pass(instant)
	n.wantVerdict(at(15), Move)
	n.wantVerdict(at(3), Serve)
	n.wantPending(false) // Go's client runs no reminder late.
}

func TestAPullShowsThatAReminderHasRunOnlyAfterItsPause(t *testing.T) {
	for offset, verdict := range map[int64]Verdict{7: Move, 3: Serve, 15: Defer} {
		n := reminded(t, toGo)
		n.reset(first, 3, metadata.Members)
		pull := Pull{Offset: offset, AtLeader: true}
		if verdict == Serve {
			pull.Consumed = offset
		}
		n.pass(10*time.Second - instant)
		n.wantVerdict(pull, Defer)
		n.pass(instant)
		n.wantVerdict(pull, verdict)
	}
}

// overtaken returns a node whose consumer has followed a move, while its reminder has been waiting for a minute.
func overtaken(t *testing.T) *node {
	n := reminded(t, toJava)
	n.pass(time.Minute)
	n.wantVerdict(at(15), Move)
	n.wantVerdict(at(7), Serve)
	return n
}

func TestAnOvertakenReminderMovesTheConsumerAgain(t *testing.T) {
	n := overtaken(t)
	n.wantVerdict(at(9), ServeBriefly)
	n.wantIgnored(first, true)
	n.commitPlaceholder(noRepeat)
	n.wantVerdict(at(9), Move)
	n.wantVerdict(at(7), Serve)
	n.wantPending(false)
}

func TestAnOvertakenReminderCountsAsLostAfterFifteenMinutes(t *testing.T) {
	n := overtaken(t)
	n.pass(14*time.Minute - instant)
	n.wantPending(true)
	n.pass(instant)
	n.wantPending(false)
}

func TestCommitsOfThePlaceholderDoNotShowThatTwoRemindersHaveRun(t *testing.T) {
	for between, pending := range map[time.Duration]bool{15*time.Minute - instant: true, 15 * time.Minute: false} {
		n := reminded(t, toJava)
		n.pass(between)
		n.reset(first, 3, metadata.Members)
		n.wantFate(isSent, n.about(first, toJava))
		n.commitPlaceholder(noRepeat)
		n.commitPlaceholder(noRepeat)
		n.wantVerdict(at(3), Serve)
		n.wantPending(pending)
	}
}

func TestALateReminderRepeatsTheResetForAnHour(t *testing.T) {
	n := newNode(t)
	n.stored.SetOffset(offsetIn(first, 15))
	n.commitPlaceholder(noRepeat)
	n.reset(first, 7, metadata.Members)
	n.pass(time.Minute)
	n.wantVerdict(at(7), Serve)
	n.wantPending(false)
	n.pass(time.Hour)
	n.sweep()
	for stored, repeatAt := range map[int64]int64{15: 7, 3: 3} { // The repeat never skips a message.
		n.stored.SetOffset(offsetIn(first, stored))
		n.commitPlaceholder(repeatAt)
	}
	_, fails := n.Begin([]command.ConsumerOffset{offsetIn(first, 1)}, metadata.Members)
	n.commitPlaceholder(noRepeat) // It would override the newer reset.
	fails()
	n.pass(instant)
	n.sweep()
	n.commitPlaceholder(noRepeat)
}

func TestAPostponedReminderProlongsTheResetOfBroadcasters(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Broadcasting)
	n.pass(50 * time.Second)
	n.wantFate(isSent, n.about(first, Reminder{Runner: "java", Broadcaster: 1}))
	n.wantFate(isPostponed, n.about(first, Reminder{Runner: "java", Broadcaster: 2}))
	n.wantVerdict(broadcasterAt(1, 15), Defer)
	n.wantVerdict(broadcasterAt(3, 15), Move)
	n.pass(time.Minute)
	n.wantVerdict(broadcasterAt(2, 3), Move)
	n.wantVerdict(broadcasterAt(2, 8), Serve)
	n.pass(instant)
	n.wantPending(false)
}
