package pop

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
)

// moveAll repeats a move until nothing is left. Every second command is lost, or its answer is.
func (c *cluster) moveAll(move func() (bool, error)) {
	c.t.Helper()
	faults := []fault{dropped, unanswered, none}
	c.fault = func() fault {
		faults = append(faults[1:], faults[0])
		return faults[2]
	}
	for more, err := true, error(nil); more || err != nil; c.failOver() {
		if more, err = move(); err != nil && !errors.Is(err, errFault) {
			c.t.Fatal(err)
		}
	}
	c.fault = nil
}

func (c *cluster) moveToReceivers(group string) {
	c.moveAll(func() (bool, error) { return c.engine.MoveToReceivers(c.t.Context(), group, 0) })
}

func (c *cluster) moveToPullers() {
	c.moveAll(func() (bool, error) {
		return c.engine.MoveToPullers(c.t.Context(), inflight.Subscription{Topic: "T", Group: "g"})
	})
}

func TestRetriesMoveToPullersAndBackOnce(t *testing.T) {
	for _, level := range []command.Level{command.LevelPop, command.Newest} {
		c := newClusterAt(t, level)
		c.topic("T", 1)
		c.sendFIFO("a b c")
		c.expect("a b c")
		c.pass(invisible)
		c.send("%RETRY%g_T", 0, "foreign", record.PropertyRetryTopic, "T")
		c.ack(false, c.expect("a#2", atMost(1))...)
		c.moveToPullers()
		c.expect("")
		pulled := c.stored("%RETRY%g")
		if pulled.String() != "b c" || record.TopicOfCopy("g", pulled[0].props) != "T" ||
			record.IsPopRetry(pulled[0].props, "%RETRY%g") {
			t.Fatalf("pullers get %q", pulled)
		}
		c.commit("g", "%RETRY%g", 0, 1)
		c.moveToReceivers("g")
		c.ack(false, c.expect("c#2")...)
		if n := c.tables.Pop.Entries(); n != 0 {
			t.Fatalf("%d entries are left", n)
		}
	}
}

func TestARetryThatStaysInItsQueueMovesToPullersToo(t *testing.T) {
	c := newClusterAt(t, command.LevelPop) // only below LevelAccounted can the name of a retry topic be taken
	c.topic("T", 1)
	c.sendFIFO("a")
	c.expect("a")
	c.pass(invisible)
	c.change(command.KindGroupPut, command.GroupPut{Group: command.DefaultGroup("g_T")}) // g has no retry topic now
	c.expect("a#2")
	c.pass(invisible)
	c.moveToPullers()
	if pulled := c.stored("%RETRY%g").String(); pulled != "a" || c.tables.Pop.Entries() != 0 {
		t.Fatalf("pullers get %q, and %d entries are left", pulled, c.tables.Pop.Entries())
	}
}

func TestARetryThatWasGivenBackMovesToPullersToo(t *testing.T) {
	c := newClusterAt(t, command.LevelPop)
	c.topic("T", 1)
	c.sendFIFO("a")
	c.expect("a")
	c.pass(invisible)
	c.change(command.KindGroupPut, command.GroupPut{Group: command.DefaultGroup("g_T")})
	c.expect("a#2")
	c.pass(invisible)
	staying := c.expect("a#3")[0]
	c.change(command.KindLevel, command.Raise{Level: command.LevelAccounted})
	if stale, err := c.extend(staying.Handle, 0); stale || err != nil {
		t.Fatal(stale, err)
	}
	c.moveToPullers()
	if pulled := c.stored("%RETRY%g").String(); pulled != "a" {
		t.Fatalf("pullers get %q", pulled)
	}
}

func TestEachRetryOfPullersGoesToTheReceivesOfItsTopic(t *testing.T) {
	const retries, from = "%RETRY%a_b", record.PropertyRetryTopic
	long := strings.Repeat("t", record.MaxTopicLen)
	c := newCluster(t)
	for _, topic := range []string{"T", "U", "b", long} {
		c.topic(topic, 1)
	}
	c.send(retries, 0, "t1", from, "T", record.PropertyRealTopic, retries)
	c.send(retries, 0, "u", from, "U")
	c.send(retries, 0, "of-group-a", from, "b", record.PropertyFirstPopTime, "1")
	c.send(retries, 0, "deleted", from, "gone")
	c.send(retries, 0, "nameless")
	c.send(retries, 0, "long", from, long)
	c.send(retries, 0, "imported", from, "%RETRY%a_b_T")
	c.moveToReceivers("a_b")
	c.expect("t1 imported", of("a_b", "T"))
	c.expect("u", of("a_b", "U"))
	c.expect("", of("a_b", "b"))
	c.wantDead("a_b", "nameless long")
}

func TestDeletingAGroupSparesTheRetriesOfAnotherInItsRetryTopic(t *testing.T) {
	const shared = "%RETRY%g_T"
	deletes := func(c *cluster, whole bool) error {
		encoded, _ := command.AppendJSON(nil, command.KindTopicDelete, command.TopicDelete{Topic: shared, Whole: whole})
		return c.apply(encoded).Err
	}
	c := withMessages(t, "a b")
	c.expect("a b")
	c.pass(invisible)
	c.send(shared, 0, "old", record.PropertyRetryTopic, "T")
	for _, want := range []string{"a#2", "b#2", ""} {
		if err := deletes(c, false); !errors.Is(err, metadata.ErrRetriesOfOthers) {
			t.Fatalf("before %q the deletion gives %v", want, err)
		}
		c.failOver()
		c.expect(want, atMost(1))
	}
	c.send(shared, 0, "new", record.PropertyRetryTopic, "T")
	c.moveToReceivers("g_T")
	if got := c.stored("%RETRY%g_T_T").String(); got != "new" {
		t.Fatalf("a new group g_T gets %q", got)
	}
	if err := deletes(c, true); err != nil || c.tables.Pop.Entries() != 0 {
		t.Fatalf("an operator's deletion gives %v, and leaves %d entries", err, c.tables.Pop.Entries())
	}
}

// No leader needs to know that the group has begun to pull.
func TestAPullerBeginsBeforeMessagesThatCanHaveNoCopy(t *testing.T) {
	group := groupsWithAndWithoutCopies[1]
	c := withMessages(t, "a b c")
	got := c.expect("a b c", of(group, "T"))
	stale, err := Await(t.Context(), func(done func([]bool, error)) {
		c.engine.Ack(group, "T", []Handle{got[0].Handle, got[2].Handle}, done)
	})
	c.failOver()
	if offset, _ := c.tables.ConsumerOffset(group, "T", 0); err != nil || slices.Contains(stale, true) || offset != 1 {
		t.Errorf("a puller would begin at %d while b is in flight (%v, %v)", offset, stale, err)
	}
	c.pass(invisible)
	c.expect("b#2", of(group, "T"))
}

func TestAMoveFromAnEmptyQueueStoresNoOffset(t *testing.T) {
	c := newCluster(t)
	c.topic("%RETRY%g", 1)
	more, err := c.engine.MoveToReceivers(t.Context(), "g", 0)
	if stored := c.tables.HasOffsets("g", "%RETRY%g"); more || err != nil || stored {
		t.Errorf("more is %t, the error %v, and an offset is stored: %t", more, err, stored)
	}
}
