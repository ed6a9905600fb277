package consumergroups_test

import (
	"testing"

	"raftmq/fsm/command"
	"raftmq/fsm/messaging"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
)

// Only the lag can start a pod for a retry that becomes due while no consumer runs.
func TestDueRetriesCountForAnAutoscaler(t *testing.T) {
	n := brokertest.NewNode(t)
	brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
	for _, topic := range []string{"T", "%RETRY%g"} {
		n.PutTopic(topic, 1)
		n.Fill(n.Dial(), topic, 0, "", "", "")
	}
	brokertest.CommitOffsets(n, "g", "T", 3)
	for _, topic := range []string{"T", "%RETRY%g"} {
		got, err := n.Actions.Lag(t.Context(), api.LagRequest{Group: "g", Topic: topic})
		if err != nil || got.Lag != 3 {
			t.Errorf("the lag in %s is %+v: %v", topic, got, err)
		}
	}
}

func TestADeposedLeaderGivesAnAutoscalerNoLag(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 1)
	n.Raft.Stale.Store(true)
	got, err := n.Actions.Lag(t.Context(), api.LagRequest{Group: "g", Topic: "T"})
	if !messaging.ForNextLeader(err) {
		t.Errorf("the lag is %+v: %v", got, err)
	}
}
