package metadata

import (
	"errors"
	"slices"
	"testing"

	"raftmq/fsm/command"
)

var (
	putListeners = command.GroupPut{Group: command.DefaultGroup("listeners")}
	addListeners = command.BroadcasterAdd{Group: "listeners", Topics: []string{"news", "%RETRY%listeners", "missing"}}
)

func TestBroadcastersCountOnceAllBrokerGroupsHaveTheLevel(t *testing.T) {
	a, b := twoGroups(t)
	for _, g := range []*Tables{a, b} {
		mustChange(t, g, command.Raise{Level: command.LevelOutages}, topicOf("news", 2), topicOf("plain", 2))
	}
	mustChange(t, a, command.Raise{Level: command.LevelBroadcasters}, putListeners, addListeners)
	exchangeListings(t, a, b)
	if a.StaysReadable("news") || b.StaysReadable("news") {
		t.Error("the record counts although b may have older name servers")
	}
	if b.Shares("news")[0].HasBroadcasters || b.Directory().Copy("a").Head.RecordsBroadcasters {
		t.Error("b stores fields that its older replicas would drop")
	}
	mustChange(t, b, command.Raise{Level: command.LevelBroadcasters})
	if b.Directory().Copy("a").Head.Sum == a.OwnListing(command.ListingHead{}, nil).Head.Sum {
		t.Error("b would not copy the head again")
	}
	exchangeListings(t, a, b)
	for _, g := range []*Tables{a, b} {
		if !g.StaysReadable("news") || g.StaysReadable("plain") {
			t.Error("news, and only news, must stay readable")
		}
	}
}

func TestDeletionsEndTheRecordOfABroadcaster(t *testing.T) {
	a, _ := twoGroups(t)
	mustChange(t, a, command.Raise{Level: command.LevelBroadcasters}, topicOf("news", 2),
		topicOf("%RETRY%listeners", 1), putListeners, addListeners, addListeners,
		command.GroupPut{Group: command.DefaultGroup("caches")},
		command.BroadcasterAdd{Group: "caches", Topics: []string{"news"}})
	if got := a.KVNamespace("RAFTMQ_BROADCASTERS"); len(got) != 1 || got["news"] != "caches,listeners" {
		t.Errorf("the stored records are %v", got)
	}
	mustChange(t, a, command.GroupDelete{Group: "listeners"})
	if err := change(t, a, addListeners); !errors.Is(err, ErrNoGroup) {
		t.Errorf("a record that follows the deletion: %v", err)
	}
	if got := a.Broadcasters("news"); !slices.Equal(got, []string{"caches"}) {
		t.Errorf("after the deletion of listeners, the broadcasters are %v", got)
	}
	mustChange(t, a, putListeners, addListeners, command.GroupDelete{Group: "caches"})
	if got := a.Broadcasters("news"); !slices.Equal(got, []string{"listeners"}) {
		t.Errorf("after the deletion of caches, the broadcasters are %v", got)
	}
	if err := a.DeleteTopic(command.TopicDelete{Topic: "news"}, nil); err != nil {
		t.Fatal(err)
	}
	mustChange(t, a, topicOf("news", 2))
	if a.StaysReadable("news") {
		t.Error("a new topic has inherited the record")
	}
}

func TestOnlyTheRaiseToTheLevelOfBroadcastersOutdatesTheCopies(t *testing.T) {
	a, b := twoGroups(t)
	for _, step := range []struct {
		level    command.Level
		outdates bool
	}{{command.LevelBroadcasters - 1, false}, {command.LevelBroadcasters, true}, {command.LevelBroadcasters, false}} {
		exchangeListings(t, a, b)
		sum := a.Directory().Copy("b").Head.Sum
		mustChange(t, a, command.Raise{Level: step.level})
		if outdated := a.Directory().Copy("b").Head.Sum != sum; outdated != step.outdates {
			t.Errorf("after %+v, the copy is outdated: %t", step, outdated)
		}
	}
}
