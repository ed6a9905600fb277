package published

import (
	"context"
	"testing"

	"raftmq/transport/api"
	"raftmq/transport/client"
	"raftmq/transport/remoting"
)

func TestWhoAnswersDecides(t *testing.T) {
	address := Address{Setting: "standby-advertise", Value: "mq.example.com:1", Listen: ":2"}
	for name, c := range map[string]struct {
		status   *api.NodeStatus
		err      error
		original []string
		withheld bool
	}{
		"nobody":                {err: client.ErrNoAnswer},
		"nobody, in a copy":     {err: client.ErrNoAnswer, original: []string{"other:1"}},
		"the silent original":   {err: client.ErrNoAnswer, original: []string{address.Value}, withheld: true},
		"RocketMQ":              {err: client.ErrNoNode, withheld: true},
		"other keys":            {err: &client.ResponseError{Code: remoting.ResponseNoPermission}, withheld: true},
		"another member":        {status: &api.NodeStatus{NodeID: "n2", BrokerGroupID: "own"}},
		"a node without data":   {status: &api.NodeStatus{NodeID: "n2"}},
		"another cluster":       {status: &api.NodeStatus{NodeID: "n2", BrokerGroupID: "other"}, withheld: true},
		"the source of a clone": {status: &api.NodeStatus{NodeID: "n1", BrokerGroupID: "own"}, withheld: true},
	} {
		checker := Check(t.Context(), Config{
			Addresses:     []Address{address},
			NodeID:        "n1",
			Instance:      "this",
			BrokerGroupID: func() string { return "own" },
			Original:      func() []string { return c.original },
			Status:        func(context.Context, string) (*api.NodeStatus, error) { return c.status, c.err },
		})
		c.status, c.err = nil, client.ErrNoAnswer // Silence changes nothing.
		checker.Recheck(t.Context())
		if err := checker.Withheld(address.Setting); (err != nil) != c.withheld {
			t.Errorf("%s: the reason to withhold the address is %v", name, err)
		}
		c.status, c.err = &api.NodeStatus{Instance: "this"}, nil
		checker.Recheck(t.Context())
		if err := checker.Withheld(address.Setting); err != nil {
			t.Errorf("%s: the address leads here now, but %v", name, err)
		}
	}
}

func TestSlowProductionIsFound(t *testing.T) {
	for firstError, rechecks := range map[error]int{client.ErrNoAnswer: 0, context.DeadlineExceeded: 1} {
		asked := 0
		checker := Check(t.Context(), Config{
			Addresses:     []Address{{Setting: "leader-address", Value: "mq.example.com:1"}},
			Instance:      "this",
			BrokerGroupID: func() string { return "own" },
			Original:      func() []string { return nil },
			Status: func(context.Context, string) (*api.NodeStatus, error) {
				asked++
				if asked == 1 {
					return nil, firstError
				}
				return &api.NodeStatus{BrokerGroupID: "production"}, nil
			},
		})
		for range rechecks {
			checker.Recheck(t.Context())
		}
		if checker.Withheld("leader-address") == nil {
			t.Errorf("after %q, the address of production is published", firstError)
		}
	}
}
