package lite_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/pop/inflight"
	"raftmq/fsm/queues"
	"raftmq/fsm/retention"
)

func (n *node) retention() *retention.Topics {
	counter := &retention.Counter{Queues: n.Queues, Tables: n.raft.Tables, Retries: n.Retries.Each, Lite: n.Lite}
	counter.Reads = func(_, _ string) bool { return true }
	ages := &retention.Ages{Log: n.raft.Store, Now: n.Now, InStep: func() bool { return true }}
	ages.ClockError = func() time.Duration { return 0 }
	topics := &retention.Topics{Store: n.raft.Store, Counter: counter, Ages: ages}
	topics.Commit, topics.Now, topics.Logger = n.Commit, n.Now, n.Logger
	return topics
}

func TestATrimCountsTheUnfinishedAndFreesTheStream(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		n.send("a1", "a2", "b1")
		n.ack(n.expect("x", "a1@0 a2@1")[0])
		n.settle()
		n.send("a3" + strings.Repeat(" ", segmentSize-400))
		losses, err := n.retention().Counter.Unread(0, 0, segmentSize)
		n.check(err)
		n.want("losses", losses, []command.Loss{{Group: group, Topic: parent, ByDisk: 2}})
		n.commit(command.LogTrim{MinOffset: segmentSize})
		n.settle()
		n.ack(n.expect("x", "a3@2")...)
		n.want("the backlog", n.backlog(), lite.Backlog{})
		n.subscribe("x", "b")
		n.send("b2")
		n.expect("x", "b2@0")
	})
}

func TestARetentionAndAPurgeHideLiteMessages(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		topic, _ := n.raft.Tables.DescribeTopic(parent)
		topic.Retention = time.Minute
		n.commit(n.raft.Tables.TopicChanges(topic, 1)...)
		n.send("a1", "a2", "b1")
		time.Sleep(2 * time.Minute)
		n.send("a3")
		n.check(n.retention().Expire(context.Background()))
		n.want("lost messages", n.raft.Tables.Losses().Messages.Age, 3)
		old := n.expect("x", "a3@2")
		_, err := n.retention().Purge(context.Background(), parent, false)
		n.check(err)
		n.want("lost messages", n.raft.Tables.Losses().Messages.Age, 4)
		n.send("a4", "a5", "a6")
		n.ack(old...)
		n.expect("x", "a4@0 a5@1 a6@2")
	})
}

func TestAnIdleNameExpiresAndItsSubscriptionStays(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Minute)
		n.send("a1", "a2", "b1")
		time.Sleep(2 * time.Minute)
		n.check(n.retention().ExpireLite(context.Background()))
		n.want("messages before the least expiration", n.backlog().Others.Messages, 3)
		time.Sleep(14 * time.Minute)
		n.send("b2")
		n.subscribe("x", "a")
		n.check(n.retention().ExpireLite(context.Background()))
		n.want("expired and waiting messages", []int64{n.backlog().Expired, n.backlog().Others.Messages}, "[2 2]")
		n.send("a3")
		n.expect("x", "a3@0")
	})
}

func TestASuccessorInheritsNothing(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a1")
		n.ack(n.expect("x", "a1@0")...)
		n.settle()
		n.commit(n.raft.Tables.GroupDeletion(command.GroupDelete{Group: group})...)
		n.bind(command.LiteGroup{LiteWildcard: true})
		n.expect("x", "a1@0")
		n.commit(n.raft.Tables.TopicDeletion(command.TopicDelete{Topic: parent})...)
		n.putParent(0)
		n.expect("x", "")
		n.send("a2")
		n.expect("x", "a2@0")
	})
}

func TestPagesAndResets(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		pages := func(byLag bool) (shown string) {
			for q := (lite.Query{Subscription: agents, ByLag: byLag, Limit: 2}); ; shown += "| " {
				page, err := n.Lite.List(context.Background(), q)
				n.check(err)
				for _, topic := range page.Topics {
					shown += fmt.Sprint(topic.Name, topic.Lag, " ")
				}
				if q.After = page.Next; q.After.Name == "" {
					return shown
				}
			}
		}
		n.send("f1", "e1", "e2", "d1", "c1", "c2", "c3", "b1", "a1")
		n.want("by name", pages(false), "a1 b1 | c3 d1 | e2 f1 ")
		n.want("by lag", pages(true), "c3 e2 | a1 b1 | d1 f1 ")
		moved, err := n.Lite.Reset(context.Background(), agents, "", lite.Start{From: lite.FromEnd}, false)
		n.check(err)
		n.want("the reset", moved, lite.Moved{Names: 6, Skipped: 9})
		for name, dryRun := range map[string]bool{"c": true, "e": false} {
			_, err = n.Lite.Reset(context.Background(), agents, name, lite.Start{From: lite.FromFirst}, dryRun)
			n.check(err)
		}
		n.want("by lag", pages(true), "e2 a0 | b0 c0 | d0 f0 ")
	})
}

func TestAWrongStoreTimeExpiresNoName(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		topics := n.retention()
		wait := func(minutes int) {
			for range 6 * minutes {
				topics.Ages.Look()
				time.Sleep(10 * time.Second)
			}
			n.check(topics.ExpireLite(context.Background()))
		}
		wait(120)
		n.raft.StoreClock.Store(int64(-2 * time.Hour))
		n.send("a1")
		wait(1)
		n.want("expired messages after a minute", n.backlog().Expired, 0)
		wait(70)
		n.want("expired messages after the expiration", n.backlog().Expired, 1)
	})
}

func TestTheNameThatGetsTheRowOfAnExpiredNameReachesOnlyItsSubscriber(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Minute)
		n.send("a1", "b1")
		time.Sleep(16 * time.Minute)
		n.subscribe("x", "c")
		n.expect("x", "")
		n.subscribe("x", "a", "b") // Both names now wait in the line of x.
		time.Sleep(time.Second)
		n.check(n.retention().ExpireLite(context.Background()))
		n.settle()
		n.subscribe("y", "d")
		n.send("d1")
		n.expect("x", "")
		n.expect("y", "d1@0")
	})
}

func (n *node) bindAnother(name string) inflight.Subscription { return n.bindTo(parent, name) }

func (n *node) bindTo(topic, name string) inflight.Subscription {
	g := metadata.Group{GroupConfig: command.DefaultGroup(name)}
	g.LiteParent = topic
	changes, err := n.raft.Tables.GroupChanges(g, 1)
	n.check(err)
	n.commit(changes...)
	return inflight.Subscription{Topic: topic, Group: name}
}

func TestEachConsumerGroupLosesOnlyWhatItHasNotFinished(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		late := n.bindAnother("late")
		var ends []int64
		for _, body := range []string{"a0", "a1", "b0", "a2", "a3"} {
			n.send(body)
			ends = append(ends, n.raft.Store.PublishedEnd())
		}
		loses := func(expiredTo, to int64, want string) {
			n.t.Helper()
			losses, err := n.Lite.Unread(expiredTo, func(string) int64 { return to })
			n.check(err)
			shown := map[string][]any{}
			for _, l := range losses {
				shown[l.Group] = append(shown[l.Group], l.ByAge, l.ByDisk)
			}
			n.want("losses by age and by disk", shown, "map["+want+"]")
		}
		n.reset("a", lite.FromOffset, 1)
		loses(0, 0, "")
		loses(0, ends[0], "late:[0 1]")
		loses(ends[1], ends[3], "agents:[1 2] late:[2 2]")
		loses(ends[4], ends[4], "agents:[4 0] late:[5 0]")
		n.raft.Tables.Lite.RaiseFloor(parent, ends[1])
		loses(0, ends[4], "agents:[0 3] late:[0 3]")
		n.reset("", lite.FromEnd, 0)
		loses(0, ends[4], "late:[0 3]")
		n.check(errorOf(n.Lite.Reset(n.t.Context(), late, "", lite.Start{From: lite.FromEnd}, false)))
		loses(0, ends[4], "")
	})
}

func TestLossesAreNotGuessedWhileMessagesAreUnderRepair(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a0")
		n.restart(func() {
			n.changes = append(n.changes, func(cfg *messaging.Config) { cfg.Source = underRepair{n.raft.Store} })
		})
		_, err := n.Lite.Unread(0, func(string) int64 { return n.raft.Store.PublishedEnd() })
		n.fails("the count", err, queues.ErrNotYet)
	})
}

func allAreOld(time.Duration) func(store.Stamp) bool { return func(store.Stamp) bool { return true } }

func TestNoNameExpiresInAParentWithoutAnExpiration(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a0")
		synctest.Wait()
		n.check(n.Lite.Expire(n.t.Context(), allAreOld))
		n.expect("x", "a0@0")
	})
}

func TestAnExpiryCountsNeitherFinishedMessagesNorEarlierLosses(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		late := n.bindAnother("late")
		n.sendAndHide("a0 a1", "a2 b0 b1 b2")
		n.reset("b", lite.FromOffset, 2)
		n.check(n.Lite.Expire(n.t.Context(), allAreOld))
		n.want("the backlog", n.backlog(), lite.Backlog{Expired: 2})
		b, err := n.Lite.Backlog(n.t.Context(), late)
		n.check(err)
		n.want("the backlog of the other consumer group", b, lite.Backlog{Expired: 4})
		n.want("expired names", n.Lite.Stats().Expired, 2)
	})
}

func TestANameDoesNotExpireUntilItsUnreadMessagesCanBeCounted(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		n.sendAndHide("a0", "a1 a2 b0")
		s, d := n.onDisk()
		d.failWith(errDisk)
		n.fails("the expiry", s.Expire(n.t.Context(), allAreOld), errDisk)
		n.want("expired and waiting messages", []int64{n.backlog().Expired, n.backlog().Messages()}, "[1 2]")
		d.failWith(nil)
		n.check(s.Expire(n.t.Context(), allAreOld))
		n.want("the backlog", n.backlog(), lite.Backlog{Expired: 3})
	})
}

func TestANameThatGrowsDuringASlowExpiryStays(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.putParent(time.Hour)
		n.sendAndHide("a0", "a1")
		s, d := n.onDisk()
		d.onRead(func() error {
			d.failWith(nil)
			n.send("a2")
			n.settle() // Now only the index knows that the name has grown.
			return nil
		})
		n.check(s.Expire(n.t.Context(), allAreOld))
		n.expect("x", "a1@1 a2@2")
		n.want("expired names", s.Stats().Expired, 0)
		n.want("commands", n.raft.Kinds[command.KindLiteEnd].Load(), 0)
	})
}

// sendInTopic creates a further parent topic, and sends it a message.
func (n *node) sendInTopic(topic string, expiration time.Duration) {
	n.t.Helper()
	n.putTopic(topic, expiration)
	n.check(n.sendTo(topic, record.AppendProperty(nil, record.PropertyLiteTopic, "a"), []byte("m"), false))
}

func TestEachParentFollowsItsOwnExpiration(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		want := map[string]int{}
		for _, name := range numbered(6) {
			n.sendInTopic("lasting-"+name, 0)
			n.sendInTopic("expiring-"+name, time.Hour)
			want["lasting-"+name] = 1
		}
		synctest.Wait()
		n.check(n.Lite.Expire(n.t.Context(), allAreOld))
		synctest.Wait()
		n.want("names by parent", n.Lite.Counts(), want)
	})
}

func TestAMessageThatArrivesAfterTheAgesWereTakenIsNotOld(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.putParent(time.Hour)
		n.send("a0")
		synctest.Wait()
		n.check(n.Lite.Expire(n.t.Context(), func(age time.Duration) func(store.Stamp) bool {
			n.send("b0")
			synctest.Wait()
			return allAreOld(age)
		}))
		n.expect("x", "b0@0")
	})
}

func TestANameThatHasLostNothingExpiresWithoutARead(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putParent(time.Hour)
		n.sendAndHide("a0", "b0 b1")
		s, d := n.onDisk()
		d.failWith(errDisk)
		n.check(s.Expire(n.t.Context(), allAreOld))
		n.want("expired messages", n.backlog().Expired, 2)
	})
}

// unreadBelow counts the losses if all floors rose to a position.
func (n *node) unreadBelow(to int64) ([]command.Loss, error) {
	return n.Lite.Unread(0, func(string) int64 { return to })
}

func TestLossesAreCountedBehindAParentWithoutMessages(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.putTopic("empty", 0)
		n.bindTo("empty", "idle")
		n.send("a0")
		losses, err := n.unreadBelow(n.raft.Store.PublishedEnd())
		n.check(err)
		n.want("losses", losses, []command.Loss{{Group: group, Topic: parent, ByDisk: 1}})
	})
}

func TestAFloorThatStaysDoesNotWaitForTheIndex(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0", "a1")
		n.fallBehind()
		floor, _ := n.raft.Tables.Lite.Floor(parent)
		losses, err := n.unreadBelow(floor)
		n.check(err)
		n.want("losses", losses, "[]")
	})
}

func TestNoMessageIsReadForLossesUnlessAConsumerGroupLagsBelowTheNewFloor(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		reads := n.restartOnSource().countReads()
		n.send("a0")
		to := n.raft.Store.PublishedEnd()
		n.send("b0")
		n.reset("a", lite.FromEnd, 0)
		losses, err := n.unreadBelow(to)
		n.check(err)
		n.want("losses and read messages", []any{losses, reads.Load()}, "[[] 0]")
	})
}

func TestLossesReadOnlyTheRangeBetweenTheFloors(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		src := n.restartOnSource()
		var ends []int64
		for _, count := range []int{10, 40, 10} {
			for range count {
				n.sendKeyed("a", messaging.SendOptions{}) // All of them go to the first queue.
			}
			ends = append(ends, n.raft.Store.PublishedEnd())
		}
		n.raft.Tables.Lite.RaiseFloor(parent, ends[0])
		reads := src.countReads()
		losses, err := n.unreadBelow(ends[1])
		n.check(err)
		n.want("losses", losses, []command.Loss{{Group: group, Topic: parent, ByDisk: 40}})
		n.want("read messages", reads.Load(), 40)
	})
}

func TestLossesAreNotGuessedIfTheirCountIsHeldUp(t *testing.T) {
	t.Run("a read makes no progress", func(t *testing.T) {
		run(t, command.LiteGroup{}, func(n *node) {
			n.send("a0")
			n.restartOnSource().onGet(func(req *store.GetRequest, res *store.GetResult) {
				withhold(req, res, store.NoMatchedMessage)
			})
			n.fails("the count", errorOf(n.unreadBelow(n.raft.Store.PublishedEnd())), queues.ErrNotYet)
		})
	})
	t.Run("the index falls behind", func(t *testing.T) {
		run(t, command.LiteGroup{}, func(n *node) {
			n.send("a0")
			n.restartOnSource().onGet(func(*store.GetRequest, *store.GetResult) { n.fallBehind() })
			n.fails("the count", errorOf(n.unreadBelow(n.raft.Store.PublishedEnd())), lite.ErrNotReady)
		})
	})
}
