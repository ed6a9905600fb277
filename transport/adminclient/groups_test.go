package adminclient

import (
	"sync/atomic"
	"testing"

	"raftmq/scripts/testkit/fakecluster"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// The queues show no lag when they are read. The retry becomes due just afterwards, or has begun to wait just before.
func TestARetryThatMovesDuringADescriptionIsCounted(t *testing.T) {
	for name, waitsAtFirst := range map[string]bool{"it becomes due": true, "it begins to wait": false} {
		var waits atomic.Bool
		waits.Store(waitsAtFirst)
		empty := func(string, []byte) any { return api.Empty{} }
		address := fakecluster.Scripted(t, fakecluster.Script{
			remoting.RequestGetSubscriptionGroupConfig: empty,
			remoting.RequestGetConsumerConnectionList:  empty,
			remoting.RequestQueryConsumeTimeSpan:       empty,
			remoting.RequestGetConsumeStats: func(string, []byte) any {
				waits.Store(!waitsAtFirst)
				return api.Empty{}
			},
			api.ListGroups.Code: func(string, []byte) any {
				summary := api.GroupSummary{Group: "billing"}
				if waits.Load() {
					summary.WaitingRetries = 1
				}
				return api.GroupPage{Groups: []api.GroupSummary{summary}}
			},
		}, "a")
		cluster := client.NewCluster([]string{address})
		defer cluster.Close()
		g, err := New(cluster).Group(t.Context(), "billing")
		if err != nil || g.WaitingRetries != 1 {
			t.Errorf("%s: got %+v and the error %v, want one waiting retry", name, g, err)
		}
	}
}
