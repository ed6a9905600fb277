package adminclient

import (
	"context"
	"encoding/json"
	"strconv"
	"sync/atomic"

	"raftmq/transport/remoting"
)

// SetMode sets whether the consumers of a group that ask the broker for their queues pop or pull a topic. It
// returns how many messages wait for a retry by pop although the group now pulls.
func (a *Client) SetMode(ctx context.Context, mode remoting.RequestMode) (int64, error) {
	brokers, err := a.holders(ctx, mode.Topic)
	if err == nil {
		err = a.reach(ctx, brokers)
	}
	if err != nil {
		return 0, err
	}
	body, _ := json.Marshal(mode) // it has only texts and a number
	var waiting atomic.Int64
	err = each(brokers, func(_ int, broker string) error {
		resp, err := a.ask(ctx, broker, remoting.RequestSetMessageRequestMode, body)
		if err == nil {
			n, _ := strconv.ParseInt(resp.GetString(remoting.WaitingRetriesField), 10, 64) // 0 if it is absent
			waiting.Add(n)
		}
		return err
	})
	return waiting.Load(), err
}

// Mode returns the mode of a group in a topic, which is ModePull unless another was set.
func (a *Client) Mode(ctx context.Context, group, topic string) (remoting.RequestMode, error) {
	mode := remoting.RequestMode{ConsumerGroup: group, Mode: remoting.ModePull, Topic: topic}
	brokers, err := a.holders(new(Coverage).Allow(ctx), topic) // Every share has the mode.
	if err != nil {
		return mode, err
	}
	all, err := a.allModes(ctx, brokers[0])
	if set, ok := all.ByTopicAndGroup[topic][group]; ok {
		mode = set
	}
	return mode, err
}

func (a *Client) allModes(ctx context.Context, broker string) (all remoting.RequestModes, _ error) {
	resp, err := a.ask(ctx, broker, remoting.RequestGetAllMessageRequestMode, nil)
	if err == nil {
		err = json.Unmarshal(resp.Body, &all)
	}
	return all, err
}
