package lite_test

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/lite/recent"
	"raftmq/fsm/messaging"
	"raftmq/fsm/messaging/messagingtest"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop"
	"raftmq/fsm/queues"
	"raftmq/fsm/raftnode"
	"raftmq/fsm/settings"
)

// inFlight reads the operator's list in pages of one message.
func (n *node) inFlight() (all []pop.Unfinished) {
	n.t.Helper()
	for from := int64(0); ; {
		page, next, err := n.InFlight.List(pop.Selection{Group: group}, nil, from, 1)
		n.check(err)
		all = append(all, page...)
		if next == 0 {
			return all
		}
		from = next
	}
}

func intervention(id, client string) messaging.Intervention {
	return messaging.Intervention{Selection: pop.Selection{Group: group, Client: client}, ID: id}
}

func (n *node) deadLetterOldest() {
	n.t.Helper()
	dead, _, err := n.InFlight.DeadLetter(n.t.Context(), intervention(n.inFlight()[0].ID, ""))
	n.check(err)
	n.want("dead letters", len(dead), 1)
	synctest.Wait()
}

func (n *node) resendAll() error {
	_, err := n.DeadLetters.Resend(n.t.Context(), group, math.MaxInt64, 10)
	return err
}

func TestAnOperatorListsAndReleasesMessagesOfStreams(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0", "b0", "a1")
		n.subscribe("x", "a")
		n.subscribe("y", "b")
		n.expect("x", "a0@0 a1@1")
		n.expect("y", "b0@0")
		n.send("a2")
		synctest.Wait()
		var shown []string
		for _, m := range n.inFlight() {
			shown = append(shown, fmt.Sprint(m.MessageGroup, m.Client, m.Behind))
		}
		n.want("lite topic, client and later messages", shown, "[ax2 by0 ax1]")

		released, err := n.InFlight.Release(n.t.Context(), intervention(n.inFlight()[0].ID, ""))
		n.check(err)
		n.want("released with the first message", len(released), 2)
		n.want("messages of x", len(n.receive("x").handles), 3)
		_, err = n.InFlight.Release(n.t.Context(), intervention("", "y"))
		n.check(err)
		n.want("messages of y", len(n.receive("y").handles), 1)
	})
}

func TestAResentDeadLetterReturnsToTheEndOfItsLiteTopic(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		n.subscribe("x", "a")
		n.expect("x", "a0@0")
		n.deadLetterOldest()
		n.send("a1")
		n.settle()
		n.check(n.resendAll())
		n.check(n.resendAll())
		n.expect("x", "a1@1 a0@2")
		n.want("waiting dead letters", n.DeadLetters.Of(group).Waiting().Count(), 0)
	})
}

// oldHints gives each command with one lite message the hint of an index that was just discarded.
type oldHints struct{ *messagingtest.Raft }

func (r oldHints) Propose(proposal raftnode.Proposal) error {
	if p, ok := proposal.(*command.Proposal); ok {
		encode := p.Encode
		p.Encode = func(dst []byte, millis int64) []byte {
			start := len(dst)
			dst = encode(dst, millis)
			if command.Kind(dst[start]) != command.KindLiteAppend {
				return dst
			}
			rest, n := command.AppendedRecords(dst, start)
			dst = command.EndAppend(dst[:len(dst)-len(rest)+record.View(rest).Size()], start, n)
			return recent.AppendHints(dst, start, func([]byte) recent.Hint { return recent.Hint{} })
		}
	}
	return r.Raft.Propose(proposal)
}

func TestADeadLetterWaitsUntilItsCopyIsStored(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		refused := func(reason error) {
			n.t.Helper()
			if err := n.resendAll(); !errors.Is(err, reason) {
				n.t.Fatalf("got %v, want %v", err, reason)
			}
			n.want("waiting dead letters", n.DeadLetters.Of(group).Waiting().Count(), 1)
		}
		n.send("a0")
		n.subscribe("x", "a")
		n.expect("x", "a0@0")
		n.deadLetterOldest()
		n.settle()
		n.Close()
		n.Service = messaging.New(oldHints{n.raft}, n.raft.Store, n.raft.Tables, n.Config)
		defer n.Close()
		n.settle()
		n.want("the index is ready", n.Lite.IsReady(), true)
		refused(messaging.ErrBusy)
		n.commit(command.TopicDelete{Topic: parent})
		refused(messaging.ErrInvalid)
	})
}

func TestAQuotaLimitsNames(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		quotas := []command.Quota{{Name: "other", MaxLiteTopics: 1}, {Name: "sess*", MaxLiteTopics: 2}}
		n.commit(command.QuotasChange{Set: quotas})
		n.send("a0", "b0")
		n.want("a third name is refused", errors.Is(n.trySend("c", "c0"), messaging.ErrLiteTopicLimit), true)
		n.send("a1")
		synctest.Wait()
		use := n.Quotas.Measure(n.t.Context()).Quotas[1]
		n.want("names and refusals", []int64{use.LiteTopics, use.Refused}, "[2 1]")
		n.want("names in the report", n.Quotas.Report()["sess*"].LiteTopics, 2)
		n.want("refusals in the node's figures", n.Lite.Stats().Refused, 1)
	})
}

// sendKeyed sends one message, or a batch of two, with unique keys. It returns their ids.
func (n *node) sendKeyed(name string, options messaging.SendOptions) string {
	n.t.Helper()
	entry := func(key string) record.BatchEntry {
		props := record.AppendProperty(nil, record.PropertyLiteTopic, name)
		props = record.AppendProperty(props, record.PropertyUniqKey, key)
		return record.BatchEntry{Body: []byte("m"), Properties: props}
	}
	content := entry("K1")
	if options.Batch {
		content = record.BatchEntry{Body: record.AppendBatchEntry(record.AppendBatchEntry(nil, content), entry("K2"))}
	}
	done := make(chan error, 1)
	m := &messaging.Send{Done: func(err error) { done <- err }, Options: options}
	m.Message = record.Message{Topic: []byte(parent), Body: content.Body, Properties: content.Properties}
	m.Message.BornHost = netip.MustParseAddrPort("127.0.0.1:1")
	m.Message.BornTimestamp = time.Now().UnixMilli()
	n.check(n.Send(m))
	n.check(<-done)
	synctest.Wait()
	return string(m.IDs)
}

func TestRetriesAndRepeatsAreStoredOnce(t *testing.T) {
	for name, again := range map[string]messaging.SendOptions{
		"a client's retry":              {},
		"a client's retry of a batch":   {Batch: true},
		"a gateway's repeat":            {Repeat: messaging.RepeatToQueue},
		"a gateway's repeat of a batch": {Repeat: messaging.RepeatToQueue, Batch: true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, command.LiteGroup{}, func(n *node) {
				if again.Repeat == messaging.FirstTry {
					topic := metadata.Topic{Topic: settings.NewTopic(parent)}
					topic.MessageType, topic.DedupWindow = settings.Lite, time.Minute
					n.commit(n.raft.Tables.TopicChanges(topic, 1)...)
				}
				first := n.sendKeyed("a", messaging.SendOptions{Batch: again.Batch, MayRepeat: again.Repeat})
				stored := n.backlog().Messages()
				if again.Repeat != messaging.FirstTry {
					again.Unanswered = new(n.UnansweredFrom(0))
				}
				n.want("the ids of the second try", n.sendKeyed("a", again), first)
				n.sendKeyed("b", again)
				n.want("messages, with those of another name", n.backlog().Messages(), 2*stored)
			})
		})
	}
}

func TestWarnings(t *testing.T) {
	for name, c := range map[string]struct {
		stats            lite.Stats
		leader, follower int
	}{
		"behind for a moment": {lite.Stats{BehindBytes: 1000}, 0, 0},
		"behind by 16 MiB":    {lite.Stats{BehindBytes: 16 << 20}, 0, 0},
		"rebuilding":          {lite.Stats{BehindBytes: 1 << 30}, 1, 1},
		"failing":             {lite.Stats{Ready: true, Failure: errors.New("damage")}, 1, 1},
		"below the limit":     {lite.Stats{Names: 79, MaxNames: 100}, 0, 0},
		"near the limit":      {lite.Stats{Names: 80, Subscriptions: 80, MaxNames: 100}, 2, 0},
	} {
		leader, follower := c.stats.Warnings(true), c.stats.Warnings(false)
		if len(leader) != c.leader || len(follower) != c.follower {
			t.Errorf("%s: the leader warns of %q, and a follower of %q", name, leader, follower)
		}
	}
}

// underRepair is a store whose messages cannot be read for now.
type underRepair struct{ queues.Source }

func (s underRepair) Get(req *store.GetRequest, res *store.GetResult) {
	s.Source.Get(req, res)
	withhold(req, res, store.OffsetFoundNull)
}

func TestAListDoesNotHideAMessageThatIsUnderRepair(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		n.send("a1")
		n.expect("x", "a1@0")
		n.restart(func() {
			n.changes = append(n.changes, func(cfg *messaging.Config) { cfg.Source = underRepair{n.raft.Store} })
		})
		if page, _, err := n.InFlight.List(pop.Selection{Group: group}, nil, 0, 1); !errors.Is(err, queues.ErrNotYet) {
			t.Errorf("the list is %+v, with the error %v", page, err)
		}
	})
}
