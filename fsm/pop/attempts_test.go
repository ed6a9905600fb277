package pop

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
	"raftmq/scripts/testkit"
)

func reports(r *Request) { r.Silences = AlwaysReports }

// giveUp changes the invisible time of deliveries to a second, and lets that pass.
func (c *cluster) giveUp(change Change, group string, ds ...delivery) {
	c.t.Helper()
	change.Invisible = time.Second
	for _, d := range ds {
		if _, err := Await(c.t.Context(), func(done func(Handle, error)) {
			c.engine.Change(group, "T", d.Handle, change, done)
		}); err != nil {
			c.t.Fatal(err)
		}
	}
	c.pass(time.Second)
}

func (c *cluster) wantDead(group, want string) {
	c.t.Helper()
	if dead := c.stored(record.DLQPrefix + group).String(); dead != want {
		c.t.Fatalf("the dead letters are %q, want %q", dead, want)
	}
}

// The second group has no retry topic, so its messages stay in their queue.
var groupsWithAndWithoutCopies = []string{"g", strings.Repeat("g", record.MaxGroupLen)}

func TestOnlyFailuresUseUpTheAttemptsOfAConsumerThatReportsThem(t *testing.T) {
	for _, group := range groupsWithAndWithoutCopies {
		c, mode := withMessages(t, "a"), []func(*Request){of(group, "T"), limit(3), reports}
		for _, want := range []string{"a", "a#2", "a#3", "a#3", "a#3"} {
			c.expect(want, mode...)
			c.failOver()
			c.pass(invisible)
		}
		for range 3 {
			c.wantDead(group, "")
			c.giveUp(Change{Failed: true}, group, c.expect("a#3", mode...)...)
			c.failOver()
		}
		c.wantDead(group, "a")
		c.expect("", mode...)
	}
}

// The receive reads the message when its time is over, and before the earlier command that gives it back is applied.
func TestAMessageThatIsGivenBackAtItsDeadlineUsesNoAttempt(t *testing.T) {
	c := withMessages(t, "a")
	first := c.expect("a", ordered)
	c.holdProposals()
	c.engine.Extend("g", "T", []Handle{first[0].Handle}, 0, func([]bool, error) {})
	c.clock.Add(invisible.Milliseconds())
	got := c.later(t.Context(), ordered)
	c.awaitHeld(2)
	c.flush()
	if again := <-got; again != "a" {
		t.Errorf("received %q, want the first attempt again", again)
	}
	c.pass(invisible)
	c.expect("a#2", ordered)
}

// The leader reads the expired message before the earlier command that gives it back is applied.
func TestAMessageThatIsGivenBackAtItsLastDeadlineIsNoDeadLetter(t *testing.T) {
	c := withMessages(t, "a")
	first := c.expect("a", limit(1))
	c.holdProposals()
	c.engine.Extend("g", "T", []Handle{first[0].Handle}, 0, func([]bool, error) {})
	expired := make(chan struct{})
	go func() {
		defer close(expired)
		c.pass(invisible)
	}()
	c.awaitHeld(2)
	c.flush()
	<-expired
	c.pass(0)
	c.wantDead("g", "")
	c.expect("a", limit(1))
}

// TestASlowConsumerSeesEveryMessage is Java's consumer with one thread: it drops what has expired in its cache, and
// acknowledges unseen what has come more than 17 times.
func TestASlowConsumerSeesEveryMessage(t *testing.T) {
	c := withMessages(t, strings.Repeat("m ", 60))
	for seen := 0; seen < 60; c.pass(invisible) {
		var cache deliveries
		for more := true; more; {
			got, err := c.receive(t.Context(), limit(command.DefaultRetries), reports)
			cache, more = append(cache, got...), err == nil && len(got) > 0
		}
		if len(cache) != 60-seen || slices.ContainsFunc(cache, func(d delivery) bool { return d.attempt > 16 }) {
			t.Fatalf("after %d messages the consumer gets %v", seen, cache)
		}
		c.ack(false, cache[:2]...)
		seen += 2
	}
	c.wantDead("g", "")
}

func TestSilenceCountsOnceItsAllowanceIsUsed(t *testing.T) {
	c := withMessages(t, "a")
	for _, want := range []string{"a", "a", "a", ""} {
		c.expect(want, limit(1), func(r *Request) { r.Silences = 2 })
		c.pass(invisible)
	}
	c.wantDead("g", "a")
}

func TestUntriedMessagesDoNotFollowAFailingOneToTheDeadLetters(t *testing.T) {
	c := withMessages(t, "a1 a2 a3")
	for _, want := range []string{"a1 a2 a3", "a1#2 a2#2 a3#2"} {
		c.expect(want, ordered, limit(2))
		c.failOver()
		c.pass(invisible)
	}
	c.wantDead("g", "a1")
	got := c.expect("a2#2 a3#2", ordered, limit(2))
	c.ack(false, got[0]) // a3 has its turn now, and fails for the first time
	c.pass(invisible)
	c.wantDead("g", "a1")
	c.expect("a3#2", ordered, limit(2))
	c.pass(invisible)
	c.wantDead("g", "a1 a3")
}

func TestASuspendedDeliveryUsesNoAttempt(t *testing.T) {
	for _, group := range groupsWithAndWithoutCopies {
		for _, mode := range []func(*Request){ordered, limit(1)} {
			c := withMessages(t, "a")
			for range 3 {
				c.giveUp(Change{Suspend: true}, group, c.expect("a", of(group, "T"), limit(1), mode)...)
				c.failOver()
			}
			c.giveUp(Change{}, group, c.expect("a", of(group, "T"), limit(1), mode)...)
			c.wantDead(group, "a")
		}
	}
}

func TestALastAttemptThatMayBeLostWithItsLeaderIsRepeated(t *testing.T) {
	for _, mode := range []func(*Request){ordered, limit(1)} {
		c := withMessages(t, "a b")
		got := c.expect("a b", limit(1), mode)
		c.failOver()
		c.engine.doubtfulUntil.Store(c.clock.Load())
		c.giveUp(Change{Failed: true}, "g", got[1])
		c.pass(invisible)
		c.wantDead("g", "b")
		if again, err := c.receive(t.Context(), limit(1), mode); err != nil || len(again) != 1 {
			t.Fatalf("received %q, error %v", again, err)
		}
		c.pass(invisible)
		c.wantDead("g", "b a")
	}
}

func TestAStepOfTheClockMakesNoDeadLetter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := withMessages(t, "a")
		go c.engine.Run(t.Context())
		synctest.Wait()
		c.clock.Add(1)
		c.expect("a", limit(1))
		c.clock.Add(8 * time.Hour.Milliseconds())
		time.Sleep(time.Second)
		c.wantDead("g", "")
		if again, err := c.receive(t.Context(), limit(1)); err != nil || len(again) != 1 {
			t.Fatalf("received %q, error %v", again, err)
		}
	})
}

func TestBelowItsLevelEveryDeliveryCounts(t *testing.T) {
	c := newClusterAt(t, command.LevelPop)
	c.topic("T", 1)
	c.sendFIFO("a1 a2")
	c.giveUp(Change{Suspend: true}, "g", c.expect("a1 a2", ordered, limit(1), reports)...)
	c.wantDead("g", "a1 a2")
}

func TestMessagesThatWaitForTheirRetryHoldUpNoOthers(t *testing.T) {
	testkit.TooSlowForRace(t)
	for _, change := range []Change{{Failed: true, Invisible: time.Hour}, {Invisible: time.Hour}} {
		c := withMessages(t, "")
		m := record.Message{Topic: []byte("T"), BornHost: host, StoreHost: host}
		encoded, start := command.BeginAppend(nil)
		const n = MaxUnfinished + MaxMessages
		c.apply(command.EndAppend(append(encoded, slices.Repeat(record.Append(nil, &m), n)...), start, n))
		for round := range 2 { // from the topic, and then from its retry topic
			for taken := 0; taken < n; {
				b, err := c.engine.Receive(t.Context(), request())
				if err != nil || len(b.Messages) == 0 {
					t.Fatalf("round %d ends after %d messages, with error %v", round, taken, err)
				}
				x := inflight.Change{Head: c.engine.head("g", "T"), Why: c.engine.reason(change)}
				c.engine.change(x, b.Handles(), change.Invisible, func([]bool, error) {})
				taken += len(b.Messages)
				b.Release()
			}
			c.pass(time.Hour)
		}
	}
}

func TestAStoredHandleDoesNotReachAConsumer(t *testing.T) {
	c := withMessages(t, "")
	c.send("T", 0, "a", record.PropertyHandle, "0 1 5000 0 0 b 0 0", "mine", "1")
	for attempt := range int32(2) {
		b, err := c.engine.Receive(t.Context(), request())
		if err != nil || len(b.Messages) != 1 {
			t.Fatal(b, err)
		}
		v := b.Messages[0].ForClient()
		if props := fmt.Sprintf("%q", v.Properties()); strings.Contains(props, "POP_CK") ||
			!strings.Contains(props, "mine") || v.ReconsumeTimes() != attempt || v.QueueOffset() != 0 {
			t.Fatalf("attempt %d has the properties %s", v.ReconsumeTimes()+1, props)
		}
		b.Release()
		c.pass(invisible)
	}
}
