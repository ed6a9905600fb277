package operator

import (
	"testing"

	"raftmq/fsm/raftnode"
)

// A wiped node gets the configuration with its former member entry before the leader has replaced that entry.
func TestWipedNodeIsNoVoter(t *testing.T) {
	other := raftnode.Server{ID: "b", Incarnation: "1", Voter: true}
	for want, own := range map[string]raftnode.Server{
		"none":     {ID: "a", Incarnation: "old", Voter: true},
		"nonvoter": {ID: "a", Incarnation: "new"},
		"voter":    {ID: "a", Incarnation: "new", Voter: true},
	} {
		list := peerList{at: map[string]int{}}
		list.addServers([]raftnode.Server{own, other}, "a", "new")
		if a, b := list.of("a").Suffrage, list.of("b").Suffrage; a != want || b != "voter" {
			t.Errorf("%+v: this node is %s, want %s; the other is %s", own, a, want, b)
		}
	}
}
