package lite_test

import (
	"fmt"
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/lite"
)

func (n *node) list(q lite.Query) lite.Page {
	n.t.Helper()
	q.Subscription = agents
	page, err := n.Lite.List(n.t.Context(), q)
	n.check(err)
	return page
}

func TestAPageHasTheSelectedNamesAndTheirTotal(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendToEach([]string{"ac", "ba", "a", "ab"})
		for q, want := range map[lite.Query]string{
			{}:                      `[a] of 4, next "a"`,
			{Prefix: "a", Limit: 2}: `[a ab] of 3, next "ab"`,
			{Prefix: "a", Limit: 3}: `[a ab ac] of 3, next ""`,
			{Prefix: "c", Limit: 3}: `[] of 0, next ""`,
			{Name: "a", Limit: 3}:   `[a] of 1, next ""`,
			{Name: "b", Limit: 3}:   `[] of 0, next ""`,

			{Prefix: "a", After: lite.Cursor{Name: "ab"}}: `[ac] of 3, next ""`,
		} {
			page, names := n.list(q), []string{}
			for _, topic := range page.Topics {
				names = append(names, topic.Name)
			}
			n.want(fmt.Sprintf("%+v", q), fmt.Sprintf("%v of %d, next %q", names, page.Total, page.Next.Name), want)
		}
	})
}

func TestAListDescribesALiteTopic(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0 a1", "a2")
		unread := n.list(lite.Query{}).Topics[0]
		n.want("first, offset and lag", []int64{unread.First, unread.Offset, unread.Lag}, "[2 2 1]")
		oldest := n.sendLater("a3")
		n.subscribe("x", "a")
		n.ack(n.expect("x", "a2@2 a3@3")[0])
		last := n.sendLater("a4", "a5", "a6")
		n.want("the list", n.list(lite.Query{}).Topics, []lite.Topic{{
			Name: "a", Stream: 1, First: 2, Next: 7, LastMillis: last,
			Offset: 3, Lag: 4, OldestMillis: oldest, InFlight: 1,
			Subscribers: []command.LiteMember{{Client: "x"}},
			Cursor:      lite.Cursor{Name: "a", Lag: 4},
		}})
	})
}

func TestAReaderWithoutAConsumerGroupChoosesItsStart(t *testing.T) {
	run(t, command.LiteGroup{}, func(n *node) {
		n.sendAndHide("a0 b0", "a1 a2")
		later := n.sendLater("a3", "a4")
		for _, c := range []struct {
			name  string
			from  lite.From
			value int64
			limit int
			want  string
		}{
			{"a", lite.FromFirst, 0, 9, "[1 2 3 4]"},
			{"a", lite.FromFirst, 0, 0, "[1]"},
			{"a", lite.FromOffset, 2, 2, "[2 3]"},
			{"a", lite.FromEarlier, 1, 9, "[4]"},
			{"a", lite.FromEarlier, 9, 9, "[1 2 3 4]"},
			{"a", lite.FromTime, later, 9, "[3 4]"},
			{"a", lite.FromEnd, 0, 9, "[]"},
			{"b", lite.FromFirst, 0, 9, "[]"},
		} {
			start := lite.Start{From: c.from, Value: c.value}
			found, stream, err := n.Lite.Messages(n.t.Context(), parent, c.name, start, c.limit)
			n.check(err)
			var offsets []int64
			for _, at := range found {
				offsets = append(offsets, at.Offset)
			}
			n.want(fmt.Sprint(c), offsets, c.want)
			n.want("the lite topic exists", stream.ID != 0, c.name == "a")
			n.want("its first offset is not above that of a1", stream.First <= 1, true)
		}
		_, _, err := n.Lite.Messages(n.t.Context(), parent, "a b", lite.Start{}, 1)
		n.fails("a bad name", err, lite.ErrName)
	})
}
