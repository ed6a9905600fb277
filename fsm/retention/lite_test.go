package retention

import (
	"context"
	"maps"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/commitlog/record"
	"raftmq/commitlog/store"
	"raftmq/fsm/command"
	"raftmq/fsm/lite/recent"
	"raftmq/fsm/messaging"
	"raftmq/fsm/metadata"
)

// fakeLite has one parent topic, of which consumer group g loses a message for each byte below the floor.
type fakeLite struct {
	parent string
	counts int
	expire func() error
}

func (l *fakeLite) Unread(expiredTo int64, floorOf func(string) int64) ([]command.Loss, error) {
	l.counts++
	floor := floorOf(l.parent)
	if floor == 0 {
		return nil, nil
	}
	expired := min(floor, expiredTo)
	return []command.Loss{{Group: "g", Topic: l.parent, ByAge: expired, ByDisk: floor - expired}}, nil
}

func (l *fakeLite) Expire(context.Context, func(time.Duration) func(store.Stamp) bool) error {
	return l.expire()
}

// storeLite stores a message of a lite topic, which makes its topic a parent.
func (n *node) storeLite(parent string) {
	n.t.Helper()
	host := netip.MustParseAddrPort("10.0.0.7:4000")
	m := record.Message{Topic: []byte(parent), BornHost: host, StoreHost: host}
	m.Properties = record.AppendEmptyLiteLink(record.AppendProperty(nil, record.PropertyLiteTopic, "session"))
	encoded, start := command.BeginAppend(nil)
	encoded = command.EndAppend(record.Append(encoded, &m), start, 1)
	encoded = recent.AppendHints(encoded, start, func([]byte) recent.Hint { return recent.Hint{} })
	_, _, err := n.ProposeWait(n.t.Context(), encoded)
	must(n.t, err)
	n.AwaitDispatch()
}

func TestACutRaisesTheFloorOfOnlyItsParentTopics(t *testing.T) {
	withUnread(t, func(t *testing.T, n *node, topics *Topics) {
		lite := &fakeLite{parent: "P"}
		topics.Counter.Lite = lite
		n.change(command.TopicPut{Topic: messaging.NewTopic("P", 1)})
		n.storeLite("P")
		n.send()
		_, end := n.Store.LogRange()
		_, err := topics.Purge(t.Context(), "T", true)
		if err != nil || lite.counts > 0 {
			t.Errorf("the purge of an ordinary topic counts lite topics %d times: %v", lite.counts, err)
		}
		for first, want := range map[int64]map[string]int64{1: {"P": end}, 2: nil} {
			for range 10 { // The order of the topics is random.
				c := topics.newCutting()
				c.after = metadata.Cuts{"T": {}, "U": {}, "V": {}, "P": {PurgedTo: end, Firsts: []int64{first}}}
				_, err := c.countLite()
				if (err != nil) != (want == nil) || err == nil && !maps.Equal(c.liteFloors, want) {
					t.Fatalf("a cut at offset %d has the floors %v, %v, want %v", first, c.liteFloors, err, want)
				}
			}
		}
	})
}

func TestAFailureToEndLiteTopicsIsLoggedUnlessTheLeadershipHasEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var log logLines
		results := []error{nil, errFailed, context.Canceled}
		lite := &fakeLite{expire: func() (err error) {
			if err, results = results[0], results[1:]; len(results) == 0 {
				cancel()
			}
			return err
		}}
		topics := &Topics{Counter: &Counter{Tables: metadata.New(), Lite: lite}, Logger: log.logger()}
		topics.Run(ctx, time.Second)
		log.want(t, `could not end the expired lite topics, retrying: error="it has failed"`)
	})
}
