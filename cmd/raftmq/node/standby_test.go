package node

import (
	"testing"

	"raftmq/membership/route"
)

func TestStandbyChoice(t *testing.T) {
	for _, tt := range []struct {
		names, address, advertise string
		want                      route.StandbyChoice
	}{
		{StandbyAuto, StandbyAuto, "", route.StandbyKept},
		{"true", StandbyAuto, "", route.StandbyOn},
		{"false", StandbyAuto, "", route.StandbyOff},
		{StandbyAuto, "10.0.0.1:7000", "", route.StandbyOn},
		{StandbyAuto, StandbyAuto, "mq1:7000", route.StandbyOn},
		{"false", "10.0.0.1:7000", "", route.StandbyOff},
		{StandbyAuto, StandbyOff, "", route.StandbyNever},
	} {
		c := Config{StandbyNames: tt.names, StandbyAddress: tt.address, StandbyAdvertise: tt.advertise}
		if got := c.standbyChoice(); got != tt.want {
			t.Errorf("%+v: %d", tt, got)
		}
	}
}
