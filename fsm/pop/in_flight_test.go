package pop

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/pop/inflight"
)

var (
	everything = Selection{Group: "g"}
	queue0     = inflight.KeyOf("g", "T", 0)
)

func by(client string) func(*Request) { return func(r *Request) { r.Client = client } }

// lists reads all pages. A message is "queue/offset state client #attempt +behind".
func (c *cluster) lists(s Selection, want ...string) {
	c.t.Helper()
	var got []string
	for from := int64(0); ; {
		page, next, err := c.engine.Unfinished(s, from, 2)
		if err != nil || len(page) > 2 {
			c.t.Fatal(page, err)
		}
		for _, m := range page {
			got = append(got, fmt.Sprintf("%d/%d %s %s #%d +%d", m.QueueID, m.Offset, m.State, m.Client, m.Attempt,
				m.Behind))
		}
		if from = next; next == 0 {
			break
		}
	}
	if a, b := strings.Join(got, "\n"), strings.Join(want, "\n"); a != b {
		c.t.Fatalf("unfinished are\n%s\nwant\n%s", a, b)
	}
}

func (c *cluster) release(offset int64, want int) {
	c.t.Helper()
	if got, err := c.engine.ReleaseMessage(c.t.Context(), everything, queue0, offset); err != nil || len(got) != want {
		c.t.Fatalf("released %+v, error %v, want %d", got, err, want)
	}
	c.pass(0)
}

func (c *cluster) deadLetter(offset int64, wantDead, wantReleased int) {
	c.t.Helper()
	dead, released, err := c.engine.DeadLetterAt(c.t.Context(), everything, queue0, offset)
	if err != nil || len(dead) != wantDead || len(released) != wantReleased {
		c.t.Fatalf("dead %+v, released %+v, error %v", dead, released, err)
	}
}

func TestTheListHasTheOldestFirstAndSurvivesTheLeader(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 2)
	for i, body := range strings.Fields("a1 b1 a2 b2 a3") {
		c.send("T", int32(i%2), body, record.PropertyShardingKey, body[:1])
	}
	c.expect("a1 a2", ordered, atMost(2), by("x"), func(r *Request) { r.QueueID = 0 })
	c.expect("b1", ordered, atMost(1), by("y"), func(r *Request) { r.QueueID = 1 })
	c.failOver()
	c.lists(everything, "0/0 in flight x #1 +2", "1/0 in flight y #1 +1", "0/1 in flight x #1 +1")
	c.lists(Selection{Group: "g", Client: "y"}, "1/0 in flight y #1 +1")
	c.lists(Selection{Group: "other"})

	onlyB := Selection{Group: "g", May: func(_ string, v record.View) bool { return v == nil || v.Body()[0] == 'b' }}
	c.lists(onlyB, "1/0 in flight y #1 +1")
	onlyB.Client = "x"
	released, _ := c.engine.ReleaseClient(t.Context(), onlyB)
	if dead, _, _ := c.engine.DeadLetterAt(t.Context(), onlyB, queue0, 0); len(released)+len(dead) > 0 {
		t.Errorf("messages that may not be read were moved: %v, %v", released, dead)
	}
}

func TestAHolderIsRecordedFromItsLevelOn(t *testing.T) {
	for level, holder := range map[command.Level]string{command.LevelHolders - 1: "", command.LevelHolders: "x"} {
		c := newClusterAt(t, level)
		c.topic("T", 1)
		c.sendFIFO("a")
		c.expect("a", by("x"))
		c.lists(everything, "0/0 in flight "+holder+" #1 +0")
	}
}

func TestAReleaseUsesNoAttempt(t *testing.T) {
	for name, topic := range map[string]string{"copied": "T", "staying": strings.Repeat("T", 125)} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			c.topic(topic, 1)
			for _, body := range []string{"a", "b", "c"} {
				c.send(topic, 0, body)
			}
			in := of("g", topic)
			c.expect("a b", in, atMost(2), limit(1), by("x"))
			c.expect("c", in, limit(1), by("y"))
			for range 2 {
				got, err := c.engine.ReleaseClient(t.Context(), Selection{Group: "g", Client: "x"})
				if err != nil || len(got) != 2 {
					t.Fatal(got, err)
				}
				c.pass(time.Millisecond)
				c.expect("a b", in, limit(1), by("x"))
			}
		})
	}
}

func TestAReleaseFreesTheMessageGroup(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.sendFIFO("a1 a2 b1")
	held := c.expect("a1 a2 b1", ordered, by("x"))
	c.release(0, 2)
	if _, err := c.engine.ReleaseMessage(t.Context(), everything, queue0, 0); !errors.Is(err, ErrNotHeld) {
		t.Errorf("the second release: %v", err)
	}
	c.ack(true, held[0])
	c.expect("a1 a2", ordered, by("y"))
	c.ack(false, held[2])
	c.release(2, 0)
}

func TestAReleasedRetryKeepsItsFailure(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.sendFIFO("a")
	held := c.expect("a", by("x"))
	c.engine.Change("g", "T", held[0].Handle, Change{Invisible: time.Hour, Failed: true}, func(Handle, error) {})
	c.lists(everything, "0/0 retrying x #1 +0")
	c.release(0, 1)
	c.expect("a#2")
}

func TestAnOperatorsDeadLetterLetsItsMessageGroupGoOn(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.sendFIFO("a1 a2 a3 b1")
	held := c.expect("a1 a2 a3 b1", ordered, by("x"))
	c.ack(false, held[1])
	c.deadLetter(1, 0, 0) // it is acknowledged
	c.deadLetter(0, 1, 1)
	c.deadLetter(0, 0, 0)
	c.failOver()
	c.ack(true, held[0])
	c.expect("a3", ordered)
	c.pass(invisible)
	c.deadLetter(2, 1, 0) // nobody has it now
	c.expect("b1#2", ordered)
	if dead := c.stored("%DLQ%g").String(); dead != "a1 a3" {
		t.Errorf("the dead letters are %q", dead)
	}
}

// BenchmarkUnfinished reads a page of 1,000 of 1,000,000 messages in flight, in 100 queues and 50,000 message groups.
func BenchmarkUnfinished(b *testing.B) {
	const queues, perQueue, perAppend = 100, 10_000, 100
	c := newCluster(b)
	c.topic("T", queues)
	key := func(i int) []byte { return fmt.Append(nil, i%500) }
	for n := range queues * perQueue / perAppend {
		encoded, start := command.BeginAppend(nil)
		for i := range perAppend {
			m := record.Message{Topic: []byte("T"), QueueID: int32(n % queues), BornHost: host, StoreHost: host}
			m.Properties = record.AppendProperty(nil, record.PropertyShardingKey, key(n/queues*perAppend+i))
			encoded = record.Append(encoded, &m)
		}
		if err := c.apply(command.EndAppend(encoded, start, perAppend)).Err; err != nil {
			b.Fatal(err)
		}
	}
	for q := range int32(queues) {
		in := inflight.Taken{Place: inflight.Place{QueueID: q}, Expected: inflight.NoOffset, Next: perQueue}
		for i := range perQueue {
			in.New = append(in.New, inflight.Pick{Offset: int64(i), Flags: inflight.Stays, Chain: hashOf(key(i))})
		}
		take := inflight.Take{Head: c.engine.head("g", "T"), Queues: []inflight.Taken{in}}
		take.PopTime, take.Deadline, take.Holder = take.Now, take.Now+1000, inflight.HolderOf(fmt.Sprint(q))
		if err := c.apply(take.Encode(nil, 0)).Err; err != nil {
			b.Fatal(err)
		}
	}
	_, end := c.store.LogRange()
	for name, page := range map[string]struct {
		client string
		from   int64
	}{"first": {}, "middle": {from: end / 2}, "client": {client: "7"}} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				list, _, err := c.engine.Unfinished(Selection{Group: "g", Client: page.client}, page.from, 1000)
				if err != nil || len(list) != 1000 || c.engine.Stats().Unfinished != queues*perQueue {
					b.Fatal(len(list), err)
				}
			}
		})
	}
}

func TestAReleaseLeavesTheEarlierMessagesOfItsChainWithTheirConsumer(t *testing.T) {
	c := newCluster(t)
	c.topic("T", 1)
	c.sendFIFO("a1 a2 a3")
	c.expect("a1 a2 a3", ordered, by("x"))
	c.release(1, 2)
	c.lists(Selection{Group: "g", Client: "x"}, "0/0 in flight x #1 +2")
}
