package lite_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite"
	"raftmq/fsm/messaging"
	"raftmq/fsm/pop"
)

func TestAConsumerGetsOnlyItsNamesInOrder(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.send("a1", "b1", "a2")
		n.expect("x", "")
		n.subscribe("x", "a")
		held := n.expect("x", "a1@0 a2@1")
		n.send("a3")
		n.subscribe("x", "b")
		n.ack(n.expect("x", "b1@0")...)
		n.ack(held...)
		n.ack(n.expect("x", "a3@2")...)
		n.settle()
		n.want("a repeated acknowledgement is stale", n.ack(held...), "[false false]")
		n.send("a4")
		n.expect("x", "a4@3")
	})
}

func TestOffsetsSurviveInTheLog(t *testing.T) {
	for name, damage := range map[string]func(string) error{
		"with the checkpoint": func(path string) error { _, err := os.Stat(path); return err },
		"without it":          os.Remove,
		"with half of it":     func(path string) error { return os.Truncate(path, 30) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
				n.send("a1", "a2")
				n.ack(n.expect("x", "a1@0 a2@1")[0])
				n.settle()
				n.restart(func() { n.check(damage(n.raft.Store.LiteIndexPath())) })
				n.send("a3")
				n.expect("x", "")
				time.Sleep(invisible)
				n.ack(n.expect("y", "a2@1#2 a3@2")...)
				n.settle()
				n.restart(func() { n.check(damage(n.raft.Store.LiteIndexPath())) })
				n.send("a4")
				n.expect("y", "a4@3")
			})
		})
	}
}

func TestEachCauseWakesAWaitingReceiveAtOnce(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		after := func(cause func(), want string) []pop.Handle {
			n.t.Helper()
			got := make(chan delivery, 1)
			go func() { got <- n.receive("x", func(r *pop.Request) { r.Wait = time.Minute }) }()
			synctest.Wait()
			n.want("early batches", len(got), 0)
			cause()
			synctest.Wait()
			n.want("batches after the cause of "+want, len(got), 1)
			d := <-got
			n.want("the batch", d, want)
			return d.handles
		}
		n.subscribe("x", "a")
		held := after(func() { n.send("a1") }, "a1@0")
		n.send("a2", "b1")
		n.ack(after(func() { n.ack(held...) }, "a2@1")...)
		after(func() { n.subscribe("x", "b") }, "b1@0")
		after(func() { time.Sleep(invisible + 150*time.Millisecond) }, "b1@0#2")
	})
}

func TestASuspensionUsesNoAttemptAndADeadLetterDoesNotReturn(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		one := func(r *pop.Request) { r.OneAtATime = true }
		n.send("a1", "a2")
		suspend := pop.Change{Invisible: time.Second, Suspend: true}
		_, err := n.Pop.ChangeInvisible(context.Background(), group, parent, n.expect("x", "a1@0", one)[0], suspend)
		n.check(err)
		n.expect("x", "")
		for _, want := range []string{"a1@0", "a1@0#2", "a1@0#3"} {
			time.Sleep(invisible)
			n.expect("x", want, one)
		}
		time.Sleep(invisible)
		n.ack(n.expect("x", "a2@1")...)
		n.want("dead letters", n.Span("%DLQ%"+group, 0).End, 1)
		n.expect("x", "")
	})
}

func TestARepeatedAttemptGetsItsBatchFromTheNextLeader(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		attempt := func(r *pop.Request) { r.AttemptID = "first" }
		n.subscribe("x", "a", "b")
		n.send("a1", "a2")
		n.expect("x", "a1@0 a2@1", attempt)
		n.send("b1", "a3")
		n.raft.Lead(2)
		n.expect("x", "a1@0 a2@1", attempt)
		n.expect("x", "b1@0")
	})
}

func TestAClientHoldsOneBatchWhileTooManyStreamsAreInFlight(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		for i := range 200 {
			n.check(n.trySend(fmt.Sprint("n", i), "m"))
		}
		synctest.Wait()
		n.want("below the limit", len(n.receive("x").handles), 32)
		held := n.receive("x").handles
		n.want("above the limit", len(held), 32)
		n.expect("x", "")
		n.want("another client", len(n.receive("y").handles), 32)
		n.ack(held[:5]...)
		n.want("after acknowledgements", len(n.receive("x").handles), 5)
	}, func(cfg *messaging.Config) { cfg.MaxUnfinished = 20 })
}

func TestEntriesWithoutASubscriberAreDroppedAndNothingIsSkipped(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.subscribe("x", "a")
		n.send("a1", "a2", "a3")
		held := n.expect("x", "a1@0 a2@1 a3@2")
		n.ack(held[0], held[2])
		time.Sleep(4 * time.Minute)
		stats := n.Lite.Stats()
		n.want("subscriptions, streams and rows", []int{stats.Subscriptions, stats.InFlight, stats.Rows}, "[0 0 0]")
		n.want("the lag", n.backlog().Others.Messages, 2)
		n.subscribe("y", "a")
		n.expect("y", "a2@1 a3@2")
	})
}

func TestARefusedReceiveTakesNothing(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a0")
		longest := strings.Repeat("x", 1024)
		for what, change := range map[string]func(*pop.Request){
			"no client id":      func(r *pop.Request) { r.Client = "" },
			"a long client id":  func(r *pop.Request) { r.Client = longest + "x" },
			"too many messages": func(r *pop.Request) { r.Max = pop.MaxMessages + 1 },
			"a filter by tags":  func(r *pop.Request) { r.Match = func(int64) bool { return true } },
			"an SQL filter":     func(r *pop.Request) { r.MatchProperties = func([]byte) bool { return true } },
		} {
			req := request("x", 0)
			change(&req)
			n.fails(what, errorOf(n.Lite.Receive(n.t.Context(), req, "")), pop.ErrLimit)
		}
		n.expect(longest, "a0@0")
	})
}

func TestAClientHasALimitOfWaitingReceives(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		ctx, cancel := context.WithCancel(n.t.Context())
		defer cancel()
		ended := make(chan error, pop.MaxWaiting)
		synctest.Wait()
		for range pop.MaxWaiting {
			go func() { ended <- errorOf(n.Lite.Receive(ctx, request("x", time.Minute), "")) }()
		}
		synctest.Wait()
		n.fails("a further receive", errorOf(n.Lite.Receive(ctx, request("x", 0), "")), pop.ErrTooManyWaiting)
		n.expect("y", "")
		cancel()
		for range pop.MaxWaiting {
			n.fails("a waiting receive", <-ended, context.Canceled)
		}
		n.expect("x", "")
	})
}

func TestNoLiteTopicHasASecondTurnWhileAnotherWaitsForItsFirst(t *testing.T) {
	for name, limit := range map[string]func(*pop.Request){
		"the batch is full": func(r *pop.Request) { r.Max = 1 },
		"one name is asked": func(r *pop.Request) { r.OneStream, r.OneAtATime = true, true },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, command.LiteGroup{}, func(n *node) {
				n.subscribe("x", "a", "b", "c")
				n.send("a1", "a2", "b1", "b2", "c1", "c2")
				for _, want := range []string{"a1@0", "b1@0", "c1@0", "a2@1", "b2@1", "c2@1"} {
					n.ack(n.expect("x", want, limit)...)
				}
				n.expect("x", "", limit)
			})
		})
	}
}

func TestAWaitingCallThatTakesNothingPassesItsWakeUpOn(t *testing.T) {
	for name, first := range map[string]func(*node){
		"a notification": func(n *node) {
			_, _ = n.Lite.Notify(n.t.Context(), request("x", time.Minute), "")
		},
		"a receive that is refused at its second check": func(n *node) {
			req := request("x", time.Minute)
			var refusal error
			req.Check = func() (err error) {
				err, refusal = refusal, errDisk
				return err
			}
			_, _ = n.Lite.Receive(n.t.Context(), req, "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
				synctest.Wait()
				go first(n)
				synctest.Wait()
				got := make(chan delivery, 1)
				go func() { got <- n.receive("y", func(r *pop.Request) { r.Wait = time.Minute }) }()
				synctest.Wait()
				n.send("a0")
				synctest.Wait()
				n.want("batches without a pause", len(got), 1)
				n.want("the batch", <-got, "a0@0")
			})
		})
	}
}

func TestAClientThatHoldsAWholeBatchGetsMoreSoonAfterItHasLostMessages(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.sendToEach(numbered(2 * pop.MaxMessages))
		synctest.Wait()
		n.receive("y", forAnHour)
		n.want("the first batch", len(n.receive("x").handles), pop.MaxMessages)
		began := time.Now()
		again := n.receive("x", func(r *pop.Request) { r.Wait = time.Minute })
		n.want("it gets messages after the deadline", len(again.handles) > 0, true)
		n.want("it has come soon", time.Since(began) < invisible+time.Second, true)
	}, func(cfg *messaging.Config) { cfg.MaxUnfinished = pop.MaxMessages })
}

func TestAReceiveWithoutAWaitingTimeRepeatsAnOutdatedTakeSixteenTimes(t *testing.T) {
	for resets, want := range map[int64]string{15: "m@15", 16: ""} {
		t.Run(fmt.Sprint(resets, " resets"), func(t *testing.T) {
			run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
				n.sendToEach(slices.Repeat([]string{"a"}, 20))
				reads := int64(0)
				n.restartOnSource().onGet(func(*store.GetRequest, *store.GetResult) {
					reads++
					if reads <= resets {
						n.reset("a", lite.FromOffset, reads)
						synctest.Wait() // The event of the reset arrives while the receive has its claim.
					}
				})
				n.expect("x", want, func(r *pop.Request) { r.Max, r.Wait = 1, 0 })
				n.want("takes", reads, 16)
			})
		})
	}
}

func TestAnUnreadableLiteTopicRestsForASecondAndDelaysNoOther(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a0", "b0")
		src := n.restartOnSource()
		src.onGet(func(req *store.GetRequest, res *store.GetResult) {
			src.afterGet.Store(nil)
			withhold(req, res, store.OffsetFoundNull)
		})
		began := time.Now()
		n.expect("x", "b0@0")
		n.expect("x", "a0@0", func(r *pop.Request) { r.Wait = 5 * time.Second })
		n.want("the rest", time.Since(began), "1s")
	})
}

func TestAReceiveReadsNoNameThatItsClientHasGivenUp(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		reads := n.restartOnSource().countReads()
		n.subscribe("x", "a")
		n.send("a0")
		n.want("the name is in the line", n.notify("x", 0), true)
		n.check(n.tryChange("x", command.LiteRemove, "a"))
		n.expect("x", "")
		n.want("read messages", reads.Load(), 0)
	})
}

func TestADeadLetterBetweenTwoMessagesDoesNotShortenTheirNextBatch(t *testing.T) {
	run(t, command.LiteGroup{LiteWildcard: true}, func(n *node) {
		n.send("a0", "a1", "a2")
		n.check(n.Pop.DeadLetter(n.t.Context(), group, parent, n.expect("x", "a0@0 a1@1 a2@2")[1]))
		time.Sleep(invisible + time.Second)
		n.expect("x", "a0@0#2 a2@2#2", func(r *pop.Request) { r.Max = 2 })
	})
}
