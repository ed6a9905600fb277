package adminclient

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"raftmq/commitlog/record"
	"raftmq/fsm/timer"
	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

// TimerService lists and recalls timer messages.
type TimerService struct{ client *Client }

// Timers returns the client's TimerService.
func (a *Client) Timers() TimerService { return TimerService{a} }

// Timer is a timer message that waits.
type Timer struct {
	api.TimerSummary
	Due    time.Time `json:"due"`
	Broker string    `json:"broker"`
}

// Timers are the earliest timer messages that wait.
type Timers struct {
	// Pending counts the messages of all topics that the user may read. A recalled message counts until its time. For
	// one topic it covers only the broker groups that have it, which BrokerGroups names if the cluster has several.
	Pending      int64    `json:"pending"`
	BrokerGroups []string `json:"brokerGroups,omitempty"`
	Messages     []Timer  `json:"messages"`
	// More says that later messages may wait too.
	More bool `json:"more"`
}

// List returns up to limit messages, at most api.MaxTimers, by their time. An empty topic stands for all that the
// user may read.
func (svc TimerService) List(ctx context.Context, topic string, limit int) (Timers, error) {
	all := Timers{Messages: []Timer{}}
	brokers, err := svc.client.holders(ctx, topic)
	if err != nil {
		return all, err
	}
	if topic != "" && svc.client.cluster.Several() {
		all.BrokerGroups = brokers
	}
	for _, broker := range brokers {
		var page api.TimerPage
		req := api.TimersRequest{Topic: topic, Limit: limit}
		if err := Operate(ctx, svc.client, broker, api.ListTimers, req, &page); err != nil {
			return all, err
		}
		all.Pending += page.Pending
		all.More = all.More || page.More
		for _, m := range page.Messages {
			all.Messages = append(all.Messages, Timer{m, time.UnixMilli(m.DueMillis), broker})
		}
	}
	slices.SortStableFunc(all.Messages, func(x, y Timer) int { return cmp.Compare(x.DueMillis, y.DueMillis) })
	if len(all.Messages) > limit {
		all.Messages, all.More = all.Messages[:limit], true
	}
	return all, nil
}

// ListAfter returns one page of a topic's timer messages in a broker group. Its Next continues the list while it has
// More; the zero place begins it.
func (svc TimerService) ListAfter(
	ctx context.Context, broker, topic string, after api.TimerPlace,
) (page api.TimerPage, err error) {
	req := api.TimersRequest{Topic: topic, Limit: api.MaxTimers, After: after}
	err = Operate(ctx, svc.client, broker, api.ListTimers, req, &page)
	if err == nil && (page.More || len(page.Messages) > 0) && page.Next == (api.TimerPlace{}) {
		err = fmt.Errorf("%w: it lists timer messages without pages and checksums", ErrOldNode)
	}
	return page, err
}

// handleOf returns the recall handle of the timer message with an ID of the list.
func (svc TimerService) handleOf(ctx context.Context, topic, id string) (string, error) {
	found, err := svc.client.Messages().messageWithID(ctx, id, topic)
	if err != nil {
		return "", err
	}
	if len(found) == 0 || found[0].Topic != record.TimerTopic {
		return "", refusalf("topic %s has no timer message with this id", topic)
	}
	m := &found[0]
	if m.UniqueKey() == "" {
		return "", refusalf("the message cannot be recalled, because its producer gave it no unique key")
	}
	due := record.AppendProperty(nil, record.PropertyTimerOut, m.Properties[record.PropertyTimerOut])
	handle := timer.Handle{
		Topic:      m.Properties[record.PropertyRealTopic],
		BrokerName: m.broker,
		DueMillis:  record.TimerOf(due).Millis,
		UniqueKey:  m.UniqueKey(),
	}
	return handle.String(), nil
}

// Recall keeps a timer message from being delivered, and returns its unique key. It takes a RecallHandle or an ID of
// the list.
func (svc TimerService) Recall(ctx context.Context, topic, handle string) (uniqueKey string, err error) {
	if _, _, malformed := record.ParseMessageID(handle); malformed == nil {
		if handle, err = svc.handleOf(ctx, topic, handle); err != nil {
			return "", err
		}
	}
	brokers, err := svc.client.holders(ctx, topic)
	if err != nil {
		return "", err
	}
	h, _ := timer.ParseHandle(handle) // The leader says what is wrong with it.
	broker := brokers[max(0, slices.Index(brokers, h.BrokerName))]
	resp, err := svc.client.ask(ctx, broker, remoting.RequestRecallMessage, nil, "topic", topic, "recallHandle", handle)
	if answered(err, remoting.ResponseIllegalOperation) {
		return "", &client.Refusal{Code: resp.Code, Remark: resp.Remark} // a text for people
	} else if err != nil {
		return "", err
	}
	return resp.GetString("msgId"), nil
}
