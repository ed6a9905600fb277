package retention

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
	"raftmq/fsm/queues"

	"github.com/hashicorp/go-hclog"
)

// withUnread gives a test two messages of T that have reached their retention, and that consumer group g has not read.
// Only the test lets messages expire.
func withUnread(t *testing.T, test func(t *testing.T, n *node, topics *Topics)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, command.Newest, true)
		n.stop()
		n.change(command.GroupPut{Group: command.DefaultGroup("g")})
		n.change(command.OffsetsCommit{Offsets: []command.ConsumerOffset{{Topic: "T", Group: "g"}}})
		n.send()
		n.send()
		time.Sleep(2 * kept)
		topics := n.loop.cfg.Topics
		topics.Counter.Reads = func(string, string) bool { return true }
		test(t, n, topics)
	})
}

// oldRetry is a retry of a message of T from before each test.
var oldRetry = messaging.Retry{Origin: metadata.Origin{Topic: []byte("T"), Millis: 1}, Group: "g", In: "%RETRY%g"}

// findOldRetry returns a scan that finds oldRetry, and then ends with an error or nil.
func findOldRetry(err error) func(int64, int64, func(messaging.Retry)) error {
	return func(_, _ int64, visit func(messaging.Retry)) error {
		visit(oldRetry)
		return err
	}
}

func TestRetriesExpireOnlyWhenAllOfThemAreCounted(t *testing.T) {
	for scan, want := range map[error]error{
		queues.ErrFetching: nil, messaging.ErrManyTieredRetries: nil, queues.ErrNotYet: queues.ErrNotYet,
	} {
		withUnread(t, func(t *testing.T, n *node, topics *Topics) {
			for _, round := range []struct {
				scan, want error
				lost       int64
			}{{scan, want, 2}, {nil, nil, 3}, {nil, nil, 3}} {
				topics.Counter.Retries = findOldRetry(round.scan)
				err := topics.Expire(t.Context())
				n.hasAfter(0, 0)
				lost, hidden := n.Tables.Losses().Messages.Age, n.Tables.Cuts().HideRetry(oldRetry.Origin)
				if !errors.Is(err, round.want) || lost != round.lost || hidden != (round.scan == nil) {
					t.Errorf("after %v: %v, %d are lost, the retry is hidden: %t", round.scan, err, lost, hidden)
				}
			}
		})
	}
}

func TestAPurgeNeedsTheCountOfTheRetriesUnlessTheyAreTooMany(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		var log strings.Builder
		topics.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
		for scan, advised := range map[error]bool{queues.ErrFetching: true, queues.ErrNotYet: false} {
			topics.Counter.Retries = findOldRetry(scan)
			_, err := topics.Purge(t.Context(), "T", false)
			if !errors.Is(err, scan) || strings.Contains(err.Error(), "repeat the purge") != advised {
				t.Errorf("after the scan %v, the purge has the result %v", scan, err)
			}
		}
		topics.Counter.Retries = findOldRetry(messaging.ErrManyTieredRetries)
		want := Purged{Messages: 2, Retries: 1, Losses: []command.Loss{{Group: "g", Topic: "T", ByAge: 3}}}
		for _, dryRun := range []bool{true, false} {
			n.hasAfter(0, 2)
			if got, err := topics.Purge(t.Context(), "T", dryRun); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("the purge has %+v, %v, want %+v", got, err, want)
			}
		}
		n.hasAfter(0, 0)
		if !strings.Contains(log.String(), "may hide more retries than it reports") {
			t.Errorf("the log has no warning about the count: %s", log.String())
		}
	})
}

func TestARoundThatHidesNothingProposesNothing(t *testing.T) {
	for _, scan := range []error{queues.ErrFetching, messaging.ErrManyTieredRetries, queues.ErrNotYet} {
		withUnread(t, func(t *testing.T, n *node, topics *Topics) {
			commit, commands := topics.Commit, 0
			topics.Commit = func(ctx context.Context, changes ...command.Change) error {
				commands += len(changes)
				return commit(ctx, changes...)
			}
			for _, round := range []struct {
				hides    string
				scan     error
				commands int
			}{{"the messages", scan, 1}, {"nothing", scan, 0}, {"the retry", nil, 1}, {"nothing more", nil, 0}} {
				commands, topics.Counter.Retries = 0, findOldRetry(round.scan)
				if err := topics.Expire(t.Context()); commands != round.commands {
					t.Errorf("with %v, the round that hides %s proposes %d commands, want %d: %v", scan, round.hides,
						commands, round.commands, err)
				}
			}
		})
	}
}

// findRetries returns a scan that finds some retries.
func findRetries(retries ...messaging.Retry) func(int64, int64, func(messaging.Retry)) error {
	return func(_, _ int64, visit func(messaging.Retry)) error {
		for _, r := range retries {
			visit(r)
		}
		return nil
	}
}

// failingSearch is a store whose searches by time end with an error.
type failingSearch struct {
	*store.Store
	err error
}

func (s failingSearch) OffsetByTime(topic string, id int32, millis int64) (int64, error) {
	offset, _ := s.Store.OffsetByTime(topic, id, millis)
	return offset, s.err
}

func TestAQueueThatCannotBeSearchedKeepsItsMessagesAndTheRetriesOfItsTopic(t *testing.T) {
	for failure, want := range map[error]error{errFailed: errFailed, queues.ErrFetching: nil} {
		withUnread(t, func(t *testing.T, n *node, topics *Topics) {
			failing := queues.New(queues.Config{Source: failingSearch{n.Store, failure}, Tables: n.Tables})
			topics.Counter.Queues, topics.Counter.Retries = failing, findOldRetry(nil)
			if err := topics.Expire(t.Context()); !errors.Is(err, want) || len(n.Tables.Cuts()) > 0 {
				t.Errorf("after %v, the result is %v with the cut %+v", failure, err, n.Tables.Cuts()["T"])
			}
			topics.Counter.Queues = n.svc.Queues
			must(t, topics.Expire(t.Context()))
			n.send()
			topics.Counter.Queues = failing
			if err := topics.Expire(t.Context()); err != nil {
				t.Errorf("a queue whose first message is young was searched: %v", err)
			}
		})
	}
}

// retain creates a topic with a retention, and with one message.
func (n *node) retain(topic string, queues int32) {
	attribute := record.RetentionAttribute + "=" + kept.String()
	must(n.t, n.Tables.PutTopic(command.TopicPut{Topic: messaging.NewTopic(topic, queues)}))
	n.change(command.KVPut{Namespace: metadata.AttributesNamespace, Key: topic, Value: attribute})
	n.storeIn(topic, 0, nil)
}

func TestOneCommandCutsABoundedNumberOfQueues(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		n.retain("A", mostQueues)
		n.retain("U", 1)
		time.Sleep(2 * kept)
		var commands []string
		topics.Commit = func(_ context.Context, changes ...command.Change) error {
			names := slices.Sorted(maps.Keys(changes[0].(command.TopicsCut).Cuts))
			commands = append(commands, strings.Join(names, " "))
			return nil
		}
		must(t, topics.Expire(t.Context()))
		if !slices.Equal(commands, []string{"A", "T U"}) {
			t.Errorf("the commands cut the topics %q", commands)
		}
	})
}

func TestARetryTopicIsNotCutWhileItsRetriesAreBeingFetched(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		n.retain(oldRetry.In, 1)
		time.Sleep(2 * kept)
		for want, scan := range []error{queues.ErrFetching, nil} {
			topics.Counter.Retries = findOldRetry(scan)
			must(t, topics.Expire(t.Context()))
			if first := n.svc.Span(oldRetry.In, 0).First; first != int64(want) {
				t.Errorf("after the scan %v, the retry topic begins at %d, want %d", scan, first, want)
			}
		}
	})
}

func TestEachRetryIsCountedByExactlyOneCut(t *testing.T) {
	inRetryTopic, inT := command.Loss{Group: "g", Topic: oldRetry.In}, command.Loss{Group: "g", Topic: "T"}
	for _, c := range []struct {
		counted bool
		offset  int64
		want    map[command.Loss]int64
	}{
		{true, 4, map[command.Loss]int64{inRetryTopic: -1}},
		{true, 5, nil},
		{false, 4, nil},
		{false, 5, map[command.Loss]int64{inT: 1}},
	} {
		retry := oldRetry
		retry.Offset = c.offset
		cutting := (&Topics{Counter: &Counter{Tables: metadata.New(), Retries: findRetries(retry)}}).newCutting()
		cutting.after[retry.In] = &command.Cut{Firsts: []int64{5}}
		if c.counted {
			cutting.before = metadata.Cuts{"T": {Millis: retry.Millis + 1}}
		}
		must(t, cutting.countRetries(0, func(metadata.Origin) bool { return true }))
		if !maps.Equal(cutting.retries, c.want) {
			t.Errorf("%+v: the count is %v", c, cutting.retries)
		}
	}
}

func TestACutRecordsNoEmptyLossAndNoLossOfADeletedConsumerGroup(t *testing.T) {
	withUnread(t, func(t *testing.T, _ *node, topics *Topics) {
		c := topics.newCutting()
		c.retries = map[command.Loss]int64{
			{Group: "g", Topic: "T"}: 1, {Group: "g", Topic: "U"}: 0, {Group: "deleted", Topic: "T"}: 1,
		}
		want := []command.Loss{{Group: "g", Topic: "T", ByAge: 1}}
		if got, err := c.losses(); err != nil || !slices.Equal(got, want) {
			t.Errorf("the losses are %+v, %v", got, err)
		}
	})
}

func TestACutLeavesOutAQueueThatItsTopicHasJustLost(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		n.retain("U", 2)
		n.storeIn("U", 1, nil)
		n.change(command.TopicPut{Topic: messaging.NewTopic("U", 1)})
		c := topics.newCutting()
		_, end := n.Store.LogRange()
		err := c.expireQueue("U", 1, expiry{rule: rule{inLog: true}, log: horizon{below: end}, end: end})
		if firsts := c.of("U").Firsts; err != nil || !slices.Equal(firsts, []int64{0}) {
			t.Errorf("the cut is at %v, %v", firsts, err)
		}
	})
}

func TestASecondPurgeCountsOnlyTheNewMessages(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		for _, want := range []int64{2, 1} {
			if got, err := topics.Purge(t.Context(), "T", false); err != nil || got.Messages != want {
				t.Errorf("the purge has %+v, %v, want %d messages", got, err, want)
			}
			n.send()
		}
	})
}
