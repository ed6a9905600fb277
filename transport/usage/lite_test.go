package usage

import (
	"regexp"
	"testing"

	"raftmq/transport/api"
)

func TestSeriesOfABoundGroup(t *testing.T) {
	k := newKit(t, 1000)
	k.log.ends["T"] = []int64{50}
	k.commit(t, "g", "T", 0) // This offset is from before the binding.
	figures := api.LiteLag{Parent: "T", Subscribed: 3, Others: 4, InFlight: 1, LagMillis: 900, Expired: 2}
	k.listed = []api.GroupSummary{{Group: "g", Lite: figures}}
	known := string(k.Append(nil))
	k.listed[0].Lite = api.LiteLag{Parent: "T", Unknown: true}
	unknown := string(k.Append(nil))
	for name, want := range map[string]string{
		"rocketmq_consumer_lag_messages":              "7",
		"rocketmq_consumer_lag_latency_milliseconds":  "900",
		"rocketmq_consumer_ready_messages":            "6",
		"raftmq_consumer_backlog_messages":            "7",
		"raftmq_consumer_lite_unsubscribed_messages":  "4",
		"raftmq_consumer_lite_expired_messages_total": "2",
		"raftmq_topic_messages":                       "50",
	} {
		series := regexp.MustCompile(name + `\{.*topic="T".*\} (\d+)`)
		if got := series.FindAllStringSubmatch(known, -1); len(got) != 1 || got[0][1] != want {
			t.Errorf("%s is %q, want %s", name, got, want)
		}
		if got := series.FindString(unknown); got != "" {
			t.Errorf("an unknown lag has the series %s", got)
		}
	}
}
