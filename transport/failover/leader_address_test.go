package failover

import (
	"strings"
	"testing"

	"raftmq/transport"
)

func TestRoutesStayValidOnlyIfAllBrokerGroupsHaveALeaderAddress(t *testing.T) {
	m := newMeasures(t, Config{})
	for _, c := range []struct {
		address, others     string
		replicasServe, want bool
	}{
		{"a.example:10911", "", false, true},
		{"a.example:10911", "z", false, true},
		{"a.example:10911", "y z", false, false},
		{"a.example:10911", "z", true, false},
		{"", "z", false, false},
	} {
		m.cfg.LeaderAddress, m.cfg.SlaveReadEnable = func() string { return c.address }, c.replicasServe
		if got := m.keepsRoutes(&transport.Conn{}, append(strings.Fields(c.others), ownGroup)); got != c.want {
			t.Errorf("%+v: the routes stay valid: %t", c, got)
		}
	}
}
