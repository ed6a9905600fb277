package resources_test

import (
	"fmt"
	"strings"
	"testing"

	"raftmq/fsm/command"
	"raftmq/scripts/testkit/wire"
	"raftmq/transport/api"
	"raftmq/transport/broker/brokertest"
	"raftmq/transport/remoting"
)

// TestListPages: pages bring each entry once, in order, with what was asked for.
func TestListPages(t *testing.T) {
	n := brokertest.NewNode(t)
	for i := range 25 {
		n.PutTopic(fmt.Sprintf("Orders-%02d", i), 2)
		brokertest.Must(n.Tables.PutGroup(command.GroupPut{Group: command.DefaultGroup(fmt.Sprintf("billing-%02d",
			i))}))
	}
	n.PutTopic("%RETRY%billing-03", 1)
	n.PutTopic("%DLQ%billing-03", 1)
	c := n.Dial()
	for range 3 {
		wire.Want(t, c.Send("Orders-07", 1, "", []byte("x")), 0)
		wire.Want(t, c.Send("%RETRY%billing-03", 0, "", []byte("x")), 0)
		wire.Want(t, c.Send("%DLQ%billing-03", 0, "", []byte("x")), 0)
	}
	brokertest.CommitOffsets(n, "billing-03", "Orders-07", 0, 1)
	brokertest.CommitOffsets(n, "billing-03", "%RETRY%billing-03", 2)
	n.Consumer("a@1", "billing-04", "Orders-07", nil)

	var topics []string
	messages := map[string]int64{}
	for req := (api.ListRequest{Limit: 7, Match: "orders"}); ; {
		page, err := n.Actions.ListTopics(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		if len(page.Topics) > 7 || page.More != (len(topics)+len(page.Topics) < 25) {
			t.Errorf("a page of %d, more: %t", len(page.Topics), page.More)
		}
		for _, s := range page.Topics {
			topics = append(topics, s.Topic)
			messages[s.Topic] = s.Messages
		}
		if !page.More {
			break
		}
		req.After = topics[len(topics)-1]
	}
	if got := strings.Join(topics, " "); len(topics) != 25 || !strings.HasPrefix(got, "Orders-00 Orders-01 ") ||
		messages["Orders-07"] != 3 || messages["Orders-08"] != 0 {
		t.Errorf("%s, %v", got, messages)
	}
	n.PutTopic("New", 1) // the sorted list is made again
	a, err := n.Actions.ListTopics(t.Context(), api.ListRequest{Match: "n", All: true})
	if page := a; err != nil || page.Topics[0].Topic != "%DLQ%billing-03" ||
		!page.Topics[0].System || !containsTopic(page, "New") {
		t.Errorf("%+v, %v", page, err)
	}

	page, err := n.Actions.ListGroups(t.Context(), api.ListRequest{Limit: 2, After: "billing-02"})
	if err != nil {
		t.Fatal(err)
	}
	if len(page.Groups) != 2 || !page.More || page.Groups[0] != (api.GroupSummary{
		Group:       "billing-03",
		Topics:      1,
		Lag:         3,
		Retries:     1,
		DeadLetters: 3,
		FailTPS:     max(page.Groups[0].FailTPS, 0.001),
		LagMillis:   page.Groups[0].LagMillis,
	}) || page.Groups[1].Members != 1 || page.Groups[1].ConsumeType != remoting.ConsumePassively {
		t.Errorf("%+v", page)
	}
	if a, err := n.Actions.ListGroups(t.Context(), api.ListRequest{}); err != nil ||
		len(a.Groups) != 25 {
		t.Errorf("the broker's own groups are listed: %+v, %v", a, err)
	}
}

func containsTopic(p api.TopicPage, name string) bool {
	for _, s := range p.Topics {
		if s.Topic == name {
			return true
		}
	}
	return false
}
