package pop

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

func withMessages(t testing.TB, bodies string) *cluster {
	c := newCluster(t)
	c.topic("T", 1)
	c.sendFIFO(bodies)
	return c
}

// withoutRetryTopic is withMessages for a group whose messages stay in their queue, because its retry topic is taken.
func withoutRetryTopic(t testing.TB, bodies string) *cluster {
	c := newClusterAt(t, command.LevelPop)
	c.topic("T", 1)
	c.sendFIFO(bodies)
	c.change(command.KindGroupPut, command.GroupPut{Group: command.DefaultGroup("g_T")})
	return c
}

func TestWhatIsNotAcknowledgedComesAgainAtTheNextLeader(t *testing.T) {
	c := withMessages(t, "a b c")
	got := c.expect("a b c")
	c.ack(false, got[0])
	c.failOver()
	c.ack(false, got[2], got[2], got[0])
	c.pass(invisible - time.Millisecond)
	c.expect("")
	c.pass(time.Millisecond)
	c.ack(true, got[1])
	c.failOver()
	again := c.expect("b#2")
	first, _ := record.Property(again[0].props, record.PropertyFirstPopTime)
	if !again[0].Retry || string(first) != fmt.Sprint(got[1].PopTime) {
		t.Fatalf("the second delivery is %+v with properties %q", again[0].Handle, again[0].props)
	}
	c.ack(false, again...)
	c.pass(time.Hour)
	c.expect("")
	if n := c.tables.Pop.Entries(); n != 0 {
		t.Fatalf("%d entries are left", n)
	}
}

func TestAChangeReplacesTheHandleAndAnExtensionKeepsIt(t *testing.T) {
	c := withMessages(t, "a b c")
	got := c.expect("a b c")
	changed, err := c.changeInvisible(got[0].Handle, time.Minute)
	if stale, extendErr := c.extend(got[1].Handle, time.Minute); stale || errors.Join(err, extendErr) != nil {
		t.Fatal(stale, err, extendErr)
	}
	c.ack(true, got[0])
	c.ack(false, got[2])
	if h, err := c.changeInvisible(got[2].Handle, 0); !errors.Is(err, ErrStale) || h != got[2].Handle {
		t.Fatalf("a change after the ack gives %+v, %v", h, err)
	}
	c.pass(59 * time.Second)
	c.expect("")
	c.ack(false, delivery{Handle: changed}, got[1])
	c.pass(time.Hour)
	c.expect("")
}

func TestAnAckIsStaleWhenItsMessageWasGivenBackEarly(t *testing.T) {
	c := withMessages(t, "a b")
	got := c.expect("a b")
	c.ack(false, got[1])
	if stale, err := c.extend(got[0].Handle, 0); stale || err != nil {
		t.Fatal(stale, err)
	}
	c.pass(time.Millisecond)
	c.failOver()
	c.ack(true, got[0])
	c.ack(false, got[1])
	c.expect("a")
}

func TestALeaderWhoseClockIsBehindDoesNotAcceptAnAckOfWhatCameAgain(t *testing.T) {
	c := withMessages(t, "a")
	got := c.expect("a")
	c.pass(invisible)
	c.failOver()
	c.pass(-5 * time.Second)
	c.ack(true, got...)
}

func TestAMessageBecomesADeadLetterAfterItsDeliveries(t *testing.T) {
	for name, mode := range map[string]func(*Request){"concurrent": limit(3), "ordered": ordered} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.topic("T", 1)
			c.send("T", 0, "a", record.PropertyUniqKey, "ID")
			for _, want := range []string{"a", "a#2", "a#3", "", ""} {
				c.expect(want, mode, limit(3))
				c.failOver()
				c.pass(invisible)
			}
			dead := c.stored("%DLQ%g")
			if dead.String() != "a" {
				t.Fatalf("the dead letters are %q", dead)
			}
			topic, _ := record.Property(dead[0].props, record.PropertyDLQOriginTopic)
			id, _ := record.Property(dead[0].props, record.PropertyDLQOriginMessageID)
			if string(topic) != "T" || string(id) != "ID" {
				t.Fatalf("its properties are %q", dead[0].props)
			}
		})
	}
}

func TestAConsumerGivesAMessageUp(t *testing.T) {
	c := withMessages(t, "a1 a2")
	got := c.expect("a1", ordered, atMost(1))
	for _, want := range []error{nil, ErrStale} {
		if err := c.engine.DeadLetter(context.Background(), "g", "T", got[0].Handle); !errors.Is(err, want) {
			t.Fatalf("error %v, want %v", err, want)
		}
	}
	c.expect("a2", ordered)
	if dead := c.stored("%DLQ%g").String(); dead != "a1" {
		t.Fatalf("the dead letters are %q", dead)
	}
}

func TestAHeldMessageBlocksOnlyItsOwnGroup(t *testing.T) {
	c := withMessages(t, "a1 a2 b1 a3 b2 c1")
	a := c.expect("a1", ordered, atMost(1))
	b := c.expect("b1", ordered, atMost(1))
	c.ack(false, c.expect("c1", ordered)...)
	c.failOver()
	c.sendFIFO("a4 c2")
	c.ack(false, c.expect("c2", ordered)...)
	c.ack(false, b...)
	c.ack(false, c.expect("b2", ordered)...)
	if offset, _ := c.tables.ConsumerOffset("g", "T", 0); offset != 0 {
		t.Fatalf("a consumer that pulls would begin at %d, behind a1", offset)
	}
	p, _ := c.tables.Pop.Progress(inflight.KeyOf("g", "T", 0), 0)
	if want := (inflight.Progress{Next: 8, Unfinished: 4, InFlight: 1}); p != want {
		t.Fatalf("the progress is %+v", p)
	}
	c.ack(false, a...)
	c.ack(false, c.expect("a2 a3 a4", ordered)...)
	if offset, _ := c.tables.ConsumerOffset("g", "T", 0); offset != 8 {
		t.Fatalf("the offset is %d", offset)
	}
}

func TestAnOrderedAckCountsWhenTheEarlierOnesHaveCome(t *testing.T) {
	c := withMessages(t, "a1 a2 a3 a4 b1")
	got := c.expect("a1 a2 a3", ordered, atMost(3))
	c.ack(false, got[0], got[2])
	changed, err := c.changeInvisible(got[1].Handle, 3*time.Second)
	if err != nil || changed.PopTime != got[1].PopTime {
		t.Fatal(changed, err)
	}
	c.ack(false, c.expect("b1", ordered)...)
	c.pass(3 * time.Second)
	c.ack(true, got[1])
	got = c.expect("a2#2 a3#2 a4", ordered)
	c.ack(false, got[2], got[1], got[0])
	c.pass(time.Hour)
	c.expect("", ordered)
}

func TestARepeatedAttemptGetsTheSameMessages(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 3)
	c.sendFIFO("a1 a2")
	lost := c.expect("a1 a2", ordered, as("x"), limit(1))
	c.send("T", 1, "b1")
	c.failOver()
	got := c.expect("a1 a2", ordered, as("x"), limit(1))
	c.expect("b1", ordered, as("y"))
	c.ack(true, lost...)
	c.ack(false, got...)
}

func TestAGroupThatIsNoLongerOrderlyGetsWhatWaited(t *testing.T) {
	c := withMessages(t, "a1 a2 b1")
	first := c.expect("a1", ordered, atMost(1))
	c.ack(false, append(first, c.expect("b1", ordered)...)...)
	c.expect("a2")
}

func TestGroupsWithTheSameRetryTopicGetOnlyTheirOwnMessages(t *testing.T) {
	c := newCluster(t)
	c.topic("c", 1)
	c.topic("b_c", 1)
	c.send("c", 0, "x")
	c.send("b_c", 0, "y")
	c.expect("x", of("a_b", "c"))
	c.expect("y", of("a", "b_c"))
	c.pass(invisible)
	c.expect("x#2", of("a_b", "c"))
	c.expect("y#2", of("a", "b_c"))
	c.change(command.KindTopicDelete, command.TopicDelete{Topic: "c"})
	c.pass(invisible)
	c.expect("y#3", of("a", "b_c"))
}

func TestAMessageWithoutARetryTopicComesAgainFromItsQueue(t *testing.T) {
	for _, group := range []string{strings.Repeat("g", record.MaxGroupLen), "other"} {
		c := withMessages(t, "a1 a2")
		c.change(command.KindGroupPut, command.GroupPut{Group: command.DefaultGroup("other_T")})
		c.expect("a1 a2", of(group, "T"))
		c.pass(invisible)
		c.expect("a1#2", of(group, "T"), atMost(1), limit(2))
		c.expect("a2#2", of(group, "T"))
		c.pass(invisible)
		c.expect("a2#3", of(group, "T"))
		if dead := c.stored(record.DLQPrefix + group).String(); dead != "a1" {
			t.Fatalf("the dead letters are %q", dead)
		}
	}
}

func TestAResetDeliversAgainAndVoidsHandles(t *testing.T) {
	for _, mode := range []func(*Request){ordered, limit(0)} {
		c := withMessages(t, "a b c")
		got := c.expect("a b c", mode)
		c.ack(false, got[0], got[1])
		c.commit("g", "T", 0, 1)
		c.ack(true, got[2])
		c.pass(invisible)
		c.expect("b c", mode)
	}
}

func TestDeletingATopicOrGroupDeletesItsRetries(t *testing.T) {
	for kind, payload := range map[command.Kind]any{
		command.KindTopicDelete: command.TopicDelete{Topic: "T"},
		command.KindGroupDelete: command.GroupDelete{Group: "g", RemoveOffsets: true},
	} {
		c := withMessages(t, "a b")
		c.change(command.KindGroupPut, command.GroupPut{Group: command.DefaultGroup("g")})
		c.change(command.KindPopMode, inflight.Mode{Subscription: inflight.Subscription{Topic: "T", Group: "g"}})
		c.expect("a", atMost(1))
		c.pass(invisible)
		c.expect("b", atMost(1))
		c.change(kind, payload)
		_, left := c.tables.Topic("%RETRY%g_T")
		if n := c.tables.Pop.Entries() + len(c.tables.Pop.Modes()); n > 0 || left {
			t.Fatalf("kind %d leaves %d entries and modes; the retry topic exists: %v", kind, n, left)
		}
		c.topic("T", 1)
		c.commit("g", "T", 0, 2)
		c.sendFIFO("c")
		c.expect("c")
		c.pass(invisible)
		c.expect("c#2")
	}
}

func TestMessagesThatWereTrimmedAreDropped(t *testing.T) {
	for _, mode := range []func(*Request){ordered, limit(0)} {
		c := withMessages(t, "a1")
		c.expect("a1", mode)
		for range 3 {
			c.send("other", 0, strings.Repeat("x", 600<<10))
		}
		c.sendFIFO("a2")
		c.change(command.KindLogTrim, command.LogTrim{MinOffset: 1 << 20})
		eventually(t, "the trim", func() bool { return c.store.MinOffset("T", 0) == 1 })
		c.pass(invisible)
		c.ack(false, c.expect("a2", mode)...)
		if n, lost := c.tables.Pop.Entries(), c.engine.Stats().Lost; n != 0 || lost != 1 {
			t.Fatalf("%d entries are left, and %d messages are counted as lost", n, lost)
		}
		late := func(r *Request) { r.Group, r.FromFirst = "late", false }
		c.expect("", late)
		c.sendFIFO("a3")
		c.expect("a3", late)
	}
}

func TestAFilterMovesTheOffsetOverWhatDoesNotMatch(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	for i := range 3000 {
		c.send("T", 0, fmt.Sprint(i), record.PropertyTags, fmt.Sprint(i%1400))
	}
	filter, _ := record.ParseTagFilter("1399")
	match := func(r *Request) { r.Match = filter.Match }
	c.expect("1399", match, atMost(1))
	c.expect("2799", match, atMost(1))
	c.expect("", match)
	if offset, _ := c.tables.ConsumerOffset("g", "T", 0); offset != 3000 {
		t.Fatalf("the offset is %d", offset)
	}
}

func TestLimits(t *testing.T) {
	c := withMessages(t, "a b")
	for _, bad := range []func(*Request){atMost(0), atMost(33), func(r *Request) { r.Invisible = MaxInvisible + 1 }} {
		if _, err := c.receive(context.Background(), bad); !errors.Is(err, ErrLimit) {
			t.Errorf("%+v: %v", request(bad), err)
		}
	}
	if _, err := c.tryAck(Handle{Offset: -1}); !errors.Is(err, ErrHandle) {
		t.Errorf("a negative offset: %v", err)
	}
	held := c.expect("a", func(r *Request) { r.MaxBytes = 1 })
	m := record.Message{Topic: []byte("T"), BornHost: host, StoreHost: host}
	encoded, start := command.BeginAppend(nil)
	c.apply(command.EndAppend(append(encoded, slices.Repeat(record.Append(nil, &m), MaxUnfinished)...), start,
		MaxUnfinished))
	for got := held; len(got) > 0; {
		got, _ = c.receive(context.Background())
	}
	if n := c.tables.Pop.Entries(); n != MaxUnfinished {
		t.Fatalf("%d messages are in flight", n)
	}
	c.ack(false, held...)
	if got, _ := c.receive(context.Background()); len(got) != 1 {
		t.Fatalf("one ack makes room for %d messages", len(got))
	}
}

func TestTakesFollowEachOtherWithoutWaitingAndFailTogether(t *testing.T) {
	for reset, want := range map[bool][]string{false: {"b", "c"}, true: {"d", "e"}} {
		c := withMessages(t, "a b c d e")
		c.expect("a", atMost(1))
		c.holdProposals()
		first := c.later(t.Context(), atMost(1), waiting)
		c.awaitHeld(1)
		second := c.later(t.Context(), atMost(1), waiting)
		c.awaitHeld(2)
		if reset {
			c.commit("g", "T", 0, 3)
		}
		c.flush()
		if got := slices.Sorted(slices.Values([]string{<-first, <-second})); !slices.Equal(got, want) {
			t.Fatalf("received %q, want %q", got, want)
		}
	}
}

func TestAReceiveWhoseConsumerIsGoneGivesItsMessagesBack(t *testing.T) {
	c := withMessages(t, "a")
	ctx, cancel := context.WithCancel(t.Context())
	c.holdProposals()
	gone := c.later(ctx)
	c.awaitHeld(1)
	cancel()
	c.flush()
	if got := <-gone; got != context.Canceled.Error() {
		t.Fatal(got)
	}
	c.pass(0)
	c.expect("a")
}

// wakes reports whether an event wakes a receive that waits.
func (c *cluster) wakes(event func(), change ...func(*Request)) bool {
	req := request(change...)
	s, _, _ := c.engine.join(inflight.Subscription{Topic: req.Topic, Group: req.Group})
	defer c.engine.leave(s)
	w := &waiter{req: &req, woken: make(chan struct{}, 1)}
	c.engine.listen(s, w)
	defer c.engine.unlisten(s, w, false)
	event()
	c.send("other", 0, "") // dispatch has told its listeners of everything before
	c.engine.inbox.Drain(c.engine.wakeForArrival)
	return len(w.woken) > 0
}

func TestWhatWakesAReceive(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 2)
	filter, _ := record.ParseTagFilter("yes")
	tagged := func(r *Request) { r.Match = filter.Match }
	check := func(what string, got, want bool) {
		if got != want {
			t.Errorf("%s wakes: %v", what, got)
		}
	}
	check("a message", c.wakes(func() { c.sendFIFO("a1") }), true)
	check("another queue", c.wakes(func() { c.sendFIFO("a2") }, func(r *Request) { r.QueueID = 1 }), false)
	check("another tag", c.wakes(func() { c.sendFIFO("a3") }, tagged), false)
	got := c.expect("a1", ordered, atMost(1))
	check("an ordered ack", c.wakes(func() { c.ack(false, got...) }, ordered), true)
	c.expect("a2 a3", ordered)
	check("a deadline that has not passed", c.wakes(func() { c.pass(time.Second) }, ordered), false)
	check("an ordered deadline", c.wakes(func() { c.pass(invisible) }, ordered), true)
	check("the same deadline", c.wakes(func() { c.pass(invisible) }, ordered), false)
	c.expect("a1 a2 a3", of("h", "T"))
	check("a redelivery", c.wakes(func() { c.pass(invisible) }, of("h", "T")), true)
}

func TestWaitingReceivesShareMessagesAndEndWithTheLeadership(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 4)
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan struct{})
	go func() { c.engine.Run(ctx); close(stopped) }()
	var receives []<-chan string
	for range 6 {
		receives = append(receives, c.later(t.Context(), waiting, atMost(1)))
	}
	eventually(t, "six waiters", func() bool { return c.engine.Waiting("g", "T", AllQueues) == 6 })
	c.sendFIFO("a b c d")
	eventually(t, "four deliveries", func() bool { return c.engine.Stats().Delivered == 4 })
	cancel()
	<-stopped
	var got []string
	for _, r := range receives {
		got = append(got, <-r)
	}
	if slices.Sort(got); !slices.Equal(got, []string{"a", "b", "c", "d", ErrReleased.Error(), ErrReleased.Error()}) {
		t.Fatalf("received %q", got)
	}
	if len(c.engine.topics) > 0 || c.engine.Stats().Receives != 0 {
		t.Fatalf("the engine keeps %v", c.engine.topics)
	}
}

func TestNotifyAndPeekTakeNothing(t *testing.T) {
	c := withMessages(t, "a")
	b, err := c.engine.Peek(request())
	if err != nil || len(b.Messages) != 1 {
		t.Fatal(b, err)
	}
	b.Release()
	for _, want := range []string{"a", ""} {
		if has, err := c.engine.Notify(t.Context(), request()); err != nil || has != (want != "") {
			t.Fatal(has, err)
		}
		c.expect(want)
	}
}

func BenchmarkReceiveAndAck(b *testing.B) {
	c := newCluster(b)
	c.topic("T", 1)
	for range 3200 {
		c.send("T", 0, "a")
	}
	var acked atomic.Int64
	for b.Loop() {
		batch, _ := c.engine.Receive(context.Background(), request())
		if len(batch.Messages) == 0 {
			c.commit("g", "T", 0, 0)
		}
		c.engine.Ack("g", "T", batch.Handles(), func(stale []bool, _ error) { acked.Add(int64(len(stale))) })
		batch.Release()
	}
	b.ReportMetric(float64(acked.Load())/b.Elapsed().Seconds(), "messages/s")
}

func TestAnAckOfManyHandlesJudgesEach(t *testing.T) {
	c := withMessages(t, "a b c d e f g")
	got := c.expect("a b c d e f g")
	if _, err := c.changeInvisible(got[3].Handle, time.Second); err != nil {
		t.Fatal(err)
	}
	var handles []Handle
	for _, i := range []int{1, 2, 3, 4, 6, 1} {
		handles = append(handles, got[i].Handle)
	}
	stale, err := Await(t.Context(), func(done func([]bool, error)) { c.engine.Ack("g", "T", handles, done) })
	if err != nil || !slices.Equal(stale, []bool{false, false, true, false, false, false}) {
		t.Fatal(stale, err)
	}
	c.pass(invisible)
	c.expect("a#2 d#2 f#2")
}

func TestTakesThatFollowEachOtherDoNotStarveAMessageThatStayed(t *testing.T) {
	c := withoutRetryTopic(t, "a b c")
	c.expect("a", atMost(1))
	c.pass(invisible)
	c.expect("a#2", atMost(1), ordered) // it stays when its time is over, without a command
	c.holdProposals()
	first := c.later(t.Context(), atMost(1))
	c.awaitHeld(1)
	c.clock.Add(invisible.Milliseconds())
	b, err := c.engine.Peek(request())
	if err != nil {
		t.Fatal(err)
	}
	if b.Release(); len(b.Messages) > 0 {
		t.Error("a further take would pass the message that is ready")
	}
	second := c.later(t.Context(), atMost(1), waiting)
	c.flush()
	if got := <-first + " " + <-second; got != "b a#3" {
		t.Fatalf("received %q", got)
	}
}

func TestTheRetriesOfAGroupThatPullsAreNotPopped(t *testing.T) {
	const retries, first, popTime = "%RETRY%g_T", record.PropertyRetryTopic, record.PropertyFirstPopTime
	c := withMessages(t, "a")
	c.expect("a")
	c.pass(invisible)
	c.send(retries, 0, "resent", first, "T")
	c.send(retries, 0, "secret", first, "other", record.PropertyRealTopic, retries)
	c.send(retries, 0, "sent-by-client", first, "T", popTime, "1", record.PropertyRealTopic, retries)
	c.send(retries, 0, "imported", popTime, "1")
	c.expect("a#2 imported")
}

func TestAMessageWhoseCopyWouldLookForeignStays(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.send("T", 0, "a", record.PropertyRealTopic, "%RETRY%g_T")
	c.send("T", 0, "b", "full", strings.Repeat("x", record.MaxPropertiesLen-30))
	c.send("T", 0, "c", record.PropertyRealTopic, "T")
	c.expect("a b c")
	c.pass(invisible)
	if copies := c.stored("%RETRY%g_T").String(); copies != "c" {
		t.Fatalf("the copies are %q", copies)
	}
	if got, err := c.receive(t.Context()); err != nil || len(got) != 3 {
		t.Fatalf("received %q (error %v)", got, err)
	}
}
