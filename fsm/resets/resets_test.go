package resets

import (
	"testing"
	"time"

	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
)

func TestCommitsAreIgnoredUntilAllProposedResetsHaveAResult(t *testing.T) {
	n := newNode(t)
	_, earlierFails := n.Begin([]command.ConsumerOffset{offsetIn(first, 7)}, metadata.Members)
	n.wantIgnored(first, true)
	n.wantIgnored(second, false)
	_, laterFails := n.Begin([]command.ConsumerOffset{offsetIn(first, 3), offsetIn(second, 3)}, metadata.Members)
	earlierFails()
	n.wantIgnored(first, true)
	n.wantIgnored(second, true)
	laterFails()
	n.wantIgnored(first, false)
	n.wantIgnored(second, false)
	want(t, "the number of queues that are still remembered", len(n.storing), 0)
}

// The end would be applied after the new reset, and would remove it.
func TestNoEndIsProposedBehindANewReset(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Members)
	n.wantVerdict(at(7), Serve)
	_, fails := n.Begin([]command.ConsumerOffset{offsetIn(first, 3)}, metadata.Members)
	n.wantPending(true)
	fails()
	n.wantPending(false)
}

func TestARepeatedResetMovesTheConsumerAgainWhateverTheClockSays(t *testing.T) {
	n := newNode(t)
	for _, step := range []time.Duration{0, 0, -time.Minute, time.Minute} {
		n.pass(step)
		n.reset(first, 7, metadata.Members)
		n.wantVerdict(at(15), Move)
		n.wantVerdict(at(7), Serve)
	}
}

func TestAResetEndsWhenTheStoredOffsetChanges(t *testing.T) {
	for _, offset := range []int64{6, 8} {
		n := newNode(t)
		n.reset(first, 7, metadata.Stopped)
		n.pass(24 * time.Hour)
		n.wantPending(true)
		n.replaceLeader()
		n.wantIgnored(first, true)
		n.stored.SetOffset(offsetIn(first, offset))
		n.wantIgnored(first, false)
		n.wantVerdict(at(15), Serve)
		n.wantPending(false)
	}
}

func TestMembersAreAwaitedForTwoMinutes(t *testing.T) {
	n := newNode(t)
	awaited := func() bool { return n.AwaitsMembers([]byte("g"), []byte("T"), first.QueueID) }
	want(t, "without a reset", awaited(), false)
	for _, consumers := range []metadata.Consumers{metadata.Stopped, metadata.Running, metadata.Broadcasting} {
		n.reset(first, 7, consumers)
		want(t, string(consumers), awaited(), false)
	}
	n.reset(first, 7, metadata.Members)
	n.pass(2*time.Minute - instant)
	want(t, "before the limit", awaited(), true)
	n.pass(instant)
	want(t, "at the limit", awaited(), false)
	n.replaceLeader()
	want(t, "after a start", awaited(), true)
	n.wantVerdict(at(7), Serve)
	want(t, "after a member has followed", awaited(), false)
}

func TestTheResetOfBroadcastersEndsAfterAMinute(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Broadcasting)
	n.wantIgnored(first, false)
	n.pass(time.Minute)
	n.wantPending(true)
	n.pass(instant)
	n.wantPending(false)

	n.reset(first, 7, metadata.Stopped) // Only a pull shows that these consumers broadcast.
	n.wantVerdict(broadcasterAt(1, 15), Serve)
	n.pass(time.Minute + instant)
	n.wantPending(false)
}

// A node tells a repeated reset from the former reset only by its id.
func TestANewLeaderRepeatsNoIDOfAReset(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Members)
	n.wantVerdict(at(7), Serve)
	formerLeader := n.Gate
	n.pass(time.Second)
	n.replaceLeader()
	n.reset(first, 7, metadata.Members)
	n.Gate = formerLeader
	n.wantVerdict(at(15), Move)
}
