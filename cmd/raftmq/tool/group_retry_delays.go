package tool

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"raftmq/cmd/raftmq/setting"
	"raftmq/fsm/command"
	"raftmq/transport/remoting"
)

// defaultDelays is the value of --retry-delays that takes a group's policy away.
const defaultDelays = "default"

// retryPolicyOf returns the groupRetryPolicy for a value of --retry-delays.
func retryPolicyOf(list string) (json.RawMessage, error) {
	if list == defaultDelays {
		return nil, nil
	}
	var delays []time.Duration
	for text := range strings.SplitSeq(list, ",") {
		d, err := time.ParseDuration(strings.TrimSpace(text))
		if err != nil || d < 0 || d > command.MaxRetryDelay {
			return nil, setting.FlagError("retry-delays", list,
				`allowed: times from 0s to 12h with commas between them, or "default"`)
		}
		delays = append(delays, d)
	}
	return command.RetryPolicyText(delays), nil
}

// retryDelaysText is empty for a group with the default delays.
func retryDelaysText(s *remoting.SubscriptionGroupConfig) string {
	policy, _ := command.ParseRetryPolicy(s.GroupRetryPolicy) // consumers get the default for one that cannot be read
	if slices.Equal(policy.Delays, command.DefaultRetryPolicy().Delays) {
		return ""
	}
	texts := make([]string, len(policy.Delays))
	for i, d := range policy.Delays {
		texts[i] = d.String()
	}
	return ", retry delays " + strings.Join(texts, ",")
}
