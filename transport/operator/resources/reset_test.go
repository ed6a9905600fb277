package resources_test

import (
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
)

// TestResetOffsets: the offsets are stored, and the consumers of the topic are counted.
func TestResetOffsets(t *testing.T) {
	n := brokertest.NewNode(t)
	n.PutTopic("T", 2)
	n.PutTopic("Other", 1)
	brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup("g")}))
	c := n.Dial()
	n.Fill(c, "T", 0, "", "", "")
	reset := func(topic string, offsets map[int32]int64) (int, error) {
		a, err := n.Actions.ResetOffsets(t.Context(), api.ResetRequest{Group: "g", Topic: topic, Offsets: offsets})
		if err != nil {
			return 0, err
		}
		return a.Notified, nil
	}
	for _, tc := range []struct {
		topic   string
		offsets map[int32]int64
		want    string
	}{
		{"None", nil, "topic None does not exist"},
		{"T", map[int32]int64{2: 0}, "2 read queues, none with id 2"},
		{"T", map[int32]int64{0: 4}, "has offsets 0 to 3, not 4"},
		{"T", map[int32]int64{0: -1}, "has offsets 0 to 3, not -1"},
	} {
		if _, err := reset(tc.topic, tc.offsets); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}
	}
	stored := func(want int64) {
		t.Helper()
		if o, _ := n.Tables.ConsumerOffset("g", "T", 0); o != want {
			t.Errorf("stored %d, want %d", o, want)
		}
	}
	if notified, err := reset("T", map[int32]int64{0: 2}); notified != 0 || err != nil {
		t.Errorf("no consumer online: %d notified, %v", notified, err)
	}
	stored(2)
	other := n.Consumer("o@1", "g", "Other", nil)
	if notified, err := reset("T", map[int32]int64{0: 1}); notified != 0 || err != nil {
		t.Errorf("consumers of another topic: %d notified, %v", notified, err)
	}
	stored(1)
	_ = other.Close()
	testkit.Eventually(t, "it is gone", func() bool { return len(n.Clients.Members("g")) == 0 })
	n.Consumer("a@1", "g", "T", nil)
	if notified, err := reset("T", map[int32]int64{0: 3}); notified != 1 || err != nil {
		t.Errorf("online: %d notified, %v", notified, err)
	}
	stored(3)
}
