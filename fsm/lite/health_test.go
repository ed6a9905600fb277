package lite_test

import (
	"errors"
	"strings"
	"testing"

	"raftmq/fsm/lite"
)

func TestEachMetricShowsItsOwnFigure(t *testing.T) {
	for metric, stats := range map[string]lite.Stats{
		"lite_topics":               {Names: 1},
		"lite_topics_limit":         {MaxNames: 1},
		"lite_subscriptions":        {Subscriptions: 1},
		"lite_topics_in_flight":     {InFlight: 1},
		"lite_recent_rows":          {Rows: 1},
		"lite_index_unready":        {Failure: errors.New("damage")},
		"lite_index_behind_bytes":   {BehindBytes: 1},
		"lite_index_rebuilds_total": {Rebuilds: 1},
		"lite_refused_total":        {Refused: 1},
		"lite_topics_expired_total": {Expired: 1},
		"lite_overlooked_total":     {Overlooked: 1},
	} {
		raised := map[string]float64{}
		note := func(name, _ string, value float64) {
			if value != 0 {
				raised[name] = value
			}
		}
		stats.Metrics(note, note)
		if len(raised) != 1 || raised[metric] != 1 {
			t.Errorf("the metrics are %v, want only %s at 1", raised, metric)
		}
	}
}

func TestAWarningTellsAFailureFromARebuild(t *testing.T) {
	for want, stats := range map[string]lite.Stats{
		"cannot serve them: a bad sector": {Failure: errors.New("a bad sector"), BehindBytes: 1 << 30},
		"has 1024 MiB of the log left":    {BehindBytes: 1 << 30},
	} {
		if got := stats.Warnings(false); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("the warnings are %q, want one with %q", got, want)
		}
	}
}
