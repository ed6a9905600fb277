package lite_test

import (
	"errors"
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
