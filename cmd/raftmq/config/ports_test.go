package config

import (
	"testing"

	"raftmq/membership/route"
)

func TestStandbyChoice(t *testing.T) {
	for _, tt := range []struct {
		names, address, advertise string
		want                      route.StandbyChoice
	}{
		{Auto, Auto, "", route.StandbyKept},
		{"true", Auto, "", route.StandbyOn},
		{"false", Auto, "", route.StandbyOff},
		{Auto, "10.0.0.1:7000", "", route.StandbyOn},
		{Auto, Auto, "mq1:7000", route.StandbyOn},
		{"false", "10.0.0.1:7000", "", route.StandbyOff},
		{Auto, Off, "", route.StandbyNever},
	} {
		c := Node{StandbyNames: tt.names, StandbyAddress: tt.address, StandbyAdvertise: tt.advertise}
		if got := c.StandbyChoice(); got != tt.want {
			t.Errorf("%+v: %d", tt, got)
		}
	}
}
