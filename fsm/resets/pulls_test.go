package resets

import (
	"cmp"
	"testing"
	"time"

	"raftmq/fsm/metadata"
)

func TestTheFirstPullAfterAReset(t *testing.T) {
	chosen, lite := Position{Chosen: true}, Position{Chosen: true, Lite: true}
	continuing := Pull{Position: chosen, Earlier: true, Continues: true}
	for name, c := range map[string]struct {
		pull      Pull
		consumers metadata.Consumers
		verdict   Verdict
		ends      bool
	}{
		"above the offset":               {pull: at(8), verdict: Move},
		"below the offset":               {pull: at(6), verdict: Move},
		"at the offset":                  {pull: at(7), ends: true},
		"with an older cached message":   {pull: Pull{Position: Position{Consumed: 6}, Offset: 7}, verdict: Move},
		"with a later cached message":    {pull: Pull{Position: Position{Consumed: 7}, Offset: 8}, verdict: Move},
		"a chosen offset":                {pull: Pull{Position: chosen}, ends: true},
		"a seek on an old connection":    {pull: Pull{Position: chosen, Earlier: true}, ends: true},
		"a new reader at the old offset": {pull: Pull{Position: chosen, Continues: true}, ends: true},
		"a reader that kept running":     {pull: continuing, verdict: Move},
		"a reader that had stopped":      {pull: continuing, consumers: metadata.Stopped, ends: true},
		"a lite pull that continues":     {pull: Pull{Position: lite, Earlier: true, Continues: true}, ends: true},
		"a tool beside members":          {pull: Pull{Position: chosen, BesideMembers: true}},
		"a lite pull beside members":     {pull: Pull{Position: lite, BesideMembers: true}, ends: true},
		"a push consumer beside members": {pull: Pull{BesideMembers: true}, verdict: Move},
		"an unannounced broadcaster":     {pull: at(15), consumers: metadata.Broadcasting},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.reset(first, 7, cmp.Or(c.consumers, metadata.Running))
			c.pull.AtLeader = true
			n.wantVerdict(c.pull, c.verdict)
			n.wantPending(!c.ends)
		})
	}
}

func TestOnlyTheLeaderSeesAConsumerFollow(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Members)
	n.wantVerdict(Pull{Position: Position{Consumed: 7}, Offset: 7}, Defer)
	n.wantIgnored(first, true)
}

func TestAPullWithoutAConsumedOffsetCountsOnlyAfterAMove(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Members)
	pull := Pull{Offset: 7, AtLeader: true}
	n.wantVerdict(pull, Move)
	n.replaceLeader()
	n.wantVerdict(pull, Move)
	n.wantVerdict(Pull{Position: Position{Consumed: 1}, Offset: 7, AtLeader: true}, Move)
	n.wantIgnored(first, true)
	n.wantVerdict(pull, Serve)
	n.wantIgnored(first, false)
}

func TestEachBroadcasterIsMovedAtMostOnce(t *testing.T) {
	n := newNode(t)
	n.reset(first, 7, metadata.Broadcasting)
	old, recent := Member{Joined: n.clock.Add(-instant), IsPush: true}, Member{Joined: n.clock, IsPush: true}
	n.pass(time.Minute)
	for i, c := range []struct {
		name    string
		pull    Pull
		verdict Verdict
	}{
		{"a member is moved forward", Pull{Offset: 6, Member: old}, Move},
		{"a member at the offset stays", Pull{Offset: 7, Member: old}, Serve},
		{"a new member is moved back", Pull{Offset: 8, Member: recent}, Move},
		{"a new member is not moved forward", Pull{Offset: 6, Member: recent}, Serve},
		{"an unknown connection is not moved forward", Pull{Offset: 6}, Serve},
		{"a connection that was served is moved forward", Pull{Offset: 6, Earlier: true}, Move},
		{"an application keeps its choice", Pull{Offset: 8, Position: Position{Chosen: true}}, Serve},
		{"a push consumer has no choice", Pull{Offset: 8, Position: Position{Chosen: true}, Member: old}, Move},
	} {
		t.Log(c.name)
		c.pull.Broadcaster = uint64(i + 1)
		n.wantVerdict(c.pull, c.verdict)
		n.wantVerdict(broadcasterAt(c.pull.Broadcaster, 15), Serve)
	}
}
