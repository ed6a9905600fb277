package metadata

import (
	"testing"
	"time"

	"raftmq/fsm/command"
)

func exchangeListings(t *testing.T, a, b *Tables) {
	copyTo(t, b, a, a.OwnListing(command.ListingHead{}, nil))
	copyTo(t, a, b, b.OwnListing(command.ListingHead{}, nil))
}

// routedWithoutB returns the names of the broker groups in a topic's route while b is down.
func routedWithoutB(a *Tables, topic string) (names string) {
	routed, _ := a.RoutedShares(topic, func(name string) bool { return name == "b" })
	for _, s := range routed {
		names += s.BrokerGroup
	}
	return names
}

func TestWhichSharesLeaveRoutes(t *testing.T) {
	a, b := twoGroups(t)
	inBoth := func(changes ...command.Change) {
		mustChange(t, a, changes...)
		mustChange(t, b, changes...)
		exchangeListings(t, a, b)
	}
	attribute := func(topic, text string) command.KVPut {
		return command.KVPut{Namespace: AttributesNamespace, Key: topic, Value: text}
	}
	mustChange(t, a, topicOf("spread-later", 2))
	inBoth(command.Raise{Level: command.LevelBrokerGroups}, topicOf("old", 2), topicOf("released", 2),
		topicOf("%RETRY%g", 1))
	if got := routedWithoutB(a, "old"); got != "ab" {
		t.Errorf("before the upgrade, the route names %q", got)
	}
	inBoth(command.Raise{Level: command.LevelOutages})
	mustChange(t, a, command.KVPut{Namespace: OrderNamespace, Key: "ordered", Value: "a:2;b:2"})
	mustChange(t, b, topicOf("only-b", 2))
	inBoth(topicOf("plain", 2), topicOf("spread-later", 2), topicOf("ordered", 2), topicOf("fifo", 2),
		topicOf("dedup", 2), attribute("fifo", "message.type=FIFO"), attribute("dedup", "dedup.window=1m"),
		attribute("released", "keep.queues=false"))
	for topic, want := range map[string]string{
		"plain": "a", "spread-later": "a", "released": "a", "%RETRY%g": "a",
		"old": "ab", "ordered": "ab", "fifo": "ab", "dedup": "ab", "only-b": "b",
	} {
		if got := routedWithoutB(a, topic); got != want {
			t.Errorf("the route of %s names %q, want %q", topic, got, want)
		}
	}
}

func TestShareIsClosedInItsAbsence(t *testing.T) {
	a, b := twoGroups(t)
	for _, g := range []*Tables{a, b} {
		mustChange(t, g, command.Raise{Level: command.LevelOutages}, topicOf("t", 2))
	}
	exchangeListings(t, a, b)
	mustChange(t, a, command.KVPut{Namespace: ClosesNamespace, Key: "t", Value: "b"})
	copyTo(t, a, b, b.OwnListing(command.ListingHead{}, nil)) // b has not heard of it yet.
	if s := a.Shares("t")[1]; s.State != command.ShareClosed || s.Perm != PermRead {
		t.Errorf("a shows the share of b as %+v", s)
	}
	exchangeListings(t, a, b)
	if !b.RefusesSends("t", time.Now) || a.RefusesSends("t", time.Now) {
		t.Error("b, and only b, must refuse sends")
	}
	if left := a.closes("t"); left != nil {
		t.Errorf("a still asks %v to close, so the share could not be opened again", left)
	}
}
