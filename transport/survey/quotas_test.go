package survey

import (
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/transport/api"
)

func TestQuotasAndLargestTopicsAreNamedWithACommand(t *testing.T) {
	var leader Status
	leader.Quotas = []api.QuotaUse{
		{Quota: command.Quota{Name: "a|b*", MaxStored: 1000, MaxSendRate: 100}, SendRate: 99, Refusing: true},
		{Quota: command.Quota{Name: "--yes", MaxQueues: 8}, Queues: 8},
		{Quota: command.Quota{Name: api.TimerShare, MaxStored: 1000}, Stored: 800},
	}
	leader.LargestTopics = []api.TopicSize{{Topic: "logs", Bytes: 3 << 30}, {Topic: "orders", Bytes: 1}}
	got := quotaText(&leader) + largestText([]Node{{}, {Status: &leader}})
	for _, want := range []string{
		"quota a|b* is refusing: max-stored 0 B of 1000 B, max-send-rate 99 B/s of 100 B/s",
		"raftmq quota set 'a|b*' --max-send-rate SIZE\n",
		"is full: max-queues 8 of 8. To raise it: raftmq quota set --max-queues NUMBER -- --yes\n",
		"the space for waiting timer messages is nearly full: 800 B of 1000 B",
		"logs (3.0 GiB), orders (1 B). To limit the first: raftmq quota set logs --max-stored SIZE\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
}
