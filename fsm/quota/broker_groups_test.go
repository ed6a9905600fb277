package quota

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"raftmq/fsm/command"
)

func listBrokerGroup(t *testing.T, s *Service, g command.BrokerGroup) {
	payload, _ := json.Marshal(g)
	if r, err := s.tables.Apply(command.Command{Kind: g.Kind(), Payload: payload}, nil); err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
}

func TestStoredBytesAreTheSumOfAllBrokerGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := with(t, command.Quota{Name: "t", MaxStored: 1000})
		listBrokerGroup(t, s, command.BrokerGroup{Name: "b"})
		s.Hear("b", Report{"t": {Stored: 300}})
		if err := send(s, "t", 700); err != nil {
			t.Errorf("up to the sum: %v", err)
		}
		if text, _ := json.Marshal(s.Report()); string(text) != `{"t":{"stored":700}}` {
			t.Errorf("the own report is %s", text)
		}
		s.Hear("b", nil)
		if err := send(s, "t", 1); !errors.Is(err, ErrFull) {
			t.Errorf("beyond the sum, while b is silent: %v", err)
		}
		listBrokerGroup(t, s, command.BrokerGroup{Name: "b", State: command.BrokerGroupRetired})
		s.addUpReports(s.accounts())
		if err := send(s, "t", 300); err != nil {
			t.Errorf("after b was retired: %v", err)
		}
	})
}

func TestABrokerGroupGetsTheRateThatOthersLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := with(t, command.Quota{Name: "t", MaxSendRate: 1000})
		listBrokerGroup(t, s, command.BrokerGroup{Name: "b"})
		for _, c := range []struct {
			report Report
			want   int
		}{{Report{}, 1000}, {Report{"t": {SendRate: 200}}, 800}, {Report{"t": {SendRate: 1000}}, 500}, {nil, 1000}} {
			s.Hear("b", c.report)
			sent := 0
			for began := time.Now(); time.Since(began) < 100*time.Second; {
				if send(s, "t", 100) == nil {
					sent++
				}
			}
			if sent < c.want-10 || sent > c.want+10 {
				t.Errorf("beside %v the rate is %d, want %d", c.report, sent, c.want)
			}
		}
	})
}
