package messaging_test

import (
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/settings"
	"raftmq/scripts/testkit"
)

const inLiteTopic = record.PropertyLiteTopic + "="

// liteNode has the parent P of one queue, and the group g is bound to it.
func liteNode(t *testing.T) *node {
	n := newSmallNode(t)
	parent := metadata.Topic{Topic: settings.NewTopic("P")}
	parent.MessageType = settings.Lite
	is(t, n.Commit(t.Context(), n.raft.Tables.TopicChanges(parent, 1)...), nil)
	n.change(command.TopicPut{Topic: messaging.NewTopic("P", 1)})
	g := metadata.Group{GroupConfig: command.DefaultGroup("g")}
	g.LiteParent = "P"
	changes, err := n.raft.Tables.GroupChanges(g, 1)
	is(t, err, nil)
	is(t, n.Commit(t.Context(), changes...), nil)
	synctest.Wait()
	return n
}

func TestAMessageOfALiteTopicCannotWait(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		for _, waits := range []string{"DELAY=1", "TIMER_DELAY_SEC=60", "TRAN_MSG=true,PGROUP=p"} {
			is(t, n.send(message("P", inLiteTopic+"a,"+waits, "body")), messaging.ErrIllegalMessage)
			n.put("T", inLiteTopic+"a,"+waits, "The name means nothing in another topic.")
		}
		n.put("P", inLiteTopic+"a,DELAY=0", "body")
	})
}

func TestThePlaceOfAMessageInItsLiteTopic(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		for _, props := range []string{inLiteTopic + "a", inLiteTopic + "b", "", inLiteTopic + "a"} {
			n.put("P", props, "body")
		}
		time.Sleep(time.Second)
		place := func(group string, offset int64) messaging.LitePlace {
			t.Helper()
			p, err := n.LitePlaceOf(group, "P", 0, offset)
			is(t, err, nil)
			return p
		}
		a, b := place("g", 0), place("g", 1)
		if a.Key.Stream == 0 || b.Key.Stream == 0 || a.Key == b.Key {
			t.Fatalf("the first messages of two lite topics are at %+v and %+v", a, b)
		}
		equal(t, "the second message", place("g", 3), messaging.LitePlace{Key: a.Key, Offset: a.Offset + 1})
		equal(t, "without a name", place("g", 2), messaging.LitePlace{Key: inflight.KeyOf("g", "P", 0), Offset: 2})
		equal(t, "the stream of an unbound group", place("other", 3).Key.Stream, 0)
		n.fillSegment("T")
		n.deleteFirstSegment()
		equal(t, "a deleted message", place("g", 3), messaging.LitePlace{Gone: true})
	})
}

func TestABoundGroupHasNeitherOffsetsNorLagInTheQueuesOfItsParent(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		n.put("P", "", "in no lite topic")
		n.wantTopicLag("g", "P", 0)
		n.wantTopicLag("other", "P", 1)
		err := n.Offsets.Reset(t.Context(), messaging.Move{Group: "g", Offsets: messaging.Offsets{"P": {0: 0}}})
		is(t, err, messaging.ErrInvalid)
		says(t, err, "raftmq group reset g --topic P --to TIME")
		is(t, n.Offsets.CheckHasQueueOffsets("g", "T"), nil)
		is(t, n.Offsets.CheckHasQueueOffsets("other", "P"), nil)
	})
}

func TestOnlyNamedMessagesOfAParentGetALink(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		hasLink := func(topic string, offset int64) bool {
			_, has := record.Property(n.stored(topic, 0, offset).Properties, record.PropertyLiteLink)
			return has
		}
		m := batch("", "named\x02"+record.PropertyLiteTopic+"\x01a", "nameless")
		m.Message.Topic, m.Message.QueueID = []byte("P"), 0
		is(t, n.send(m), nil)
		equal(t, "the named message has a link", hasLink("P", 0), true)
		equal(t, "the nameless message has a link", hasLink("P", 1), false)

		m.Reset()
		m.Message = message("T", inLiteTopic+"a", "body").Message
		is(t, n.send(m), nil)
		equal(t, "the message of another topic has a link", hasLink("T", 0), false)
	})
}

func TestAReceiveFromLiteTopicsIgnoresItsQueue(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n, req := liteNode(t), receiveOf("g")
		req.Topic, req.Client, req.QueueID = "P", "client", 7
		add := lite.Change{Action: command.LiteAdd, Names: []string{"a"}}
		add.Subscription = inflight.Subscription{Topic: "P", Group: "g"}
		add.LiteMember = command.LiteMember{User: "user", Client: "client"}
		is(t, n.Pop.SubscribeLite(t.Context(), add), nil)
		n.put("P", inLiteTopic+"a", "body")
		b, err := n.Pop.ReceiveLite(t.Context(), req, "user")
		is(t, err, nil)
		defer b.Release()
		equal(t, "the received messages", len(b.Messages), 1)
	})
}

func TestAMessageThatItsLiteTopicNoLongerHasIsGone(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		n.put("P", inLiteTopic+"a", "old")
		floor := n.put("P", inLiteTopic+"a", "new").PhyOffset
		n.change(command.TopicsCut{
			Cuts:       map[string]command.Cut{"P": {Version: 1}},
			LiteFloors: map[string]int64{"P": floor},
		})
		time.Sleep(time.Second)
		for offset, gone := range []bool{true, false} {
			p, err := n.LitePlaceOf("g", "P", 0, int64(offset))
			is(t, err, nil)
			equal(t, "the message is gone", p.Gone, gone)
		}
	})
}

func TestAQuotaShowsItsLiteTopics(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		n := liteNode(t)
		n.change(command.QuotasChange{Set: []command.Quota{{Name: "P", MaxLiteTopics: 5}}})
		for _, name := range []string{"a", "b", "a"} {
			n.put("P", inLiteTopic+name, "body")
		}
		time.Sleep(time.Second)
		equal(t, "the lite topics", n.use().Quotas[0].LiteTopics, 2)
	})
}
