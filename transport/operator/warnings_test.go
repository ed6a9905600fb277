package operator

import (
	"strings"
	"testing"
	"time"
)

func TestWarnings(t *testing.T) {
	now := time.Date(2027, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name string
		r    readings
		want string // "" for no warning
	}{
		{"nothing is measured", readings{leads: true}, ""},
		{"a certificate for 31 days", readings{certificateEnds: now.AddDate(0, 0, 31)}, ""},
		{"a certificate for 29 days", readings{certificateEnds: now.AddDate(0, 0, 29)}, "expires at 2027-03-30T12"},
		{"an expired certificate", readings{certificateEnds: now.Add(-time.Hour)}, "has expired at 2027-03-01T11"},
		{"connections without a limit", readings{conns: 5000}, ""},
		{"80 % of the connections", readings{conns: 800, maxConns: 1000}, ""},
		{"more connections", readings{conns: 801, maxConns: 1000}, "801 client connections are open"},
		{"timers in time", readings{leads: true, timersOverdue: time.Minute}, ""},
		{"late timers", readings{leads: true, timersOverdue: 95 * time.Second}, "timer messages are 1m35s late"},
		{"few slow sends", readings{leads: true, slowSends: 3, sends: 4}, ""},
		{"1 % of slow sends", readings{leads: true, slowSends: 50, sends: 5000}, ""},
		{"more slow sends", readings{leads: true, slowSends: 51, sends: 5000}, "51 of 5000 in the last minute"},
		{"omitted series", readings{leads: true, omittedSeries: 7}, "leave out 7 series"},
		{"a former leader", readings{timersOverdue: time.Hour, slowSends: 99, sends: 99, omittedSeries: 7}, ""},
	} {
		tc.r.now = now
		got := strings.Join(tc.r.warnings(), "\n")
		if !strings.Contains(got, tc.want) || (got == "") != (tc.want == "") || strings.Contains(got, "\n") {
			t.Errorf("%s: %q, want %q", tc.name, got, tc.want)
		}
	}
}
